/**
 * Codec of scan and count requests and pages, which are carried in the op's value and its result.
 */
import type { CollectionType } from '../commands/key-view.js';
import { createWriter } from '../wire/wire.js';
import { encodeTextRange, writeScanPage } from './gen/values.js';

/** Narrows a scan within its prefix (the op's key) and selects the output format. */
export interface RangeInput {
  /** Inclusive lower bound: the start of the range, or the previous page's cursor. */
  readonly start?: string | undefined;
  /** Exclusive upper bound. */
  readonly end?: string | undefined;
  /** Keys that contain the delimiter after the prefix are collapsed into one folder, as in S3. */
  readonly delimiter?: string | undefined;
  readonly keysOnly?: boolean | undefined;
  /** Maximum keys to examine for the page; defaults to the server's maximum. */
  readonly limit?: number | undefined;
  /** Also return collections, which are otherwise skipped unless `keysOnly` is set. */
  readonly collections?: boolean | undefined;
}

/** A decoded `RangeInput`. Empty and zero fields were not specified. */
export interface ScanRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
  readonly delimiter: Uint8Array;
  readonly keysOnly: boolean;
  readonly limit: number;
  readonly collections?: boolean | undefined;
}

/** `key` and `value` are views into the page's bytes. */
export interface ScannedKey {
  /** For a folder, the common prefix of its keys. */
  readonly key: Uint8Array;
  /**
   * The item is a folder: a prefix, ending in the delimiter, that at least one live key has. The
   * fields below are unused for folders.
   */
  readonly isFolder: boolean;
  /** Empty in a keys-only scan. */
  readonly value: Uint8Array;
  readonly revision: number;
  readonly version: number;
  readonly ttlMs: number | undefined;
  /** Present if the key is a collection, whose `value` is empty. */
  readonly type?: CollectionType;
}

export interface ScanPage {
  /** Sorted. May be empty even though more pages follow. */
  readonly keys: readonly ScannedKey[];
  /** The key at which the next page starts, valid on any replica; undefined on the last page. */
  readonly cursor: Uint8Array | undefined;
  /**
   * The responding group's run-length encoded slot map; absent if no split has affected the group.
   */
  readonly slots?: readonly number[];
  /** See `epochsAgree`. */
  readonly keyEpoch?: number;
  /** In the page of a clear: the group's `KeyGroups.layout`. */
  readonly keyLayout?: string;
  /** In the page of a clear: the locks in its range, which are not among `keys`. */
  readonly keptLocks?: readonly string[];
  /** In the first page of a clear: the tags of the cached functions whose keys have its prefix. */
  readonly functionTags?: readonly string[];
}

/** Like a scan page, but with only the number of keys. */
export interface CountPage extends Pick<ScanPage, 'cursor' | 'keyEpoch' | 'slots'> {
  readonly count: number;
}

/** Approximate encoding overhead per key. */
const KEY_FRAMING_BYTES = 24;

export function encodeScanRange(range: RangeInput): Uint8Array {
  const { delimiter = '', end = '', keysOnly = false, limit = 0, start = '' } = range;
  return encodeTextRange({
    start,
    end,
    delimiter,
    keysOnly,
    limit,
    collections: range.collections,
  });
}

export function encodeScanPage(page: ScanPage): Uint8Array {
  let bytes = KEY_FRAMING_BYTES + (page.cursor?.length ?? 0);
  for (const { key, value } of page.keys) bytes += KEY_FRAMING_BYTES + key.length + value.length;
  const writer = createWriter(bytes);
  writeScanPage(writer, page);
  return writer.finish();
}
