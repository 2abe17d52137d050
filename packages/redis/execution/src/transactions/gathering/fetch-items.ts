/** What the coordinator can fetch from a frozen shard, and how the shard serves it. */
import {
  type Bytes,
  binaryOfText,
  DATABASE_COUNT,
  databaseOfStored,
  encodeLibraries,
  HASH_CLOCK,
  type KeyView,
  keyOfStored,
  type Reply,
  type StoredValue,
  valueTypes,
} from '@cashe/codec';
import type { ScriptEngine, WatchState } from '@cashe/commands';
import { bytesOf, countOf, listOf, malformed } from '../message-fields.js';
import type { LocalShard } from '../span-role.js';

/**
 * Keys are in their stored form. A *run* is a rank, followed by the elements from that rank on and
 * their values.
 *
 * | Item        | Result                                                                      |
 * |-------------|-----------------------------------------------------------------------------|
 * | `key`       | NOT_OWNED, null, or its metadata, and a short string or runs from both ends |
 * | `bytes`     | that part of a string                                                       |
 * | `range`     | a run, which may end early                                                  |
 * | `seek`      | a run that starts at the element, or at the next one                        |
 * | `watch`     | 1 if the registration still holds                                           |
 * | `sizes`     | the number of keys in each database                                         |
 * | `locks`     | the keys that a flush leaves                                                |
 * | `scan`      | each key between the two cursors, followed by its own cursor                |
 * | `page`      | the next cursor and the keys of the shard's own SCAN                        |
 * | `epoch`     | the shard's key epoch                                                       |
 * | `libraries` | the table, or null if it has this version                                   |
 * | `script`    | its source, or null                                                         |
 */
export type FetchItem =
  | readonly ['key', key: Bytes]
  | readonly ['bytes' | 'range', key: Bytes, start: number, end: number]
  | readonly ['seek', key: Bytes, element: Bytes]
  | readonly ['watch', key: Bytes, stamp: Bytes]
  | readonly ['sizes' | 'locks' | 'epoch']
  | readonly ['page', database: number, cursor: number, count: number]
  | readonly ['scan', prefix: Bytes, database: number, start: number, end: number]
  | readonly ['libraries', version: number]
  | readonly ['script', digest: Bytes];

export const NOT_OWNED = 0;
/** The cursor after the last key; see `KeyView.scan`. */
export const CURSOR_END: number = 2 ** 32;
/** A call and its response end with the item that reaches this size. */
export const FETCH_BYTES_TARGET: number = 1024 * 1024;
/** A collection's key comes with about this much from each end, which is where queues change. */
export const END_BYTES = 1024;
const INLINE_STRING_BYTES_MAX: number = 16 * 1024;
/** Elements are read this many at a time, because a few may be far larger than the average. */
const RUN_ELEMENTS = 16;
const SCAN_PAGE_KEYS = 256;
/** SCAN caps its COUNT at this. */
const PAGE_KEYS_MAX = 8192;
/** The memory of a decoded item in addition to its bytes. */
const ITEM_BYTES = 24;

/** Indexed by the result of the item `watch`. */
export const WATCH_STATES: readonly WatchState[] = ['changed', 'unchanged', 'unknown'];

interface FrozenShard extends LocalShard {
  /** The shard's cluster time minus the coordinator's. */
  readonly clockLeadMs: number;
  readonly keyEpoch: number;
  readonly scripts: ScriptEngine | undefined;
  watchStateOf(key: Bytes, stamp: Bytes): WatchState;
}

/** Serves at least one item. Throws a CodecError if one is malformed. */
export function serveItems(items: readonly Reply[], shard: FrozenShard): Reply[] {
  const results: Reply[] = [];
  for (let bytes = 0; results.length < items.length && bytes < FETCH_BYTES_TARGET; ) {
    const [kind, ...fields] = listOf(items[results.length]);
    const result = serveItem(bytesOf(kind), fields, shard);
    results.push(result);
    // A scan also reads the keys that it does not return.
    bytes += sizeOf(result) + (kind === 'scan' ? FETCH_BYTES_TARGET / 8 : 0);
  }
  return results;
}

export function sizeOf(reply: Reply): number {
  if (typeof reply === 'string') return ITEM_BYTES + reply.length;
  if (!Array.isArray(reply)) return ITEM_BYTES;
  let bytes = ITEM_BYTES;
  for (const item of reply) bytes += sizeOf(item);
  return bytes;
}

function serveItem(kind: Bytes, [first, ...rest]: Reply[], shard: FrozenShard): Reply {
  const { view } = shard;
  if (kind === 'sizes') return Array.from({ length: DATABASE_COUNT }, (_, at) => view.size(at));
  if (kind === 'locks') return [...(view.keptLocks?.() ?? [])];
  if (kind === 'epoch') return shard.keyEpoch;
  if (kind === 'page') {
    const [database, count] = [countOf(first), countOf(rest[1])];
    if (database >= DATABASE_COUNT || count > PAGE_KEYS_MAX) throw malformed();
    const { cursor, keys } = view.scan(database, countOf(rest[0]), count);
    return [cursor, keys];
  }
  if (kind === 'libraries') {
    return view.libraries.version === first ? null : encodeLibraries(view.libraries);
  }
  const name = bytesOf(first);
  if (kind === 'key') return describe(name, shard);
  if (kind === 'script') return shard.scripts?.sourceOf?.(name) ?? null;
  if (kind === 'watch') return WATCH_STATES.indexOf(shard.watchStateOf(name, bytesOf(rest[0])));
  if (kind === 'scan') return scan(view, name, rest.map(countOf));
  const value = view.lookup(name, false);
  if (kind === 'bytes' && value?.type === 'string') {
    return (value.parts ?? value.value).slice(countOf(rest[0]), countOf(rest[1]));
  }
  if (value?.elements === undefined) throw malformed();
  if (kind === 'range') return runOf(value, countOf(rest[0]), countOf(rest[1]), shard);
  if (kind !== 'seek') throw malformed();
  const element = bytesOf(rest[0]);
  const rank = value.elements.rank(element);
  const isFound = value.elements.get(element) !== undefined;
  return runOf(value, rank, rank + Math.max(isFound ? 1 : 0, endCountOf(value) >> 2), shard);
}

function describe(key: Bytes, shard: FrozenShard): Reply {
  if (!shard.ownsKey(keyOfStored(key), databaseOfStored(key))) return NOT_OWNED;
  const value = shard.view.lookup(key, true);
  if (value === undefined) return null;
  const { dataBytes, elements, expireAtMs, hasExpiredFields, type } = value;
  const { revision = 0, tags = [] } = value.metadata?.() ?? {};
  const ttlMs = expireAtMs === 0 ? 0 : Math.ceil(expireAtMs - shard.view.nowMs);
  const numbers = [valueTypes.indexOf(type), ttlMs, dataBytes, revision, hasExpiredFields ? 1 : 0];
  const head = [numbers, tags.map(binaryOfText)];
  if (elements === undefined) {
    return [...head, dataBytes <= INLINE_STRING_BYTES_MAX ? value.value : null];
  }
  const { size } = elements;
  const count = endCountOf(value);
  if (3 * count >= size) return [...head, size, runOf(value, 0, size, shard)];
  return [...head, size, runOf(value, 0, count, shard), runOf(value, size - count, size, shard)];
}

function endCountOf({ dataBytes, elements }: StoredValue): number {
  return Math.min(END_BYTES / 16, Math.floor((END_BYTES * elements!.size) / dataBytes));
}

function runOf(value: StoredValue, start: number, end: number, shard: FrozenShard): Reply[] {
  const elements = value.elements!;
  const last = Math.min(end, elements.size);
  const run: Reply[] = [start];
  for (let at = start, bytes = 0; at < last && bytes < FETCH_BYTES_TARGET; at += RUN_ELEMENTS) {
    for (const item of elements.range(at, Math.min(last, at + RUN_ELEMENTS))) {
      run.push(item);
      bytes += item.length;
    }
  }
  if (value.type === 'hash' && run[1] === HASH_CLOCK) {
    run[2] = `${Number(run[2]) + shard.clockLeadMs}`;
  }
  return run;
}

function scan(view: KeyView, prefix: Bytes, [database = 0, start = 0, end = 0]: number[]): Reply {
  if (database >= DATABASE_COUNT) throw malformed();
  const found: Reply[] = [];
  for (let cursor = start; cursor < end; ) {
    const page = view.scan(database, cursor, SCAN_PAGE_KEYS, prefix);
    for (const key of page.keys) {
      const own = view.cursorOf?.(key) ?? start;
      if (own >= start && own < end) found.push(key, own);
    }
    cursor = page.cursor || CURSOR_END;
  }
  return found;
}
