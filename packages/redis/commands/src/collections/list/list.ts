/** A list is stored as an ordered map from sortable positions (see positions.ts) to its items. */
import type { Bytes } from '@cashe/codec';
import type { Collection, CommandContext } from '../../command.js';
import { positionBetween } from './positions.js';

export function openList(context: CommandContext, key: Bytes): Collection {
  return context.keyspace.collection(key, 'list');
}

/** Returns undefined for an index outside the list. */
export function positionAt(list: Collection, index: number): Bytes | undefined {
  return index < 0 ? undefined : list.range(index, index + 1)[0];
}

export function valuesIn(list: Collection, start: number, end: number): Bytes[] {
  const values: Bytes[] = [];
  list.forEach(start, end, (_, value) => values.push(value));
  return values;
}

/** Pushes `values` from the index `first` on, one after the other. */
export function push(
  list: Collection,
  isRight: boolean,
  values: readonly Bytes[],
  first: number,
): void {
  let outer = positionAt(list, isRight ? list.size - 1 : 0);
  for (let at = first; at < values.length; at++) {
    outer = isRight ? positionBetween(outer, undefined) : positionBetween(undefined, outer);
    list.put(outer, values[at]!);
  }
}

/** Removes up to `count` values, and returns them outermost first. */
export function pop(list: Collection, isRight: boolean, count: number): Bytes[] {
  const { size } = list;
  const start = isRight ? Math.max(0, size - count) : 0;
  const end = Math.min(size, start + count);
  const values = valuesIn(list, start, end);
  list.deleteRange(start, end);
  return isRight ? values.reverse() : values;
}
