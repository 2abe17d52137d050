/** Builds whole leaves from elements that arrive in order, as those of a computed collection do. */
import { allocate, type Bytes, binaryOf, type DecodedEffect, EffectKind } from '@cashe/codec';
import type { ElementTree } from './element-tree.js';
import { LEAF_BYTES_MAX } from './leaf.js';

/**
 * Applies the effects from `start` on, for as long as they put small, ascending elements.
 * Returns the index of the first one that it has not applied.
 */
export function putSorted(
  tree: ElementTree,
  effects: readonly DecodedEffect[],
  start: number,
  end: number,
): number {
  const run = allocate(2 * LEAF_BYTES_MAX);
  let length = 0;
  let last: Bytes = '';
  let at = start;
  for (; at < end && effects[at]!.kind === EffectKind.PUT_ELEMENT; at++) {
    const { argumentEnd, argumentStart, bytes, valueEnd, valueStart } = effects[at]!;
    if (argumentEnd - argumentStart + valueEnd - valueStart > LEAF_BYTES_MAX / 2) break;
    const element = binaryOf(bytes, argumentStart, argumentEnd);
    if (length > 0 && element <= last) break;
    const entry = tree.encode(element, binaryOf(bytes, valueStart, valueEnd));
    entry.writeTo(run, length);
    if (length + entry.length > LEAF_BYTES_MAX) {
      tree.putRun(run.subarray(0, length));
      run.copyWithin(0, length, length + entry.length);
      length = 0;
    }
    last = element;
    length += entry.length;
  }
  tree.putRun(run.subarray(0, length));
  return at;
}
