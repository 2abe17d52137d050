/**
 * Keys to record numbers. Many small hash tables, each of which grows alone and without looking at
 * its keys, so that no step takes long (R34, R51). Which table holds a key is no part of the
 * replicated state.
 *
 * A table is a row of buckets of eight keys. Each key has a mark of one byte there, so that two
 * words say where in the bucket it may be: a search has no loop over places, whose end the
 * processor would guess wrong. A key whose bucket is full goes to the next one with room, and those
 * that it passes count that.
 */
import type { Pages } from './pages.js';
import { NONE } from './records.js';

const TABLES = 512;
const TABLE_SHIFT = 23;
const PLACES = 8;
/** Where in a bucket its parts begin. Marks: a set bit, and bits 0 to 6 of the hash; 0: free. */
const MARKS = 0;
/** Keys that lie beyond this bucket, though it or one before it is their home. */
const PASSED = 8;
/** Bits 7 to 22 of each key's hash, which say where its home is. */
const HOMES = 12;
const RECORDS = 28;
const BUCKET_BYTES = 60;
const MARK_BITS = 7;
const TAKEN = 0x80;
const HOME_MASK = 0xffff;

/** The first table grows at the one, the last at the other: so they do not all grow at once. */
const FILLED_PART_FIRST = 0.73;
const FILLED_PART_LAST = 0.8;
/**
 * Tables of one size lie in one array. By itself each would leave a hole when it grows, too small
 * for anything else; and what says where so many arrays are would fill the processor's caches.
 */
const SHELF_TABLES = 8;
const SHELF_BUCKETS_MIN = 1024;
/** Buckets that one step makes before there are keys; more only by its last table. */
const RESERVED_PER_STEP_MAX = 8192;

interface Table {
  readonly shelf: DataView;
  /** Where on the shelf it begins. */
  readonly start: number;
  /** Of its buckets, which are a power of two. */
  readonly mask: number;
  /** Keys that it takes before it grows. */
  room: number;
}

/** As every table begins. */
const noTable: Table = {
  shelf: new DataView(new ArrayBuffer(BUCKET_BYTES)),
  start: 0,
  mask: 0,
  room: 0,
};

export class KeyIndex {
  size = 0;
  private readonly pages: Pages;
  private readonly tables: Table[] = Array.from({ length: TABLES }, () => noTable);
  /** Tables that `reserve` has made. */
  private reserved = 0;
  /** The last table on each shelf that has room for more, by their buckets. */
  private readonly open: Map<number, Table> = new Map();

  constructor(pages: Pages) {
    this.pages = pages;
  }

  /** The record of a key with this hash; NONE when there is none. */
  find(hash: number, bytes: Uint8Array, keyStart: number, keyEnd: number): number {
    const { mask, shelf, start } = this.tables[hash >>> TABLE_SHIFT]!;
    const home = homeOf(hash);
    for (let passed = 0; passed <= mask; passed++) {
      const bucket = start + ((home + passed) & mask) * BUCKET_BYTES;
      for (let left = marked(shelf, bucket, markOf(hash)); left !== 0; left &= left - 1) {
        const place = firstOf(left);
        if (shelf.getUint16(bucket + HOMES + 2 * place, true) !== home) continue;
        const record = shelf.getInt32(bucket + RECORDS + 4 * place, true);
        if (this.pages.hasKey(record, bytes, keyStart, keyEnd)) return record;
      }
      if (shelf.getInt32(bucket + PASSED, true) === 0) break;
    }
    return NONE;
  }

  /** Reads both ends of the home of each hash (see prefetch.ts). */
  read(hashes: Int32Array, count: number): number {
    let read = 0;
    for (let at = 0; at < count; at++) {
      const hash = hashes[at]!;
      const { mask, shelf, start } = this.tables[hash >>> TABLE_SHIFT]!;
      const bucket = start + (homeOf(hash) & mask) * BUCKET_BYTES;
      read ^= shelf.getUint8(bucket) ^ shelf.getUint8(bucket + BUCKET_BYTES - 1);
    }
    return read;
  }

  /** Lists records that most likely have keys with these hashes; returns how many. */
  guess(hashes: Int32Array, found: Int32Array, count: number): number {
    let known = 0;
    for (let at = 0; at < count; at++) {
      const hash = hashes[at]!;
      const { mask, shelf, start } = this.tables[hash >>> TABLE_SHIFT]!;
      const bucket = start + (homeOf(hash) & mask) * BUCKET_BYTES;
      const places = marked(shelf, bucket, markOf(hash));
      if (places === 0) continue;
      found[known++] = shelf.getInt32(bucket + RECORDS + 4 * firstOf(places), true);
    }
    return known;
  }

  /**
   * One step of making room for so many keys, before the first of them; returns whether it was the
   * last. Writing to memory for the first time is most of it: left to the first keys, which are
   * everywhere, it would make them slow.
   */
  reserve(keys: number): boolean {
    let buckets = 1;
    while (buckets * PLACES * FILLED_PART_FIRST * TABLES < keys) buckets *= 2;
    for (let made = 0; made < RESERVED_PER_STEP_MAX && this.reserved < TABLES; made += buckets) {
      this.begin(this.reserved++, buckets);
    }
    return this.reserved === TABLES;
  }

  /** The key must be absent. */
  insert(hash: number, record: number): void {
    const number = hash >>> TABLE_SHIFT;
    const table = this.tables[number]!;
    put(table.room === 0 ? this.grow(number) : table, homeOf(hash), markOf(hash), record);
    this.size++;
  }

  /** The record must be here, under this hash. */
  remove(hash: number, record: number): void {
    const table = this.tables[hash >>> TABLE_SHIFT]!;
    const { mask, shelf, start } = table;
    table.room++;
    this.size--;
    for (let at = homeOf(hash); ; at++) {
      const bucket = start + (at & mask) * BUCKET_BYTES;
      for (let left = marked(shelf, bucket, markOf(hash)); left !== 0; left &= left - 1) {
        const place = firstOf(left);
        if (shelf.getInt32(bucket + RECORDS + 4 * place, true) !== record) continue;
        shelf.setUint8(bucket + MARKS + place, 0);
        return;
      }
      shelf.setInt32(bucket + PASSED, shelf.getInt32(bucket + PASSED, true) - 1, true);
    }
  }

  private grow(number: number): Table {
    const old = this.tables[number]!;
    const { mask, shelf, start } = old;
    const table = this.begin(number, old === noTable ? 1 : 2 * (mask + 1));
    for (let bucket = start; bucket <= start + mask * BUCKET_BYTES; bucket += BUCKET_BYTES) {
      for (let place = 0; place < PLACES; place++) {
        const mark = shelf.getUint8(bucket + MARKS + place);
        if (mark === 0) continue;
        const home = shelf.getUint16(bucket + HOMES + 2 * place, true);
        put(table, home, mark, shelf.getInt32(bucket + RECORDS + 4 * place, true));
      }
    }
    return table;
  }

  /** An empty table in the place of the one with this number. */
  private begin(number: number, buckets: number): Table {
    const bytes = buckets * BUCKET_BYTES;
    const before = this.open.get(buckets);
    const shelf = before?.shelf ?? newShelf(buckets);
    const start = before === undefined ? 0 : before.start + bytes;
    // Memory that is read before it was ever written costs the system twice.
    new Uint8Array(shelf.buffer, start, bytes).fill(0);
    const room = (buckets * PLACES * filledPartMax(number)) | 0;
    const table = { shelf, start, mask: buckets - 1, room };
    if (start + bytes < shelf.byteLength) this.open.set(buckets, table);
    else this.open.delete(buckets);
    this.tables[number] = table;
    return table;
  }
}

function newShelf(buckets: number): DataView {
  const bytes = Math.max(SHELF_BUCKETS_MIN, SHELF_TABLES * buckets) * BUCKET_BYTES;
  return new DataView(new ArrayBuffer(bytes));
}

function filledPartMax(number: number): number {
  return FILLED_PART_FIRST + (number / TABLES) * (FILLED_PART_LAST - FILLED_PART_FIRST);
}

function put(table: Table, home: number, mark: number, record: number): void {
  const { mask, shelf, start } = table;
  table.room--;
  for (let at = home | 0; ; at++) {
    const bucket = start + (at & mask) * BUCKET_BYTES;
    const free = marked(shelf, bucket, 0);
    if (free !== 0) {
      const place = firstOf(free);
      shelf.setUint8(bucket + MARKS + place, mark);
      shelf.setUint16(bucket + HOMES + 2 * place, home, true);
      shelf.setInt32(bucket + RECORDS + 4 * place, record, true);
      return;
    }
    shelf.setInt32(bucket + PASSED, shelf.getInt32(bucket + PASSED, true) + 1, true);
  }
}

const homeOf = (hash: number): number => (hash >>> MARK_BITS) & HOME_MASK;

const markOf = (hash: number): number => (hash & 0xff) | TAKEN;

/** The places of a bucket that have the mark: bit 8 n for place n, 8 n + 4 for place n + 4. */
const marked = (shelf: DataView, bucket: number, mark: number): number => {
  const four = Math.imul(mark, 0x01010101);
  const first = zeroBytes(shelf.getInt32(bucket + MARKS, true) ^ four);
  const second = zeroBytes(shelf.getInt32(bucket + MARKS + 4, true) ^ four);
  return (first >>> 7) | (second >>> 3);
};

/** The highest bit of each byte that is 0. */
const zeroBytes = (word: number): number =>
  ~(((word & 0x7f7f7f7f) + 0x7f7f7f7f) | word | 0x7f7f7f7f);

/** The place that the lowest bit stands for. */
const firstOf = (places: number): number => {
  const bit = 31 - Math.clz32(places & -places);
  return (bit >>> 3) | (bit & 4);
};
