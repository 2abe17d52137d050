/** Keeps large replies out of the log. See docs/internals/requests.md#large-payloads. */
import {
  type Bytes,
  bytesOfBinary,
  type CommandResult,
  ENTRY_BYTES_FLOOR,
  encodeCommandResult,
  encodeReply,
  errorReply,
  type WriteBatch,
} from '@cashe/codec';
import type { UnloggedResult } from '@cashe/host/executor';
import type { StateMachine } from '@cashe/store';

/** The largest reply that is logged, and cached in the session table until it is acknowledged. */
export function keptReplyBytesMax(store: Pick<StateMachine, 'sessionBytesMax'>): number {
  return Math.min(ENTRY_BYTES_FLOOR, store.sessionBytesMax() / 4);
}

/**
 * Encodes an op's result for the log. If a reply is larger than `bytesMax`, it is replaced with an
 * error, and the real result is added to `unlogged`.
 */
export function loggedResult(
  result: CommandResult,
  bytesMax: number,
  { session, sequence }: Pick<WriteBatch, 'session' | 'sequence'>,
  index: number,
  unlogged: UnloggedResult[],
): Bytes {
  const encoded = encodeCommandResult(result);
  if (encoded.length <= bytesMax || result.replies.every(({ length }) => length <= bytesMax)) {
    return encoded;
  }
  unlogged.push({ session, sequence, index, result: bytesOfBinary(encoded) });
  const replies = result.replies.map((reply) => (reply.length > bytesMax ? lost(reply) : reply));
  // The error is no longer the script's own.
  return encodeCommandResult({ ...result, replies, scriptWrites: undefined });
}

function lost({ length }: Bytes): Bytes {
  const text =
    `REPLYLOST the command has run, but its reply of ${length} bytes was too large ` +
    'to keep for a retry after a failover';
  return encodeReply(errorReply(text), 2);
}
