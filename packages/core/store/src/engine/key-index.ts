/**
 * The hash index from one database's keys to record numbers. It consists of many small tables that
 * grow and shrink independently and without rereading keys, so a rehash never causes a long pause.
 * The layout is not replicated state.
 *
 * A table is an array of buckets with eight positions each. Every position has a one-byte
 * fingerprint (its mark), so two word comparisons find all candidates in a bucket without a loop
 * that the CPU would mispredict. A key whose home bucket is full goes into the next bucket with
 * space, and each bucket that it passes increments an overflow counter.
 */
import type { Pages } from './pages.js';
import { NONE } from './records.js';

const TABLES = 512;
const TABLE_SHIFT = 23;
const PLACES = 8;
/**
 * Byte offset of a bucket's eight fingerprints (marks). Each is 0x80 plus bits 0-6 of the key's
 * hash, or 0 for a free position. The constants below are the offsets of the bucket's other fields.
 */
const MARKS = 0;
/** Overflow counter: the number of keys that probed past this bucket. */
const PASSED = 8;
/** Bits 7-22 of each key's hash, which select its home bucket. */
const HOMES = 12;
const RECORDS = 28;
const BUCKET_BYTES = 60;
const MARK_BITS = 7;
const TAKEN = 0x80;
const HOME_MASK = 0xffff;
const HOMES_PER_TABLE: number = HOME_MASK + 1;
/**
 * A scan's position is a table number and a bit-reversed home bucket. A cursor is the position
 * times this factor, so that cursors span 32 bits.
 */
const CURSORS_PER_POSITION: number = 2 ** 32 / (TABLES * HOMES_PER_TABLE);
/** A scan page visits at most this many buckets in addition to one per requested key. */
const SCANNED_BUCKETS_MIN = 2048;

/**
 * Maximum load factors of the first and last table; the others lie in between. They differ so that
 * the tables do not all grow at the same time.
 */
const FILLED_PART_FIRST = 0.73;
const FILLED_PART_LAST = 0.8;
/**
 * Tables of equal size share one buffer (a shelf). Separate buffers would fragment memory as they
 * grow, and their metadata would fill the CPU caches.
 */
const SHELF_TABLES = 8;
const SHELF_BUCKETS_MIN = 1024;
/** A table shrinks once it has fewer keys than half its buckets, unless it is smaller than this. */
const SHRUNK_BUCKETS_MIN = 4;
/** Buckets that one `reserve` step allocates. The step's last table may exceed this. */
const RESERVED_PER_STEP_MAX = 8192;

interface Table {
  readonly shelf: DataView;
  /** Byte offset of the table within `shelf`, the buffer that it shares with other tables. */
  readonly start: number;
  /** The number of buckets, a power of two, minus 1. */
  readonly mask: number;
  /** Number of further keys that fit before the table grows. */
  room: number;
  /** The table shrinks when its `room` exceeds this. */
  readonly roomMax: number;
}

/** The shared empty table that is used until the first insert. */
const noTable: Table = {
  shelf: new DataView(new ArrayBuffer(BUCKET_BYTES)),
  start: 0,
  mask: 0,
  room: 0,
  roomMax: 0,
};

export class KeyIndex {
  size = 0;
  private readonly pages: Pages;
  private readonly tables: Table[] = Array.from({ length: TABLES }, () => noTable);
  /** Number of tables that `reserve` has allocated. */
  private reserved = 0;
  /**
   * For each table size (in buckets): the last table allocated in a shared buffer that has space
   * left.
   */
  private readonly open: Map<number, Table> = new Map();

  constructor(pages: Pages) {
    this.pages = pages;
  }

  /** Returns the key's record, or NONE. */
  find(hash: number, bytes: Uint8Array, keyStart: number, keyEnd: number): number {
    const { mask, shelf, start } = this.tables[hash >>> TABLE_SHIFT]!;
    const home = homeOf(hash);
    const first = bucketOf(home, hash);
    for (let passed = 0; passed <= mask; passed++) {
      const bucket = start + ((first + passed) & mask) * BUCKET_BYTES;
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

  /**
   * Appends about `count` records from the cursor on to `found`, and returns the next cursor, or 0
   * at the end. Keys are ordered by their table, and then by the hash bits that select their
   * bucket, reversed as in Redis's SCAN. That order does not change when a table is resized, and
   * the keys of one bucket are adjacent in it. A cursor is therefore valid on every replica,
   * whatever the size of its tables.
   */
  scan(cursor: number, count: number, found: number[]): number {
    const end = TABLES * HOMES_PER_TABLE;
    let position = Math.floor(cursor / CURSORS_PER_POSITION);
    const wanted = this.size <= count ? Infinity : Math.max(1, count);
    let buckets = SCANNED_BUCKETS_MIN + count;
    for (; position < end && found.length < wanted && buckets > 0; buckets--) {
      const number = Math.floor(position / HOMES_PER_TABLE);
      const table = this.tables[number]!;
      const isEmpty = table === noTable || table.room === roomOf(number, table.mask + 1);
      if (!isEmpty) collect(table, position & HOME_MASK, found);
      const width = isEmpty ? HOMES_PER_TABLE : Math.max(1, HOMES_PER_TABLE / (table.mask + 1));
      position += width - (position % width);
    }
    return position < end ? position * CURSORS_PER_POSITION : 0;
  }

  /** Loads each hash's home bucket into the CPU cache (see prefetch.ts). */
  read(hashes: Int32Array, count: number): number {
    let read = 0;
    for (let at = 0; at < count; at++) {
      const hash = hashes[at]!;
      const { mask, shelf, start } = this.tables[hash >>> TABLE_SHIFT]!;
      const bucket = start + (bucketOf(homeOf(hash), hash) & mask) * BUCKET_BYTES;
      read ^= shelf.getUint8(bucket) ^ shelf.getUint8(bucket + BUCKET_BYTES - 1);
    }
    return read;
  }

  /** Fills `found` with the records that probably match these hashes, and returns their number. */
  guess(hashes: Int32Array, found: Int32Array, count: number): number {
    let known = 0;
    for (let at = 0; at < count; at++) {
      const hash = hashes[at]!;
      const { mask, shelf, start } = this.tables[hash >>> TABLE_SHIFT]!;
      const bucket = start + (bucketOf(homeOf(hash), hash) & mask) * BUCKET_BYTES;
      const places = marked(shelf, bucket, markOf(hash));
      if (places === 0) continue;
      found[known++] = shelf.getInt32(bucket + RECORDS + 4 * firstOf(places), true);
    }
    return known;
  }

  /**
   * Does one step of presizing an empty index, and returns true when finished. Most of the cost is
   * page faults on first write, which would otherwise slow down the first inserts.
   */
  reserve(keys: number): boolean {
    let buckets = 1;
    while (buckets * PLACES * FILLED_PART_FIRST * TABLES < keys) buckets *= 2;
    for (let made = 0; made < RESERVED_PER_STEP_MAX && this.reserved < TABLES; made += buckets) {
      this.begin(this.reserved++, buckets);
    }
    return this.reserved === TABLES;
  }

  /** Shrinks the tables for which `reserve` has allocated far too much. */
  fit(): void {
    for (const [number, { room, roomMax }] of this.tables.entries()) {
      if (room > roomMax) this.shrink(number);
    }
  }

  /** The key must be absent. */
  insert(hash: number, record: number): void {
    const number = hash >>> TABLE_SHIFT;
    const table = this.tables[number]!;
    put(table.room === 0 ? this.grow(number) : table, homeOf(hash), markOf(hash), record);
    this.size++;
  }

  /** The record must be in the index under this hash. */
  remove(hash: number, record: number): void {
    const table = this.tables[hash >>> TABLE_SHIFT]!;
    const { mask, shelf, start } = table;
    table.room++;
    this.size--;
    for (let at = bucketOf(homeOf(hash), hash); ; at++) {
      const bucket = start + (at & mask) * BUCKET_BYTES;
      for (let left = marked(shelf, bucket, markOf(hash)); left !== 0; left &= left - 1) {
        const place = firstOf(left);
        if (shelf.getInt32(bucket + RECORDS + 4 * place, true) !== record) continue;
        shelf.setUint8(bucket + MARKS + place, 0);
        if (table.room > table.roomMax) this.shrink(hash >>> TABLE_SHIFT);
        return;
      }
      shelf.setInt32(bucket + PASSED, shelf.getInt32(bucket + PASSED, true) - 1, true);
    }
  }

  private grow(number: number): Table {
    const old = this.tables[number]!;
    return this.resize(number, old === noTable ? 1 : 2 * (old.mask + 1));
  }

  /** Leaves the table at most half as full as it may get. */
  private shrink(number: number): void {
    const { mask, room } = this.tables[number]!;
    const keys = roomOf(number, mask + 1) - room;
    let buckets = 1;
    while (roomOf(number, buckets) < 2 * keys) buckets *= 2;
    this.resize(number, buckets);
  }

  private resize(number: number, buckets: number): Table {
    const { mask, shelf, start } = this.tables[number]!;
    const table = this.begin(number, buckets);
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

  /** Replaces table `number` with an empty one. */
  private begin(number: number, buckets: number): Table {
    const bytes = buckets * BUCKET_BYTES;
    const before = this.open.get(buckets);
    const shelf = before?.shelf ?? newShelf(buckets);
    const start = before === undefined ? 0 : before.start + bytes;
    // Zero the memory although it is already zero: a read before the first write would cause two
    // page faults instead of one.
    new Uint8Array(shelf.buffer, start, bytes).fill(0);
    const room = roomOf(number, buckets);
    const roomMax = buckets < SHRUNK_BUCKETS_MIN ? room : room - buckets / 2;
    const table = { shelf, start, mask: buckets - 1, room, roomMax };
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

function roomOf(number: number, buckets: number): number {
  return (buckets * PLACES * filledPartMax(number)) | 0;
}

/**
 * Appends to `found` the records whose home bucket is the one at the scan position, except those
 * that come before that position in scan order.
 */
function collect(table: Table, position: number, found: number[]): void {
  const { mask } = table;
  for (let first = reversed(position) & mask; first <= mask; first += HOMES_PER_TABLE) {
    collectBucket(table, first, position, found);
  }
}

function collectBucket(table: Table, first: number, position: number, found: number[]): void {
  const { mask, shelf, start } = table;
  for (let passed = 0; passed <= mask; passed++) {
    const bucket = start + ((first + passed) & mask) * BUCKET_BYTES;
    for (let place = 0; place < PLACES; place++) {
      const mark = shelf.getUint8(bucket + MARKS + place);
      if (mark === 0) continue;
      const home = shelf.getUint16(bucket + HOMES + 2 * place, true);
      if ((bucketOf(home, mark) & mask) !== first || reversed(home) < position) continue;
      found.push(shelf.getInt32(bucket + RECORDS + 4 * place, true));
    }
    if (shelf.getInt32(bucket + PASSED, true) === 0) return;
  }
}

/** The cursor at which `scan` reaches a key with this hash. */
export function cursorOfHash(hash: number): number {
  return ((hash >>> TABLE_SHIFT) * HOMES_PER_TABLE + reversed(homeOf(hash))) * CURSORS_PER_POSITION;
}

/** Reverses the order of 16 bits. */
function reversed(home: number): number {
  let bits = ((home & 0x5555) << 1) | ((home >>> 1) & 0x5555);
  bits = ((bits & 0x3333) << 2) | ((bits >>> 2) & 0x3333);
  bits = ((bits & 0x0f0f) << 4) | ((bits >>> 4) & 0x0f0f);
  return ((bits & 0xff) << 8) | (bits >>> 8);
}

function put(table: Table, home: number, mark: number, record: number): void {
  const { mask, shelf, start } = table;
  table.room--;
  for (let at = bucketOf(home, mark); ; at++) {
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

/**
 * The key's home bucket, before it is reduced to the table's size. A table with more buckets than
 * there are homes also uses the fingerprint, given as `mark` or as the hash's low bits.
 */
const bucketOf = (home: number, mark: number): number => home | ((mark & ~TAKEN & 0xff) << 16);

const markOf = (hash: number): number => (hash & 0xff) | TAKEN;

/**
 * Returns the bucket's positions that have this fingerprint, as a bit set. For n from 0 to 3, bit
 * 8n stands for position n, and bit 8n + 4 for position n + 4.
 */
const marked = (shelf: DataView, bucket: number, mark: number): number => {
  const four = Math.imul(mark, 0x01010101);
  const first = zeroBytes(shelf.getInt32(bucket + MARKS, true) ^ four);
  const second = zeroBytes(shelf.getInt32(bucket + MARKS + 4, true) ^ four);
  return (first >>> 7) | (second >>> 3);
};

/** Sets the top bit of each byte that is zero, and clears all other bits. */
const zeroBytes = (word: number): number =>
  ~(((word & 0x7f7f7f7f) + 0x7f7f7f7f) | word | 0x7f7f7f7f);

/** Returns the bucket position (0 to 7) for the lowest set bit in a result of `marked`. */
const firstOf = (places: number): number => {
  const bit = 31 - Math.clz32(places & -places);
  return (bit >>> 3) | (bit & 4);
};
