import { opFor, tagsError } from '@cashe/codec/api';
import type { SubmittedOp } from '../core/calls/op-call.js';
import { CasheError } from '../core/error.js';
import { checkedOptions, invalid, optionTables } from '../options/known-options.js';
import type { CallOptions } from '../options/options.js';
import type { Calls } from './calls.js';
import { existence } from './conversions.js';

/** So many tags, with so many characters in all, fit one write batch. */
const BATCH_TAGS_MAX = 1_000;
const BATCH_LENGTH_MAX = 300_000;

/** Returns the distinct tags. Throws if any is invalid. */
export function distinctTags(tags: Iterable<string>): string[] {
  if (typeof tags !== 'object' || tags === null || !(Symbol.iterator in tags)) {
    throw invalid("the tags must be an array or another iterable, such as ['a', 'b']");
  }
  const distinct = [...new Set(tags)];
  for (const tag of distinct) {
    const error = typeof tag === 'string' ? tagsError([tag]) : 'a tag must be a string';
    if (error !== undefined) throw invalid(error);
  }
  return distinct;
}

/** Sends one batch at a time, so that no number of tags fills the client's queue. */
export async function invalidateInBatches(
  calls: Calls,
  tags: Iterable<string>,
  options: CallOptions,
): Promise<void> {
  const table = optionTables.invalidateTags;
  checkedOptions(options, table);
  let hasSucceeded = false;
  try {
    for (const invalidated of batchesOf(distinctTags(tags))) {
      const op: SubmittedOp = { ...opFor.invalidateTag(invalidated[0]!), invalidated };
      await calls.single(table, op.key, () => op, existence, options);
      hasSucceeded = true;
    }
  } catch (cause) {
    if (!hasSucceeded || !(cause instanceof CasheError) || cause.outcome === 'unknown') throw cause;
    const message = `${cause.message}; it took effect for some tags`;
    throw new CasheError(cause.code, message, { outcome: 'unknown', cause });
  }
}

function* batchesOf(tags: readonly string[]): Iterable<readonly string[]> {
  let batch: string[] = [];
  let length = 0;
  for (const tag of tags) {
    batch.push(tag);
    length += tag.length;
    if (batch.length < BATCH_TAGS_MAX && length < BATCH_LENGTH_MAX) continue;
    yield batch;
    batch = [];
    length = 0;
  }
  if (batch.length > 0) yield batch;
}
