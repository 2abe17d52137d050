/**
 * What the engine keeps per record beside key and value: 40 bytes, and four more where keys expire
 * or have tags, in chunks of typed arrays, so that growing copies nothing and the garbage collector
 * has nothing to visit. Records are numbered from 1; who holds a number owns the record. Counters
 * have 48 bits: at a million changes a second they last for eight years.
 */
import type { Hash64 } from '../digest/hash.js';

const CHUNK_BITS = 16;
const CHUNK_RECORDS: number = 1 << CHUNK_BITS;
const CHUNK_MASK: number = CHUNK_RECORDS - 1;
const WORDS = 10;
const WORD_RANGE = 0x1_0000_0000;

/** No record. */
export const NONE = 0;

/** 32-bit fields. */
export const Word = {
  /** Neighbours in the order of last use. */
  prev: 0,
  next: 1,
  /** Hash of key and value. */
  contentHigh: 2,
  contentLow: 3,
} as const;
type Word = (typeof Word)[keyof typeof Word];

/** Counters: the lower word here, the upper 16 bits behind the words. */
export const Counter = {
  /** When it was last moved; strictly grows from the cold end of the list to the hot end. */
  stamp: 5,
  revision: 6,
  version: 7,
} as const;
type Counter = (typeof Counter)[keyof typeof Counter];

// Hot methods name fields by these: what a module exports is looked up each time.
const { prev: PREV, next: NEXT } = Word;
const { contentHigh: CONTENT_HIGH, contentLow: CONTENT_LOW } = Word;
const { stamp: STAMP, revision: REVISION, version: VERSION } = Counter;

/** The upper 16 bits of stamp and revision; those of the version begin the last word. */
const UPPERS = 8;
const LAST = 9;
const UPPER_MASK = 0xffff;

/**
 * Where key and value lie: the word in the page below the lower bits of the page's number, whose
 * upper ones are above the seal's number in the last word.
 */
const PLACE = 4;
const OFFSET_BITS = 19;
const OFFSET_MASK: number = (1 << OFFSET_BITS) - 1;
const PAGE_BITS: number = 32 - OFFSET_BITS;
const SEAL_SHIFT = 16;
const SEAL_BITS = 8;
const UPPER_PAGE_SHIFT: number = SEAL_SHIFT + SEAL_BITS;
const SEAL_MASK: number = (1 << SEAL_BITS) - 1;
/** Seals have numbers from 1 to this. */
export const SEAL_NUMBER_MAX: number = SEAL_MASK;
/** Pages have numbers up to this. */
export const PAGE_NUMBER_MAX: number = (1 << (PAGE_BITS + 32 - UPPER_PAGE_SHIFT)) - 1;
/** Bytes of a page that records can name. */
export const PAGE_BYTES_MAX: number = 4 << OFFSET_BITS;

export class Records {
  /** Records in use. */
  count = 0;
  /** None ever had a lease or a tag. */
  arePlain = true;
  private readonly words: Int32Array[] = [];
  /** Of each record; a chunk in which none expires has no array. */
  private readonly leases: (Int32Array | undefined)[] = [];
  /** First tag of each record; a chunk in which none has one has no array. */
  private readonly tags: (Int32Array | undefined)[] = [];
  /** First of the released records, which are linked by `next`. */
  private released: number = NONE;
  /** Numbers below this were given out before. */
  private fresh = 1;

  /** A record of which nothing is known but its number. */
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
    this.leases.push(undefined);
    this.tags.push(undefined);
  }

  /** A record without item, version and lease; its links and all else are yet to be written. */
  create(): number {
    const record = this.allocate();
    const words = this.words[record >>> CHUNK_BITS]!;
    const at = (record & CHUNK_MASK) * WORDS;
    words[at + PLACE] = 0;
    words[at + VERSION] = 0;
    words[at + UPPERS] = 0;
    words[at + LAST] = 0;
    if (!this.arePlain) this.setLease(record, NONE);
    return record;
  }

  release(record: number): void {
    this.count--;
    this.setWord(record, NEXT, this.released);
    this.released = record;
  }

  /** Records from here on were never given out. */
  get end(): number {
    return this.fresh;
  }

  /** Whether it is a key's record: neither released nor a ghost. */
  isLive(record: number): boolean {
    return this.pageOf(record) !== 0 && this.sealOf(record) === 0;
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

  /** Links a record behind the last one, which may be NONE, with a stamp higher than its last. */
  append(last: number, record: number, stamp: number): void {
    const words = this.words[record >>> CHUNK_BITS]!;
    const at = (record & CHUNK_MASK) * WORDS;
    words[at + PREV] = last;
    words[at + NEXT] = NONE;
    words[at + STAMP] = stamp | 0;
    if (stamp >= WORD_RANGE) this.setCounter(record, STAMP, stamp);
    this.setWord(last, NEXT, record);
  }

  /** Makes two records neighbours. Either may be NONE, which has links that nobody reads. */
  join(prev: number, next: number): void {
    this.words[prev >>> CHUNK_BITS]![(prev & CHUNK_MASK) * WORDS + NEXT] = next;
    this.words[next >>> CHUNK_BITS]![(next & CHUNK_MASK) * WORDS + PREV] = prev;
  }

  /** The record got its next version, with this content and a revision no lower than its last. */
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

  /** Hashes content and counters, these as `hash.integer` would. */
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

  /** Number of the lease; NONE: the key does not expire. */
  leaseOf(record: number): number {
    const chunk = this.leases[record >>> CHUNK_BITS];
    return chunk === undefined ? NONE : chunk[record & CHUNK_MASK]!;
  }

  setLease(record: number, lease: number): void {
    let chunk = this.leases[record >>> CHUNK_BITS];
    if (chunk === undefined) {
      if (lease === NONE) return;
      chunk = new Int32Array(CHUNK_RECORDS);
      this.leases[record >>> CHUNK_BITS] = chunk;
      this.arePlain = false;
    }
    chunk[record & CHUNK_MASK] = lease;
  }

  /** The first link of its tags; NONE: it has none. */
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

  /** 0: live; else the number of the seal that keeps it as it was. */
  sealOf(record: number): number {
    const last = this.words[record >>> CHUNK_BITS]![(record & CHUNK_MASK) * WORDS + LAST]!;
    return (last >>> SEAL_SHIFT) & SEAL_MASK;
  }

  setSeal(record: number, seal: number): void {
    const words = this.words[record >>> CHUNK_BITS]!;
    const at = (record & CHUNK_MASK) * WORDS + LAST;
    words[at] = (words[at]! & ~(SEAL_MASK << SEAL_SHIFT)) | (seal << SEAL_SHIFT);
  }

  /** The page of the record's item; 0: it has none. */
  pageOf(record: number): number {
    const words = this.words[record >>> CHUNK_BITS]!;
    const at = (record & CHUNK_MASK) * WORDS;
    const upper = words[at + LAST]! >>> UPPER_PAGE_SHIFT;
    return (upper << PAGE_BITS) | (words[at + PLACE]! >>> OFFSET_BITS);
  }

  /** The word of its page with which the record's item begins. */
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
   * Tells where the records' items lie (see prefetch.ts). Reads their beginnings,
   * too, which may be in another line of the cache.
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

  /** Reads the records' neighbours, whose links change when a record is moved. */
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
    this.setLease(to, this.leaseOf(from));
  }
}

const upperWordOf = (field: Counter): number => (field === VERSION ? LAST : UPPERS);
const upperShiftOf = (field: Counter): number => (field === REVISION ? 16 : 0);
