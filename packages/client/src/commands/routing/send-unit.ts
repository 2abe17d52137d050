/** Sends one command or transaction until it has a reply. */
import {
  type Bytes,
  type CommandUnit,
  decodeCommandResult,
  decodeReply,
  ENTRY_BYTES_FLOOR,
  encodeCommandRequest,
  type Op,
  opFor,
  type Protocol,
  type Reply,
} from '@cashe/codec';
import { CasheError } from '../../core/error.js';

interface UnitRequest {
  readonly unit: CommandUnit;
  readonly routingKey: string;
  readonly isReadOnly: boolean;
  readonly database: number;
  readonly protocol: Protocol;
  /** Script sources to send with the first attempt. */
  readonly scripts?: readonly Bytes[] | undefined;
  /** Returns the source of a script by its SHA-1 digest, for a leader that does not have it. */
  readonly sourceOf?: ((digest: Bytes) => Bytes | undefined) | undefined;
}

/**
 * Maximum sends of one command or transaction. A leader that runs out of time or space for a batch
 * skips the remaining commands, which must then be resent. So does one that holds an element for a
 * blocked client, for up to half a second. The caller's deadline normally ends the retries first.
 */
const ATTEMPTS_MAX = 10_000;

/** The protobuf tag that starts an encoded CommandResult if it has a reply, so the command ran. */
const REPLY_TAG = 0x0a;

/** Returns the op to send next, or undefined if the encoded CommandResult has a reply. */
export type ResendAfter = (result: Uint8Array) => Op | undefined;

/** `submit` runs an op and resolves to its encoded CommandResult. It may resend the op itself. */
export async function sendUnit(
  { unit, routingKey, isReadOnly, database, protocol, sourceOf, scripts = [] }: UnitRequest,
  submit: (op: Op, resendAfter: ResendAfter) => Promise<Uint8Array>,
): Promise<Reply> {
  const opWith = (scripts: readonly Bytes[], suppliesScripts: boolean): Op => {
    const request = { database, protocol, units: [unit], scripts, suppliesScripts };
    const op = (isReadOnly ? opFor.query : opFor.execute)(
      routingKey,
      encodeCommandRequest(request),
    );
    return op.value.length > ENTRY_BYTES_FLOOR ? { ...op, request } : op;
  };
  let op = opWith(scripts, sourceOf !== undefined);
  const resendAfter: ResendAfter = (result) => {
    if (hasReply(result)) return undefined;
    const { missingScripts } = decodeCommandResult(result);
    if (missingScripts.length === 0) return op;
    const sources = missingScripts.flatMap((digest) => sourceOf?.(digest) ?? []);
    // Supply sources only once. If the leader still lacks a script, it then replies NOSCRIPT.
    op = opWith(sources, false);
    return op;
  };
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const result = await submit(op, resendAfter);
    if (resendAfter(result) === undefined)
      return decodeReply(decodeCommandResult(result).replies[0]!);
  }
  const message = 'the leader is too busy to run the command; try again later';
  throw new CasheError('RESOURCE_EXHAUSTED', message, { outcome: 'notCommitted' });
}

export function hasReply(result: Uint8Array): boolean {
  return result[0] === REPLY_TAG;
}
