import { decodeScanPage, type RangeInput } from '@cashe/codec';
import type { ScannedEntry, ScanOptions } from '../options/options.js';
import { textOf, type ValueFormat } from './values.js';

/** What one call brings of a scan. */
export interface Page<V> {
  readonly entries: readonly ScannedEntry<V>[];
  /** The key at which the next one begins; undefined: this was the last one. */
  readonly cursor: string | undefined;
}

/** `start`: the cursor of the page before; undefined: this is the first one. */
export function rangeOf(
  options: Partial<ScanOptions<ValueFormat>>,
  start: string | undefined,
): RangeInput {
  const { delimiter, end, keysOnly } = options;
  return { start: start ?? options.start, end, delimiter, keysOnly };
}

export function pageOf<V>(
  bytes: Uint8Array,
  convert: (key: string, value: Uint8Array) => V,
): Page<V> {
  const { cursor, keys } = decodeScanPage(bytes);
  const entries = keys.map(({ key: keyBytes, value, ...rest }) => {
    const key = textOf('', keyBytes);
    return { key, ...rest, value: convert(key, value) };
  });
  return { entries, cursor: cursor && textOf('', cursor) };
}

/** Page after page, each when the caller has used up the one before. */
export async function* entriesOf<V>(
  ask: (start: string | undefined) => Promise<Page<V>>,
): AsyncIterableIterator<ScannedEntry<V>> {
  let start: string | undefined;
  do {
    const { cursor, entries } = await ask(start);
    yield* entries;
    start = cursor;
  } while (start !== undefined);
}
