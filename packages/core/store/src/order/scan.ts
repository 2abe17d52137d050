/** Builds the pages of scans and counts. */
import type { CountPage, KeySpan, ScannedKey, ScanPage } from '@cashe/codec';
import type { Engine } from '../engine/engine.js';
import { Counter, NONE, STRING_TYPE } from '../engine/records.js';
import { shownCollection } from '../engine/written.js';
import { COUNTED_PER_PAGE_MAX } from '../limits.js';
import type { KeyRange, ScanQuery } from '../types.js';
import { RangeWalk } from './range-walk.js';

const nothing = { value: new Uint8Array(0), revision: 0, version: 0, ttlMs: undefined };

/**
 * Skips keys that have expired by `atMs`. If the scan index is incomplete, does one step of
 * building it and returns undefined.
 */
export function scan(engine: Engine, query: ScanQuery, atMs: number): ScanPage | undefined {
  const tree = engine.order.complete();
  if (tree === undefined) return undefined;
  const walk = new RangeWalk(engine, tree, query, atMs);
  const keys: ScannedKey[] = [];
  const skipsCollections = !query.keysOnly && query.collections !== true;
  let bytes = 0;
  for (let record = walk.record(); record !== NONE; record = walk.record()) {
    const folder = folderOf(engine.pages.peek(record), query);
    if (folder === undefined && skipsCollections && engine.records.typeOf(record) !== STRING_TYPE) {
      walk.pass();
      continue;
    }
    const shown = folder ?? shownKey(engine, record, atMs, query.keysOnly);
    bytes += shown.key.length + shown.value.length;
    if (bytes > query.bytesMax && keys.length > 0) break;
    keys.push(shown);
    if (folder === undefined) walk.pass();
    else walk.passAll(folder.key);
  }
  return { keys, cursor: walk.cursor() };
}

/** Like `scan`, but only counts the keys. */
export function count(engine: Engine, range: KeyRange, atMs: number): CountPage | undefined {
  const tree = engine.order.complete();
  if (tree === undefined) return undefined;
  const walk = new RangeWalk(engine, tree, range, atMs, COUNTED_PER_PAGE_MAX);
  let present = 0;
  for (; walk.record() !== NONE; walk.pass()) present++;
  return { count: present, cursor: walk.cursor() };
}

function shownKey(engine: Engine, record: number, atMs: number, keysOnly: boolean): ScannedKey {
  const { pages, records } = engine;
  const expireAtMs = engine.expiryOf(record);
  const type = records.typeOf(record);
  const shown = {
    key: pages.keyOf(record),
    isFolder: false,
    value: keysOnly ? nothing.value : pages.valueOf(record),
    revision: records.counter(record, Counter.revision),
    version: records.counter(record, Counter.version),
    ttlMs: expireAtMs === 0 ? undefined : expireAtMs - atMs,
  };
  return type === STRING_TYPE ? shown : { ...shown, ...shownCollection(type) };
}

/**
 * Returns the key's folder: the key up to and including the first delimiter after the prefix.
 * Returns undefined if there is no such delimiter.
 */
function folderOf(key: KeySpan, { delimiter, prefix }: ScanQuery): ScannedKey | undefined {
  if (delimiter.length === 0) return undefined;
  const { bytes, keyEnd, keyStart } = key;
  for (let at = keyStart + prefix.length; at + delimiter.length <= keyEnd; at++) {
    let same = 0;
    while (same < delimiter.length && bytes[at + same] === delimiter[same]) same++;
    if (same < delimiter.length) continue;
    return { ...nothing, key: bytes.slice(keyStart, at + same), isFolder: true };
  }
  return undefined;
}
