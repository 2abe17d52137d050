/**
 * Software prefetching: loads the memory that a batch's ops will read into the CPU caches. With
 * millions of keys, nearly every lookup has several dependent cache misses. Doing each level of the
 * lookup for many keys in one tight loop lets those misses overlap. This changes no state, and a
 * wrong guess, as for any key outside database 0, only costs time.
 */
import { type CommandUnit, type KeySpan, writeBinary } from '@cashe/codec';
import { CACHED_MAX, type KeyHashes } from './key-hashes.js';
import type { KeyIndex } from './key-index.js';
import type { Pages } from './pages.js';
import { Counter, NONE, type Records, Word } from './records.js';

/** Keys that are prefetched at a time, chosen so that their data fits in the L2 cache. */
const PREFETCHED_MAX = CACHED_MAX;
/** Prefetching fewer keys costs more than it saves. */
const PREFETCHED_MIN = 4;
/** Prefetching is skipped below this many keys: so small a group stays in the CPU caches anyway. */
const ENTRIES_MIN = 64;
/**
 * After a set of prefetched keys turned out to be mostly new, only index buckets are prefetched for
 * this many further sets, since new keys have no records to load.
 */
const UNKNOWN_ROUNDS = 7;
/** Like ENTRIES_MIN, for the keys of commands, which are encoded and hashed a second time. */
const COMMAND_ENTRIES_MIN = 4096;
const COMMAND_KEY_BYTES_MAX = 128;
const VICTIMS_MAX = 32;
const { stamp: STAMP } = Counter;
const { next: NEXT } = Word;

export class Prefetch {
  /** Accumulates the loaded values, so that the compiler cannot optimize the loads away. */
  read = 0;
  private readonly hashes: KeyHashes;
  private readonly index: KeyIndex;
  private readonly records: Records;
  private readonly pages: Pages;
  private unknownRounds = 0;
  private readonly found = new Int32Array(PREFETCHED_MAX);
  private readonly commandKey = new Uint8Array(COMMAND_KEY_BYTES_MAX);
  private readonly commandHashes = new Int32Array(PREFETCHED_MAX);
  private readonly places = new Int32Array(PREFETCHED_MAX);
  private readonly offsets = new Int32Array(PREFETCHED_MAX);
  /**
   * The LRU sequence numbers of the next victims, in eviction order. They are unique, so each
   * identifies a key.
   */
  private readonly stamps: Float64Array = new Float64Array(VICTIMS_MAX);
  private readonly known: Int32Array = new Int32Array(VICTIMS_MAX);
  private victimCount = 0;
  private nextVictim = 0;

  constructor(hashes: KeyHashes, index: KeyIndex, records: Records, pages: Pages) {
    this.hashes = hashes;
    this.index = index;
    this.records = records;
    this.pages = pages;
  }

  /**
   * Prefetches keys from index `first` on, and returns the index of the first key not covered. With
   * `isMoved`, also prefetches their neighbours in the LRU list.
   */
  next(keys: readonly (KeySpan | undefined)[], first: number, isMoved: boolean): number {
    const { found, index, offsets, places, records } = this;
    const end = Math.min(first + PREFETCHED_MAX, keys.length);
    if (end - first < PREFETCHED_MIN || index.size < ENTRIES_MIN) return end;
    const count = this.hashes.cache(keys, first, end);
    const hashes = this.hashes.cached;
    // Each level of the lookup has its own loop, since branching on a pending load would stall the
    // loads for later keys.
    this.read ^= index.read(hashes, count);
    if (isMoved && this.unknownRounds > 0) {
      this.unknownRounds--;
      return end;
    }
    const known = index.guess(hashes, found, count);
    if (isMoved && count === PREFETCHED_MAX && 8 * known < count)
      this.unknownRounds = UNKNOWN_ROUNDS;
    this.read ^= records.places(found, places, offsets, known);
    this.read ^= this.pages.read(places, offsets, known);
    if (isMoved) this.read ^= records.readNeighbours(found, known);
    return end;
  }

  /** Lets go of the keys that `next` got, which may be views of a large entry. */
  forget(): void {
    this.hashes.cache([], 0, 0);
  }

  /** Like `next`, for units that read. Their first argument is usually a key. */
  commands(units: readonly CommandUnit[], first: number): number {
    const { commandHashes: hashes, commandKey, found, index, offsets, places } = this;
    const end = Math.min(first + PREFETCHED_MAX, units.length);
    if (end - first < PREFETCHED_MIN || index.size < COMMAND_ENTRIES_MIN) return end;
    let count = 0;
    for (let at = first; at < end; at++) {
      const key = units[at]!.commands[0]?.[1];
      if (key === undefined || key.length > COMMAND_KEY_BYTES_MAX) continue;
      hashes[count++] = this.hashes.at(commandKey, 0, writeBinary(key, commandKey, 0));
    }
    this.read ^= index.read(hashes, count);
    const known = index.guess(hashes, found, count);
    this.read ^= this.records.places(found, places, offsets, known);
    this.read ^= this.pages.read(places, offsets, known);
    return end;
  }

  /** Like `next`, for the keys and values of records that are known already. */
  items(all: readonly number[], first: number): number {
    const { found, offsets, places } = this;
    const count = Math.min(PREFETCHED_MAX, all.length - first);
    for (let at = 0; at < count; at++) found[at] = all[first + at]!;
    this.read ^= this.records.places(found, places, offsets, count);
    this.read ^= this.pages.read(places, offsets, count);
    return first + count;
  }

  /**
   * Returns the index hash of the record about to be evicted, and prefetches the buckets of the
   * next victims. A full cache evicts for every new key, and a victim is never in the CPU cache.
   */
  victimHash(record: number): number {
    const stamp = this.records.counter(record, STAMP);
    // Skip prefetched victims that have since been used or removed.
    while (this.nextVictim < this.victimCount) {
      const at = this.nextVictim++;
      if (this.stamps[at] === stamp) return this.known[at]!;
    }
    this.lookAhead(record);
    return this.known[0]!;
  }

  private lookAhead(first: number): void {
    const { hashes, known, pages, records, stamps } = this;
    let count = 0;
    let record = first;
    do {
      const { bytes, keyEnd, keyStart } = pages.peek(record);
      stamps[count] = records.counter(record, STAMP);
      known[count++] = hashes.at(bytes, keyStart, keyEnd);
      record = records.word(record, NEXT);
    } while (count < VICTIMS_MAX && record !== NONE && records.snapshotNumberOf(record) === 0);
    this.read ^= this.index.read(known, count);
    this.victimCount = count;
    this.nextVictim = 1;
  }
}
