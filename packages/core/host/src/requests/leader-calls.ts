/**
 * Carries the calls of two-phase commit to a group's leader. They travel as forwarded reads with an
 * origin that no client can have, and so share the limits and deadlines of those.
 */
import {
  binaryOf,
  bytesOfBinary,
  Code,
  CodecError,
  decodeReply,
  encodeReply,
  type Origin,
  type ReadBatch,
  type ReadResponse,
  type Reply,
} from '@cashe/codec';
import type { ForwardedCall, ForwardedResponse } from '../ports.js';
import { BARRIER, rejectedRead } from '../reads/reads.js';
import type { Replica } from '../replica/replica.js';
import type { Calls } from './calls.js';

/** Undefined reports that the call has failed. */
type Respond = (response: Reply | undefined) => void;

const LEADERS: Origin = { principal: '', address: 'two-phase commit' };
const PROBE_TIMEOUT_MS = 2_000;

export function isLeaderCall({ principal, address }: Origin): boolean {
  return principal === LEADERS.principal && address === LEADERS.address;
}

/** The call fails as soon as the group's leader changes, because the old one may hang. */
export function callLeader(
  calls: Pick<Calls, 'read' | 'onLeader'>,
  group: number,
  call: Reply,
  timeoutMs: number,
  done: Respond,
): void {
  let isOver = false;
  const end: Respond = (response) => {
    if (isOver) return;
    isOver = true;
    unsubscribe();
    done(response);
  };
  const unsubscribe = calls.onLeader((leader) => {
    if (leader.group === group) end(undefined);
  });
  const batch = { ...BARRIER, group, remainingMs: Math.ceil(timeoutMs), ops: encode(call) };
  calls.read(batch, LEADERS, ({ results }) => end(decode(results[0]?.value)));
}

export function serveLeaderCall(
  replica: Replica,
  batch: ReadBatch,
  nowMs: number,
  done: (response: ReadResponse) => void,
): void {
  const respond: Respond = (response) => {
    if (response === undefined) {
      done(rejectedRead(batch, Code.RETRY, 'the leader cannot serve the call now'));
      return;
    }
    const nothing = { revision: 0, version: 0, ttlMs: undefined, message: '' };
    const result = { ...nothing, code: Code.UNSPECIFIED, found: true, value: encode(response) };
    done({ ...rejectedRead(batch, Code.OK, ''), results: [result] });
  };
  const call = decode(batch.ops);
  if (call === undefined || !replica.isSettled) respond(undefined);
  else replica.executor.receive(call, nowMs + batch.remainingMs, respond);
}

/** A call that has no effect, and tests the path to the group's leader. */
export function leaderProbe(group: number): ForwardedCall {
  const batch = { ...BARRIER, group, remainingMs: PROBE_TIMEOUT_MS, ops: encode([]) };
  return { kind: 'read', batch, origin: LEADERS };
}

/** A leader of any release responds RETRY to a probe, and no other node does. */
export function isFromLeader(response: ForwardedResponse | undefined): boolean {
  return response?.kind === 'read' && response.code === Code.RETRY;
}

function encode(message: Reply): Uint8Array {
  return bytesOfBinary(encodeReply(message, 2));
}

/** Returns undefined if there is no message, or if it is malformed. */
function decode(bytes: Uint8Array | undefined): Reply | undefined {
  try {
    return bytes && decodeReply(binaryOf(bytes));
  } catch (error) {
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}
