/** The shards that one span has frozen, and the items that its evaluation still lacks. */
import { type Reply, type SlotMap, unpackSlots } from '@cashe/codec';
import { countOf, listOf, malformed } from '../message-fields.js';
import { decoded } from '../messages.js';
import type { FrozenState } from '../span-role.js';
import { FETCH_BYTES_TARGET, type FetchItem, sizeOf } from './fetch-items.js';
import type { FreezeTime } from './pass-clock.js';

/** The times between which a call was served. */
type RoundTrip = Omit<FreezeTime, 'wallMs'>;

interface Frozen extends FrozenState, FreezeTime {
  readonly slots: SlotMap;
  /** Some keys may be in neither shard of a move, although all slots have an owner. */
  readonly isHandingOver: boolean;
}

interface Wanted {
  readonly item: FetchItem;
  /** The expected size of the result. */
  readonly bytes: number;
  /** Throws a CodecError if the result is malformed. */
  done(result: Reply): void;
}

/** A call has at most this many items. */
const ITEMS_MAX = 4096;

export class Fetches {
  readonly frozen: Map<number, Frozen> = new Map();
  /** The shards that have got a call, and so may be frozen. */
  readonly called: Set<number> = new Set();
  /** The shards that have failed to respond, or have lost their freeze. */
  readonly failed: Set<number> = new Set();
  /** How often evaluation has met something that is not fetched yet. */
  misses = 0;
  /** How many of those misses were the first for their item. */
  newMisses = 0;
  /** The size of the results so far. */
  bytes = 0;
  /** The items of each shard, by a text that identifies them. */
  readonly #wanted = new Map<number, Map<string, Wanted>>();

  /** The shards that have items to serve. */
  get groups(): number[] {
    return [...this.#wanted.keys()];
  }

  get wantedBytes(): number {
    let bytes = 0;
    for (const items of this.#wanted.values()) for (const one of items.values()) bytes += one.bytes;
    return bytes;
  }

  want(group: number, item: FetchItem, bytes: number, done: Wanted['done']): void {
    this.misses++;
    const items = this.#wanted.get(group) ?? new Map<string, Wanted>();
    // Only the first text of an item can have any length.
    const name = `${item[0]} ${String(item[1]).length} ${item.slice(1).join(' ')}`;
    if (items.has(name)) return;
    this.newMisses++;
    items.set(name, { item, bytes, done });
    this.#wanted.set(group, items);
  }

  dropWanted(): void {
    this.#wanted.clear();
  }

  /** Returns the items for the shard's next call. They stay wanted until `received`. */
  next(group: number): FetchItem[] {
    const items: FetchItem[] = [];
    let bytes = 0;
    this.called.add(group);
    for (const { item } of this.#wanted.get(group)?.values() ?? []) {
      items.push(item);
      bytes += sizeOf(item);
      if (items.length === ITEMS_MAX || bytes >= FETCH_BYTES_TARGET) break;
    }
    return items;
  }

  /** Takes the response to the shard's call, or undefined if that has failed. */
  received(group: number, response: Reply | undefined, roundTrip: RoundTrip): void {
    if (decoded(response, (message) => this.#accept(group, message, roundTrip))) return;
    this.failed.add(group);
    this.frozen.delete(group);
    this.#wanted.delete(group);
  }

  #accept(group: number, message: Reply, roundTrip: RoundTrip): boolean {
    const [numbers, packed, listed] = listOf(message);
    const [index = 0, clusterTimeMs = 0, wallMs = 0, flag, term = 0] = listOf(numbers).map(countOf);
    const earlier = this.frozen.get(group);
    // A new leader has frozen the shard again, and may have other keys.
    if (earlier !== undefined && earlier.index !== index) return false;
    if (earlier === undefined) {
      const slots = unpackSlots(listOf(packed).map(countOf));
      const state = { index, term, clusterTimeMs, wallMs, slots, isHandingOver: flag === 1 };
      this.frozen.set(group, { ...state, ...roundTrip });
    }
    const items = this.#wanted.get(group) ?? new Map<string, Wanted>();
    const results = listOf(listed);
    if (results.length === 0) throw malformed();
    let count = 0;
    for (const [name, { done }] of items) {
      if (count === results.length) break;
      items.delete(name);
      done(results[count++]!);
    }
    if (items.size === 0) this.#wanted.delete(group);
    this.bytes += sizeOf(results);
    return true;
  }
}
