/** Sends one command or transaction until it has a reply. */
import {
  type Bytes,
  type CommandUnit,
  decodeCommandResult,
  decodeReply,
  encodeCommandRequest,
  type Op,
  opFor,
  type Protocol,
  type Reply,
} from '@cashe/codec';
import { CasheError } from '../../core/error.js';

export interface UnitRequest {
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

/** `submit` runs an op and resolves to its encoded CommandResult. */
export async function sendUnit(
  { unit, routingKey, isReadOnly, database, protocol, sourceOf, scripts = [] }: UnitRequest,
  submit: (op: Op) => Promise<Uint8Array>,
): Promise<Reply> {
  let suppliesScripts = sourceOf !== undefined;
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const request = { database, protocol, units: [unit], scripts, suppliesScripts };
    const makeOp = isReadOnly ? opFor.query : opFor.execute;
    const op = makeOp(routingKey, encodeCommandRequest(request));
    const { replies, missingScripts } = decodeCommandResult(await submit(op));
    if (replies[0] !== undefined) return decodeReply(replies[0]);
    if (missingScripts.length === 0) continue;
    scripts = missingScripts.flatMap((digest) => sourceOf?.(digest) ?? []);
    // Supply sources only once. If the leader still lacks a script, it then replies NOSCRIPT.
    suppliesScripts = false;
  }
  const message = 'the leader is too busy to run the command; try again later';
  throw new CasheError('RESOURCE_EXHAUSTED', message, { outcome: 'notCommitted' });
}
