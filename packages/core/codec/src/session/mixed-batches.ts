/**
 * Key-value ops in a batch of commands. See docs/internals/commands.md#mixed-batches.
 *
 * After a command, an op that returns values counts like any other against the batch's 1,024 ops.
 * The round limits the actual size of the results, whereas `apply` must assume the worst.
 *
 * Once the leader has skipped an op, it skips the rest of the batch, because a tag invalidation
 * among those ops could affect the skipped op's key. The client sends no further write until it has
 * the response, so that nothing overtakes a skipped op.
 */

import { Code, Outcome } from '../code.js';
import { type Bytes, binaryOf } from '../commands/binary.js';
import { CodecError } from '../errors.js';
import { BATCH_BYTES_TARGET } from '../limits.js';
import type { Op } from '../ops/ops.js';
import type { OpException, WriteResponse } from '../types.js';
import { decodeSessionResponse, encodeSessionResponse } from './session-messages.js';

/** What a key-value op does to the store. A TTL of 0 means no expiry. */
export type KeyEdit =
  | { readonly kind: 'delete'; readonly key: Bytes }
  | { readonly kind: 'touch'; readonly key: Bytes; readonly ttlMs: number }
  | {
      readonly kind: 'set';
      readonly key: Bytes;
      readonly value: Bytes;
      /** Undefined keeps the TTL and the tags. Otherwise the key loses its tags. */
      readonly ttlMs: number | undefined;
      /** Replaces the tags afterwards. */
      readonly tags: readonly string[] | undefined;
    }
  | TagEdit;

export interface TagEdit {
  readonly kind: 'invalidate';
  readonly tag: string;
  /** The wildcard tags that are invalidated with it. */
  readonly wildcards: readonly string[];
  /** The keys with any of these tags that the round has changed. */
  readonly writtenKeys: readonly Bytes[];
}

/**
 * Effects cannot express a lock's holder, a clear's watch event or an op's idempotency record, and
 * rounds do not check load tokens. The leader also skips an op that lacks memory or reads more than
 * 4 MiB. The client resends a skipped op in an ordinary batch, so that `apply` decides on its error
 * and on whether its result is cached.
 */
export function mayMix({ clearing, idempotency, loadToken, lock, value }: Op): boolean {
  if (loadToken !== undefined) return false;
  return !clearing && !lock && idempotency === undefined && value.length <= BATCH_BYTES_TARGET;
}

/** Encodes the response that a batch with only this op would get. */
export function encodeMixedResult(revision: number, exception: OpException | undefined): Bytes {
  return binaryOf(
    encodeSessionResponse({
      kind: 'write',
      transmission: 0,
      code: Code.OK,
      outcome: Outcome.COMMITTED,
      message: '',
      firstRevision: revision,
      exceptions: exception === undefined ? [] : [exception],
    }),
  );
}

export function decodeMixedResult(result: Uint8Array): WriteResponse {
  const response = decodeSessionResponse(result);
  if (response.kind === 'write') return response;
  throw new CodecError('a key-value write among commands has a result of another kind');
}
