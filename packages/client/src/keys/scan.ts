import { decodeScanPage, type RangeInput } from '@cashe/codec/api';
import type { CasheError } from '@cashe/engine/api';
import { textOf, type ValueFormat } from '../calls/values.js';
import type { ScannedEntry, ScanOptions } from './options.js';

/** One page of scan results. */
export interface Page<V> {
  readonly entries: readonly ScannedEntry<V>[];
  /** The key at which the next page starts, or undefined on the last page. */
  readonly cursor: string | undefined;
}

/** `start` is the cursor of the previous page, or undefined for the first page. */
export function rangeOf(
  options: Partial<ScanOptions<ValueFormat>>,
  start: string | undefined,
): RangeInput {
  const { delimiter, end, keysOnly } = options;
  return { start: start ?? options.start, end, delimiter, keysOnly };
}

/**
 * Marks the entries of a `keysOnly` page. Otherwise `setMany` would copy their omitted values as
 * empty values.
 */
export function withoutValues<V>({ entries, cursor }: Page<V>): Page<V> {
  for (const entry of entries) Object.assign(entry, { isValueOmitted: true });
  return { entries, cursor };
}

export function pageOf<V>(
  bytes: Uint8Array,
  convert: (key: string, value: Uint8Array) => V,
): Page<V> {
  const { cursor, keys } = decodeScanPage(bytes);
  const entries = keys.map((one): ScannedEntry<V> => {
    // Spreading the other fields would take several times as long.
    const { isFolder, revision, version, ttlMs, type } = one;
    const key = textOf('', one.key);
    try {
      const entry = { key, isFolder, revision, version, ttlMs, value: convert(key, one.value) };
      return type === undefined ? entry : { ...entry, type };
    } catch (error) {
      return undecodable({ key, isFolder, revision, version, ttlMs }, error as CasheError);
    }
  });
  return { entries, cursor: cursor && textOf('', cursor) };
}

/** The entry has no substitute for its value, which a program could take for the real one. */
function undecodable(
  entry: Omit<ScannedEntry<never>, 'value'>,
  error: CasheError,
): ScannedEntry<never> {
  return {
    ...entry,
    error,
    get value(): never {
      throw error;
    },
  };
}
