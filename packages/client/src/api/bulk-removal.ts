/** The removals that take several requests in a row: `clear` and `invalidateTags`. */
import { type Op, opFor, tagsError } from '@cashe/codec/api';
import type { SubmittedOp } from '../core/calls/op-call.js';
import { CasheError } from '../core/error.js';
import type { Core, OpCall } from '../core/index.js';
import { checkedOptions, invalid, optionTables } from '../options/known-options.js';
import type { CallOptions, ClearOptions } from '../options/options.js';
import type { Calls } from './calls.js';
import { clearPage, existence } from './conversions.js';

/**
 * Clears a prefix page by page. The clear keeps its place in the call order until the last page,
 * because it would spare a key that a later call has edited, and so that key's old contents.
 * It leaves the place earlier rather than let later calls time out.
 */
export async function clearPages(
  core: Core,
  calls: Calls,
  prefix: string,
  options: ClearOptions,
): Promise<number> {
  const exceedsQueue = calls.submitWritesUnder(prefix);
  let call: OpCall;
  let place: OpCall | undefined;
  let keepsPlace = true;
  const inPlace: Pick<Core, 'submit'> = {
    submit: (caller, op, index) => {
      call = core.submit(Object.assign(caller, { exceedsQueue, place }), op, index);
      return call;
    },
  };
  const conversion: typeof clearPage = {
    ...clearPage,
    read: (key, result) => {
      const page = clearPage.read(key, result);
      if (keepsPlace && page.next !== undefined) place ??= core.keepPlace(call);
      return page;
    },
  };
  const { onProgress } = options;
  let [total, next]: [number, Uint8Array | undefined] = [0, undefined];
  const makeOp = (): Op => opFor.clear(prefix, next);
  try {
    do {
      const table = optionTables.clear;
      const page = await calls.single(table, prefix, makeOp, conversion, options, inPlace);
      total += page.removed;
      next = page.next;
      onProgress?.(total);
      if (place !== undefined && core.isPlaceOverdue(place)) {
        core.leavePlace(place);
        place = undefined;
        keepsPlace = false;
      }
    } while (next !== undefined);
    return total;
  } finally {
    if (place !== undefined) core.leavePlace(place);
  }
}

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
