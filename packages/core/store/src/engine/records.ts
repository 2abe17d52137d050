/**
 * Per-key metadata: 40 bytes per record, plus four each for a TTL id and a tag link and one for
 * the type and database, where those are used. Records live in chunks of typed arrays, so growing
 * copies nothing and the GC has nothing to trace. They are identified by number, starting at 1.
 * Counters have 48 bits, which lasts eight years at a million changes per second.
 */
import { IDEMPOTENCY_DATABASE } from '@cashe/codec';
import type { Hash64 } from '../digest/hash.js';

const CHUNK_BITS = 16;
const CHUNK_RECORDS: number = 1 << CHUNK_BITS;
const CHUNK_MASK: number = CHUNK_RECORDS - 1;
const WORDS = 10;
const WORD_RANGE = 0x1_0000_0000;

/** The null record number. */
export const NONE = 0;
/** The index of 'string' in `valueTypes`. */
export const STRING_TYPE = 0;
/**
 * The layout of a record's kind byte. Bits 0-2: its type. Bit 3: whether its key has the 0xff
 * prefix (an extended key). Bits 4-7: its database. An idempotency record has only bit 4.
 */
const TYPE_MASK = 7;
const EXTENDED = 8;
const DATABASE_SHIFT = 4;
const IDEMPOTENCY_KIND = 16;

/** Word offsets of a record's 32-bit fields. */
export const Word = {
  /** Neighbours in the LRU list. */
  prev: 0,
  next: 1,
  /** Hash of key and value. */
  contentHigh: 2,
  contentLow: 3,
  /** A pre-image needs no hash. It has the next holder of its item there (see pages.ts), */
  nextHolder: 2,
  /** and its index in the list of the pre-images that may be written early. */
  earlyIndex: 3,
} as const;
type Word = (typeof Word)[keyof typeof Word];

/** Word offsets of the low 32 bits of the 48-bit counters. See UPPERS for the high 16 bits. */
export const Counter = {
  /**
   * Sequence number of the last use. It increases along the LRU list, from least to most recently
   * used.
   */
  stamp: 5,
  revision: 6,
  version: 7,
} as const;
export type Counter = (typeof Counter)[keyof typeof Counter];

// Local aliases for hot methods, because V8 looks up a module's exports on every access.
const { prev: PREV, next: NEXT } = Word;
const { contentHigh: CONTENT_HIGH, contentLow: CONTENT_LOW } = Word;
const { stamp: STAMP, revision: REVISION, version: VERSION } = Counter;

/**
 * Word UPPERS holds the high 16 bits of stamp and revision. Word LAST holds the version's high 16
 * bits in bits 0-15, the snapshot number in bits 16-23 and the high bits of the page number in bits
 * 24-31.
 */
const UPPERS = 8;
const LAST = 9;
const UPPER_MASK = 0xffff;

/**
 * The word with the address of the key and value. Bits 0-18: word offset in the page. Bits 19-31:
 * low bits of the page number.
 */
const PLACE = 4;
const OFFSET_BITS = 19;
const OFFSET_MASK: number = (1 << OFFSET_BITS) - 1;
const PAGE_BITS: number = 32 - OFFSET_BITS;
const SNAPSHOT_SHIFT = 16;
const SNAPSHOT_BITS = 8;
const UPPER_PAGE_SHIFT: number = SNAPSHOT_SHIFT + SNAPSHOT_BITS;
const SNAPSHOT_MASK: number = (1 << SNAPSHOT_BITS) - 1;
/** Snapshots in progress are numbered from 1 to this. */
export const SNAPSHOT_NUMBER_MAX: number = SNAPSHOT_MASK;
export const PAGE_NUMBER_MAX: number = (1 << (PAGE_BITS + 32 - UPPER_PAGE_SHIFT)) - 1;
/** The largest page that a record's offset field can address. */
export const PAGE_BYTES_MAX: number = 4 << OFFSET_BITS;

export class Records {
  /** Records in use. */
  count = 0;
  /**
   * True until any record gets a TTL or a tag, is a collection, has an extended key (see
   * `storedKeyOf`), or is flushed. While it is true, the engine skips the code for these features.
   */
  arePlain = true;
  /**
   * False as long as no record has been a collection or had an extended key (see `storedKeyOf`).
   */
  hasKinds = false;
  private readonly words: Int32Array[] = [];
  /** Each record's TTL id. A chunk's array is allocated on first use. */
  private readonly ttlTable: (Int32Array | undefined)[] = [];
  /** Each record's first tag link. A chunk's array is allocated on first use. */
  private readonly tags: (Int32Array | undefined)[] = [];
  /** Each record's type and database. A chunk's array is allocated on first use. */
  private readonly kinds: (Uint8Array | undefined)[] = [];
  /** Head of the free list, which is doubly linked, except for the head's `prev`. */
  private released: number = NONE;
  /** The records from this number on are neither in use nor on the free list. */
  private fresh = 1;

  /** Allocates an uninitialized record. */
  allocate(): number {
    this.count++;
    const record = this.released;
    if (record !== NONE) {
      this.released = this.word(record, NEXT);
      return record;
    }
    if (this.fresh >>> CHUNK_BITS === this.words.length) this.addChunk();
    return this.fresh++;
  }

  private addChunk(): void {
    this.words.push(new Int32Array(CHUNK_RECORDS * WORDS));
    this.ttlTable.push(undefined);
    this.tags.push(undefined);
    this.kinds.push(undefined);
  }

  /**
   * Allocates a record with no key or value, no TTL and version 0. Its other fields are
   * uninitialized.
   */
  create(): number {
    const record = this.allocate();
    const words = this.words[record >>> CHUNK_BITS]!;
    const at = (record & CHUNK_MASK) * WORDS;
    words[at + PLACE] = 0;
    words[at + VERSION] = 0;
    words[at + UPPERS] = 0;
    words[at + LAST] = 0;
    if (!this.arePlain) this.setTtlId(record, NONE);
    return record;
  }

  release(record: number): void {
    this.count--;
    if (this.hasKinds) this.setKind(record, 0);
    this.join(record, this.released);
    this.released = record;
  }

  /** Gives up the record before `end`, which must be free. One empty chunk is kept for reuse. */
  pop(): void {
    const record = --this.fresh;
    if (record === this.released) this.released = this.word(record, NEXT);
    else this.join(this.word(record, PREV), this.word(record, NEXT));
    if (record >>> CHUNK_BITS >= this.words.length - 2) return;
    for (const chunks of [this.words, this.ttlTable, this.tags, this.kinds]) chunks.pop();
  }

  /** One past the highest record number that may be in use. */
  get end(): number {
    return this.fresh;
  }

  /** Whether the record holds a current key: it is neither freed nor a copy kept for a snapshot. */
  isLive(record: number): boolean {
    return record < this.fresh && this.pageOf(record) !== 0 && this.snapshotNumberOf(record) === 0;
  }

  word(record: number, field: Word): number {
    return this.words[record >>> CHUNK_BITS]![(record & CHUNK_MASK) * WORDS + field]!;
  }

  setWord(record: number, field: Word, value: number): void {
    this.words[record >>> CHUNK_BITS]![(record & CHUNK_MASK) * WORDS + field] = value;
  }

  counter(record: number, field: Counter): number {
    const words = this.words[record >>> CHUNK_BITS]!;
    const at = (record & CHUNK_MASK) * WORDS;
    const upper = (words[at + upperWordOf(field)]! >>> upperShiftOf(field)) & UPPER_MASK;
    const lower = words[at + field]! >>> 0;
    return upper === 0 ? lower : upper * WORD_RANGE + lower;
  }

  /**
   * Links a record after the LRU list's tail `last`, which may be NONE. `stamp` must exceed the
   * record's previous one.
   */
  append(last: number, record: number, stamp: number): void {
    const words = this.words[record >>> CHUNK_BITS]!;
    const at = (record & CHUNK_MASK) * WORDS;
    words[at + PREV] = last;
    words[at + NEXT] = NONE;
    words[at + STAMP] = stamp | 0;
    if (stamp >= WORD_RANGE) this.setCounter(record, STAMP, stamp);
    this.setWord(last, NEXT, record);
  }

  /**
   * Links two records as neighbours. Either may be NONE: record 0 is a dummy, so writing to it is
   * harmless.
   */
  join(prev: number, next: number): void {
    this.words[prev >>> CHUNK_BITS]![(prev & CHUNK_MASK) * WORDS + NEXT] = next;
    this.words[next >>> CHUNK_BITS]![(next & CHUNK_MASK) * WORDS + PREV] = prev;
  }

  /**
   * Increments the version and stores the new content hash and revision, which must not decrease.
   */
  renew(record: number, revision: number, contentHigh: number, contentLow: number): void {
    const words = this.words[record >>> CHUNK_BITS]!;
    const at = (record & CHUNK_MASK) * WORDS;
    words[at + CONTENT_HIGH] = contentHigh;
    words[at + CONTENT_LOW] = contentLow;
    words[at + REVISION] = revision | 0;
    const version = (words[at + VERSION]! + 1) | 0;
    words[at + VERSION] = version;
    if (version === 0) words[at + LAST]!++;
    if (revision >= WORD_RANGE) this.setCounter(record, REVISION, revision);
  }

  setContentHash(record: number, high: number, low: number): void {
    const words = this.words[record >>> CHUNK_BITS]!;
    const at = (record & CHUNK_MASK) * WORDS;
    words[at + CONTENT_HIGH] = high;
    words[at + CONTENT_LOW] = low;
  }

  /** Starts `hash` from the content hash and adds the counters, exactly as `hash.integer` would. */
  hashInto(record: number, hash: Hash64): void {
    const words = this.words[record >>> CHUNK_BITS]!;
    const at = (record & CHUNK_MASK) * WORDS;
    hash.startFrom(words[at + CONTENT_HIGH]!, words[at + CONTENT_LOW]!);
    if ((words[at + UPPERS]! | (words[at + LAST]! & UPPER_MASK)) !== 0) this.hashWide(record, hash);
    else hash.threeWords(words[at + REVISION]!, words[at + VERSION]!, words[at + STAMP]!);
  }

  private hashWide(record: number, hash: Hash64): void {
    hash.integer(this.counter(record, REVISION));
    hash.integer(this.counter(record, VERSION));
    hash.integer(this.counter(record, STAMP));
  }

  setCounter(record: number, field: Counter, value: number): void {
    const words = this.words[record >>> CHUNK_BITS]!;
    const at = (record & CHUNK_MASK) * WORDS;
    const upperAt = at + upperWordOf(field);
    const shift = upperShiftOf(field);
    const upper = (value / WORD_RANGE) & UPPER_MASK;
    words[at + field] = value | 0;
    words[upperAt] = (words[upperAt]! & ~(UPPER_MASK << shift)) | (upper << shift);
  }

  /** Returns the record's TTL id, or NONE if the key does not expire. */
  ttlIdOf(record: number): number {
    const chunk = this.ttlTable[record >>> CHUNK_BITS];
    return chunk === undefined ? NONE : chunk[record & CHUNK_MASK]!;
  }

  setTtlId(record: number, ttlId: number): void {
    let chunk = this.ttlTable[record >>> CHUNK_BITS];
    if (chunk === undefined) {
      if (ttlId === NONE) return;
      chunk = new Int32Array(CHUNK_RECORDS);
      this.ttlTable[record >>> CHUNK_BITS] = chunk;
      this.arePlain = false;
    }
    chunk[record & CHUNK_MASK] = ttlId;
  }

  /** Returns the record's first tag link, or NONE if it has no tags. */
  tagOf(record: number): number {
    const chunk = this.tags[record >>> CHUNK_BITS];
    return chunk === undefined ? NONE : chunk[record & CHUNK_MASK]!;
  }

  setTag(record: number, link: number): void {
    const at = record >>> CHUNK_BITS;
    if (link === NONE && this.tags[at] === undefined) return;
    const chunk = this.tags[at] ?? new Int32Array(CHUNK_RECORDS);
    chunk[record & CHUNK_MASK] = link;
    this.tags[at] = chunk;
    this.arePlain = false;
  }

  /** Returns the record's index in `valueTypes`. */
  typeOf(record: number): number {
    return this.hasKinds ? this.kindOf(record) & TYPE_MASK : STRING_TYPE;
  }

  isIdempotency(record: number): boolean {
    return this.hasKinds && this.kindOf(record) === IDEMPOTENCY_KIND;
  }

  databaseOf(record: number): number {
    if (this.isIdempotency(record)) return IDEMPOTENCY_DATABASE;
    return this.hasKinds ? this.kindOf(record) >>> DATABASE_SHIFT : 0;
  }

  setType(record: number, type: number): void {
    this.setKind(record, (this.kindOf(record) & ~TYPE_MASK) | type);
  }

  /** Records that a new record's key has the 0xff prefix (an extended key), and its database. */
  setExtended(record: number, database: number): void {
    const isHidden = database === IDEMPOTENCY_DATABASE;
    this.setKind(record, isHidden ? IDEMPOTENCY_KIND : (database << DATABASE_SHIFT) | EXTENDED);
  }

  private setKind(record: number, kind: number): void {
    let chunk = this.kinds[record >>> CHUNK_BITS];
    if (chunk === undefined) {
      if (kind === 0) return;
      chunk = new Uint8Array(CHUNK_RECORDS);
      this.kinds[record >>> CHUNK_BITS] = chunk;
      this.arePlain = false;
      this.hasKinds = true;
    }
    chunk[record & CHUNK_MASK] = kind;
  }

  private kindOf(record: number): number {
    const chunk = this.kinds[record >>> CHUNK_BITS];
    return chunk === undefined ? 0 : chunk[record & CHUNK_MASK]!;
  }

  /** Returns 0 for a live record. For a copy-on-write copy, returns the number of its snapshot. */
  snapshotNumberOf(record: number): number {
    const last = this.words[record >>> CHUNK_BITS]![(record & CHUNK_MASK) * WORDS + LAST]!;
    return (last >>> SNAPSHOT_SHIFT) & SNAPSHOT_MASK;
  }

  setSnapshotNumber(record: number, snapshotNumber: number): void {
    const words = this.words[record >>> CHUNK_BITS]!;
    const at = (record & CHUNK_MASK) * WORDS + LAST;
    words[at] =
      (words[at]! & ~(SNAPSHOT_MASK << SNAPSHOT_SHIFT)) | (snapshotNumber << SNAPSHOT_SHIFT);
  }

  /** Returns the page that holds the record's key and value, or 0 if it has none. */
  pageOf(record: number): number {
    const words = this.words[record >>> CHUNK_BITS]!;
    const at = (record & CHUNK_MASK) * WORDS;
    const upper = words[at + LAST]! >>> UPPER_PAGE_SHIFT;
    return (upper << PAGE_BITS) | (words[at + PLACE]! >>> OFFSET_BITS);
  }

  /** Returns the word offset of the record's key and value within their page. */
  offsetOf(record: number): number {
    return this.words[record >>> CHUNK_BITS]![(record & CHUNK_MASK) * WORDS + PLACE]! & OFFSET_MASK;
  }

  setPlace(record: number, page: number, offset: number): void {
    const words = this.words[record >>> CHUNK_BITS]!;
    const at = (record & CHUNK_MASK) * WORDS;
    const rest = words[at + LAST]! & ~(-1 << UPPER_PAGE_SHIFT);
    words[at + PLACE] = (page << OFFSET_BITS) | offset;
    words[at + LAST] = rest | ((page >>> PAGE_BITS) << UPPER_PAGE_SHIFT);
  }

  /**
   * Looks up the addresses of the records' items (see prefetch.ts). Also loads each record's first
   * word, which may be in a different cache line.
   */
  places(found: Int32Array, pages: Int32Array, offsets: Int32Array, count: number): number {
    let read = 0;
    for (let place = 0; place < count; place++) {
      const record = found[place]!;
      pages[place] = this.pageOf(record);
      offsets[place] = this.offsetOf(record);
      read ^= this.word(record, PREV);
    }
    return read;
  }

  /** Prefetches the records' LRU neighbours, whose links change when a record moves. */
  readNeighbours(found: Int32Array, count: number): number {
    let read = 0;
    for (let at = 0; at < count; at++) {
      read ^= this.word(this.word(found[at]!, PREV), NEXT);
      read ^= this.word(this.word(found[at]!, NEXT), PREV);
    }
    return read;
  }

  copy(from: number, to: number): void {
    const source = this.words[from >>> CHUNK_BITS]!;
    const target = this.words[to >>> CHUNK_BITS]!;
    const start = (from & CHUNK_MASK) * WORDS;
    const into = (to & CHUNK_MASK) * WORDS;
    for (let at = 0; at < WORDS; at++) target[into + at] = source[start + at]!;
    this.setTtlId(to, this.ttlIdOf(from));
    this.setKind(to, this.kindOf(from));
  }
}

const upperWordOf = (field: Counter): number => (field === VERSION ? LAST : UPPERS);
const upperShiftOf = (field: Counter): number => (field === REVISION ? 16 : 0);
