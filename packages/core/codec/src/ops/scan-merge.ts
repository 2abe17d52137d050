/** Merges the scan pages of all shards into one sorted page. */
import { textAt, utf8Bytes, writeUtf8 } from '../wire/utf8.js';
import type { ScannedKey, ScanPage } from './scan.js';

/**
 * Limit on the bytes of keys and values in a merged page. Only a page with one item may exceed it.
 */
const MERGED_BYTES_MAX: number = 1024 * 1024;

/**
 * Merges one page from each shard into a page of up to `limit` keys (0: no limit). It includes only
 * keys below the smallest cursor, since some shard has not yet scanned beyond that. The keys that
 * are left out are fetched again for the next page.
 */
export function mergeScanPages(pages: readonly ScanPage[], limit: number): ScanPage {
  const cursor = firstOf(pages.flatMap((page) => page.cursor ?? []));
  const found = pages.flatMap(({ keys }) => keys).sort((a, b) => compareBytes(a.key, b.key));
  const keys: ScannedKey[] = [];
  let bytes = 0;
  for (const shown of found) {
    if (cursor !== undefined && compareBytes(shown.key, cursor) >= 0) break;
    const before = keys.at(-1);
    // Skip duplicates: several shards can return the same folder (common key prefix).
    if (before !== undefined && compareBytes(before.key, shown.key) === 0) continue;
    bytes += shown.key.length + shown.value.length;
    const isFull = bytes > MERGED_BYTES_MAX || keys.length === limit;
    if (isFull && before !== undefined) return { keys, cursor: shown.key };
    keys.push(shown);
  }
  const last = keys.at(-1);
  const isInside = cursor !== undefined && last?.isFolder && startsWith(cursor, last.key);
  return { keys, cursor: isInside ? prefixEnd(last.key) : cursor };
}

/** Compares byte strings lexicographically, like `memcmp`. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const shorter = Math.min(a.length, b.length);
  for (let at = 0; at < shorter; at++) {
    const difference = a[at]! - b[at]!;
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

function firstOf(cursors: readonly Uint8Array[]): Uint8Array | undefined {
  return cursors.toSorted(compareBytes)[0];
}

function startsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  return compareBytes(key.subarray(0, prefix.length), prefix) === 0;
}

/** Returns the smallest string above all strings with this prefix, or undefined if none exists. */
function prefixEnd(prefix: Uint8Array): Uint8Array | undefined {
  const points = Array.from(textAt(prefix, 0, prefix.length));
  for (let last = points.pop(); last !== undefined; last = points.pop()) {
    const point = last.codePointAt(0)!;
    if (point === LAST_POINT) continue;
    const next = point === LAST_BEFORE_SURROGATES ? FIRST_AFTER_SURROGATES : point + 1;
    const text = points.join('') + String.fromCodePoint(next);
    const bytes = new Uint8Array(utf8Bytes(text));
    writeUtf8(text, bytes, 0);
    return bytes;
  }
  return undefined;
}

const LAST_POINT = 0x10ffff;
const LAST_BEFORE_SURROGATES = 0xd7ff;
const FIRST_AFTER_SURROGATES = 0xe000;
