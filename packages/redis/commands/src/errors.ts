/** Errors that become error replies. Their messages start with the Redis error code. */
import type { Bytes } from '@cashe/codec';

/**
 * Ends one command and discards its writes. It does not extend Error, because capturing a stack
 * trace is costly.
 */
export class CommandError {
  readonly message: Bytes;

  constructor(message: Bytes) {
    this.message = message;
  }
}

/** The command lacks a permission or its script, so the same request may succeed later. */
export class NotTriedError extends CommandError {}

/** Ends a whole transaction or script and discards all its writes. A script cannot catch it. */
export class LimitError {
  readonly message: Bytes;

  constructor(message: Bytes) {
    this.message = message;
  }
}

export const WRONG_TYPE = 'WRONGTYPE Operation against a key holding the wrong kind of value';
export const CROSS_SLOT = "CROSSSLOT Keys in request don't hash to the same slot";

/** Redis truncates the name and the arguments that it quotes to this length. */
const QUOTED_BYTES_MAX = 128;

export function wrongArity(name: string): Bytes {
  return `ERR wrong number of arguments for '${name}' command`;
}

export function unknownCommand(args: readonly Bytes[]): Bytes {
  let quoted = '';
  for (let at = 1; at < args.length && quoted.length < QUOTED_BYTES_MAX; at++) {
    quoted += `'${args[at]!.slice(0, QUOTED_BYTES_MAX - quoted.length)}' `;
  }
  const name = (args[0] ?? '').slice(0, QUOTED_BYTES_MAX);
  const pointer = '(COMMAND LIST on the Redis port shows what Cashe supports)';
  return `ERR unknown command '${name}', with args beginning with: ${quoted}${pointer}`;
}

/** The reply to an EXEC whose transaction has not run because of `error`. No client retries it. */
export function execAbort(error: Bytes): Bytes {
  return `EXECABORT Transaction discarded because of: ${error}`;
}

export const WATCH_LOST: Bytes =
  'TRYAGAIN the shard cannot tell whether a watched key has changed, because its leader or its ' +
  'slots have changed, or the watch is too old: start again with WATCH';
