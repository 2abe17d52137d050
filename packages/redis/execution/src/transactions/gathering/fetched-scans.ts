/**
 * SCAN over all shards. Every shard orders its keys by the same hash, so one cursor serves for all,
 * and stays valid when slots migrate.
 */
import type { Bytes, KeyPage } from '@cashe/codec';
import { bytesOf, countOf, listOf } from '../message-fields.js';
import { CURSOR_END } from './fetch-items.js';
import { partition } from './fetched-elements.js';
import type { Fetches } from './fetches.js';

/** The keys from the cursor `start` up to but excluding `end`. */
interface Segment {
  readonly start: number;
  readonly end: number;
  readonly keys: { readonly key: Bytes; readonly cursor: number }[];
  /** The number of items that have not arrived. */
  missing: number;
  isSorted: boolean;
}

/** A shard rounds a cursor down to a multiple of this. */
const CURSOR_STEP = 128;
/** Each miss fetches this many times more pages than the last. */
const GROWTH = 8;
/**
 * One item covers about this many keys of all shards, and a segment at most this many in advance.
 */
const ITEM_KEYS = 8192;
const AHEAD_KEYS_MAX = 262_144;

export class FetchedScans {
  readonly #fetches: Fetches;
  /** By shards, database and prefix. */
  readonly #segments = new Map<string, Segment[]>();

  constructor(fetches: Fetches) {
    this.#fetches = fetches;
  }

  /** `groups` have all `size` keys of the database. A miss ends the scan. */
  scan(
    { groups, size }: { readonly groups: readonly number[]; readonly size: number },
    database: number,
    cursor: number,
    count: number,
    prefix: Bytes,
  ): KeyPage {
    const start = cursor - (cursor % CURSOR_STEP);
    const after = (from: number, keys: number): number =>
      Math.min(
        CURSOR_END,
        from + CURSOR_STEP * Math.ceil((CURSOR_END / CURSOR_STEP) * (keys / size)),
      );
    if (size === 0 || start >= CURSOR_END) return { keys: [], cursor: 0 };
    const end = after(start, count);
    const name = `${groups.join()} ${database} ${prefix}`;
    const segments = this.#segments.get(name) ?? [];
    const known = segments.find((one) => one.start <= start && end <= one.end);
    if (known !== undefined) return { keys: keysOf(known, start, end), cursor: end % CURSOR_END };
    const keyCount = Math.max(count, Math.min(count * GROWTH ** segments.length, AHEAD_KEYS_MAX));
    const segment: Segment = {
      start,
      end: after(start, keyCount),
      keys: [],
      missing: 0,
      isSorted: false,
    };
    for (let from = start; from < segment.end; from = after(from, ITEM_KEYS)) {
      const to = Math.min(segment.end, after(from, ITEM_KEYS));
      for (const group of groups) {
        segment.missing++;
        this.#fetches.want(group, ['scan', prefix, database, from, to], 0, (result) => {
          const items = listOf(result);
          for (let at = 0; at < items.length; at += 2) {
            segment.keys.push({ key: bytesOf(items[at]), cursor: countOf(items[at + 1]) });
          }
          if (--segment.missing === 0) segments.push(segment);
        });
      }
    }
    this.#segments.set(name, segments);
    return { keys: [], cursor: 0 };
  }
}

function keysOf(segment: Segment, start: number, end: number): Bytes[] {
  const { keys } = segment;
  if (!segment.isSorted) keys.sort((one, other) => one.cursor - other.cursor);
  segment.isSorted = true;
  const indexOf = (bound: number): number => partition(keys, ({ cursor }) => cursor < bound);
  return keys.slice(indexOf(start), indexOf(end)).map(({ key }) => key);
}
