/** Reads a collection in chunks, for searches that may end early. */
import type { Bytes } from '@cashe/codec';
import type { Collection } from '../../command.js';

const FIRST_RUN_ELEMENTS = 8;
const RUN_ELEMENTS_MAX = 512;

/**
 * Visits the elements at positions `start` up to but excluding `end` until `visit` returns false.
 * They are read in chunks that double in length, so the cost is proportional to the number visited.
 */
export function visitRange(
  collection: Pick<Collection, 'range'>,
  start: number,
  end: number,
  isReverse: boolean,
  visit: (element: Bytes, value: Bytes, rank: number) => boolean,
): void {
  let run = FIRST_RUN_ELEMENTS;
  for (let done = 0; done < end - start; run = Math.min(2 * run, RUN_ELEMENTS_MAX)) {
    const count = Math.min(run, end - start - done);
    const first = isReverse ? end - done - count : start + done;
    const items = collection.range(first, first + count);
    for (let step = 0; step < count; step++) {
      const at = isReverse ? count - 1 - step : step;
      if (!visit(items[2 * at]!, items[2 * at + 1]!, first + at)) return;
    }
    done += count;
  }
}

/**
 * Deletes the elements at these positions, which must be in descending order. Adjacent positions
 * are deleted as one range, which keeps the log entry small.
 */
export function deleteRanks(collection: Collection, descending: readonly number[]): void {
  for (let at = 0; at < descending.length; at++) {
    const end = descending[at]! + 1;
    while (descending[at + 1] === descending[at]! - 1) at++;
    collection.deleteRange(descending[at]!, end);
  }
}
