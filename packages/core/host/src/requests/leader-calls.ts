/**
 * Carries the calls of two-phase commit to a group's leader. They travel as forwarded reads with an
 * origin that no client can have, and so share the limits and deadlines of those.
 */
import {
  binaryOf,
  bytesOfBinary,
  Code,
  decodeReply,
  encodeReply,
  type Origin,
  type ReadBatch,
  type ReadResponse,
  type Reply,
  type SpanId,
} from '@cashe/codec';
import type { ForwardedCall, ForwardedResponse } from '../ports.js';
import { BARRIER, rejectedRead } from '../reads/reads.js';
import type { Replica } from '../replica/replica.js';
import { decodeCall, decoded, decodeId, encodeCall } from '../transactions/messages.js';
import type { Respond } from '../transactions/span-role.js';
import type { Calls } from './calls.js';

const LEADERS: Origin = { principal: '', address: 'two-phase commit' };
const CUT_TIMEOUT_MS = 5_000;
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
  calls.read(batch, LEADERS, ({ results }) => end(decoded(results[0]?.value, decode)));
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
  const call = decoded(decoded(batch.ops, decode), decodeCall);
  if (call === undefined || !replica.isSettled) respond(undefined);
  else replica.spans.receive(call, nowMs + batch.remainingMs, respond);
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

function decode(bytes: Uint8Array): Reply {
  return decodeReply(binaryOf(bytes));
}

/** Asks the coordinator for the cut of a new backup. `done` gets undefined if that fails. */
export function requestCut(
  calls: Pick<Calls, 'read' | 'onLeader'>,
  done: (cut: SpanId | undefined) => void,
): void {
  callLeader(calls, 0, encodeCall({ kind: 'cut' }), CUT_TIMEOUT_MS, (response) => {
    done(decoded(response, decodeId));
  });
}
