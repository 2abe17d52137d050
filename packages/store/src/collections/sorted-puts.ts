/** Builds whole leaves from elements that arrive in order, as those of a computed collection do. */
import { allocate, type DecodedEffect, EffectKind } from '@cashe/codec';
import type { ElementTree } from './element-tree.js';
import { LEAF_BYTES_MAX } from './leaf.js';
import { isBefore, spanBytes, writeSpan } from './packed.js';

/**
 * Applies the effects from `start` on, for as long as they put ascending elements that fit a leaf.
 * Returns the index of the first one that it has not applied.
 */
export function putSorted(
  tree: ElementTree,
  effects: readonly DecodedEffect[],
  start: number,
  end: number,
): number {
  const run = allocate(LEAF_BYTES_MAX);
  let length = 0;
  let last = 0;
  let at = start;
  for (; at < end && effects[at]!.kind === EffectKind.PUT_ELEMENT; at++) {
    const bytes = spanBytes(effects[at]!);
    if (bytes > LEAF_BYTES_MAX) break;
    if (length + bytes > LEAF_BYTES_MAX) {
      tree.putRun(run.subarray(0, length));
      length = 0;
    }
    const next = writeSpan(run, length, effects[at]!);
    if (length > 0 && !isBefore(run, last, length)) break;
    last = length;
    length = next;
  }
  tree.putRun(run.subarray(0, length));
  return at;
}
