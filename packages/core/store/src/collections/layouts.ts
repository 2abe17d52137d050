/** Finds the layout of a collection from the header that its stored value starts with. */
import {
  type Bytes,
  type CollectionType,
  type DecodedEffect,
  hasCompactMark,
  valueTypes,
} from '@cashe/codec';
import type { Item } from '../engine/pages.js';
import { CompactLayout } from './compact-layout.js';
import type { Layout } from './layout.js';
import { plainLayout } from './plain-layout.js';

type Value = Pick<Item, 'bytes' | 'valueStart' | 'valueEnd'>;

const compactLayouts: readonly Layout[] = valueTypes.map((type) =>
  type === 'string' ? plainLayout : new CompactLayout(type),
);

/** Returns the layout of a new collection. */
export function emptyLayout(type: CollectionType, isCompact: boolean): Layout {
  return isCompact ? compactLayouts[valueTypes.indexOf(type)]! : plainLayout;
}

/** Returns the layout of the collection that a CREATE effect starts. */
export function createdLayout({ second, valueEnd, valueStart }: DecodedEffect): Layout {
  return valueEnd > valueStart ? compactLayouts[second]! : plainLayout;
}

/** `type` is an index of `valueTypes`. Throws a CodecError if the header is malformed. */
export function layoutOf(type: number, { bytes, valueStart, valueEnd }: Value): Layout {
  if (!hasCompactMark(bytes, valueStart, valueEnd)) return plainLayout;
  if (valueTypes[type] !== 'stream') return compactLayouts[type]!;
  return CompactLayout.ofStream(bytes, valueStart, valueEnd);
}

/** Returns the entries that follow the header. */
export function runOf({ header }: Layout, { bytes, valueStart, valueEnd }: Value): Uint8Array {
  return bytes.subarray(valueStart + header.length, valueEnd);
}

/** Throws a CodecError unless the value is a header and a run. */
export function checkValue(type: number, value: Value): void {
  const layout = layoutOf(type, value);
  layout.check(runOf(layout, value));
}

/** Returns the elements in a checked value, each followed by its value. */
export function decodeElements(type: number, value: Value): Bytes[] {
  const layout = layoutOf(type, value);
  const items: Bytes[] = [];
  layout.unpack(value.bytes, value.valueStart + layout.header.length, value.valueEnd, items);
  return items;
}
