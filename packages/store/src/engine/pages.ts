/**
 * Keys and values as bytes in pages (R21, R51). An item that replaces one of its size is written
 * over it, and a page that was given up is filled again: fresh memory costs more than all else that
 * a write does. Both never where somebody may still look: small values are read as copies, and a
 * page of which a view was handed out is written no more and left to the collector; while there
 * are ghosts of a seal, nothing is written over. Once too little lives in all pages together,
 * `clean` empties the sparsest one in bounded steps and moves what lives there to the current page.
 * Where something lies is no part of the replicated state.
 *
 * An item: two words with the record's number (0 once the record has given it up) and both
 * lengths, the key, the value; behind each up to three bytes, so that what follows begins a word.
 */
import { allocate, type KeySpan } from '@cashe/codec';
import type { Hash64 } from '../digest/hash.js';
import { StateMachineError } from '../error.js';
import { Copies } from './copies.js';
import { NONE, PAGE_BYTES_MAX, PAGE_NUMBER_MAX, type Records } from './records.js';

/** With what `malloc` adds a page is as large as the kernel's huge pages, and begins with one. */
const PAGE_BYTES: number = PAGE_BYTES_MAX - 4096;
/** What is larger has a page of its own: so at most a part in 32 of a shared page stays empty. */
const SHARED_ITEM_BYTES_MAX: number = PAGE_BYTES / 32;
const ITEM_HEADER_BYTES = 8;
/** Of a line of the processor's cache. */
const LINE_WORDS = 16;
/**
 * The part of all pages that lives, at least, once they are cleaned. With keys overwritten at
 * random the sparsest page is then two thirds full: two bytes are copied for each one freed.
 */
const LIVE_PART_MIN = 0.8;
/** So much may be empty or dead in any case: the current page, and what dies by itself soon. */
const SPARE_BYTES: number = 2 * PAGE_BYTES;
/** Pages that were given up and wait to be filled again; what exceeds them goes. */
const EMPTY_PAGES_MAX = 2;
/** Up to here a value is read as a copy. */
const COPIED_BYTES_MAX = 1024;
/** Up to here a loop beats the native copy, which needs a view of its own. */
const LOOP_COPY_BYTES_MAX = 256;
/** Cleaning counts an item as one unit of work, and one more for so many bytes. */
const BYTES_PER_UNIT = 256;
/** Units for each one given up: more than it takes to empty pages as fast as they get sparse. */
const UNITS_PER_RELEASED = 4;

interface Page {
  readonly bytes: Uint8Array;
  /** Views of `bytes`. */
  readonly words: Int32Array;
  readonly view: DataView;
  used: number;
  /** Bytes of the items whose record is live and still has them here. */
  live: number;
  /** Somebody may hold a view of it. */
  isShown: boolean;
}

/** A key with its value. */
export interface Item extends KeySpan {
  readonly valueStart: number;
  readonly valueEnd: number;
}

export class Pages {
  /** Bytes of all pages, full or not. */
  allocated = 0;
  private readonly records: Records;
  /** Number 0 stands for none. */
  private readonly pages: (Page | undefined)[] = [undefined];
  private readonly freeNumbers: number[] = [];
  private current: number;
  /** Bytes of live items. */
  private live = 0;
  /** The page that is being emptied, and up to where it is; 0: none. */
  private cleaning = 0;
  private cleanedTo = 0;
  /** Seals whose pre-images may lie in pages that were given up. */
  private holders = 0;
  /** Units of the items given up since the last cleaning. */
  private released = 0;
  private readonly held: number[] = [];
  private readonly empty: Page[] = [];
  private readonly copies: Copies = new Copies();
  private heldBytes = 0;
  /** What was copied from last, with a view of it: the ops of a batch have it in common. */
  private source: Uint8Array = new Uint8Array(0);
  private sourceView: DataView = new DataView(this.source.buffer);

  constructor(records: Records) {
    this.records = records;
    this.current = this.open(PAGE_BYTES);
  }

  /**
   * Copies key and value in, in the place of what the record had before; `hash` goes on over the
   * value on the way.
   */
  place(record: number, item: Item, hash: Hash64): void {
    const { bytes, keyStart, keyEnd, valueStart, valueEnd } = item;
    const valueBytes = valueEnd - valueStart;
    const size = sizeOf(keyEnd - keyStart, valueBytes);
    const old = this.rewritable(record, size);
    const page = old ?? this.reserve(record, size);
    const at = old === undefined ? (page.used - size) >>> 2 : this.records.offsetOf(record);
    // Keys have up to 1,024 bytes, values less than 2^24: of 34 bits two are beside the record.
    const keyBits = keyEnd - keyStart - 1;
    const { view, words } = page;
    words[at] = (record << 2) | (keyBits & 3);
    words[at + 1] = (valueBytes << 8) | (keyBits >>> 2);
    const source = bytes === this.source ? this.sourceView : this.viewOf(bytes);
    let from = keyStart | 0;
    let to = 4 * at + ITEM_HEADER_BYTES;
    for (; from + 4 <= keyEnd; from += 4, to += 4)
      view.setInt32(to, source.getInt32(from, true), true);
    while (from < keyEnd) view.setUint8(to++, source.getUint8(from++));
    hash.copy(source, valueStart, valueEnd, view, (to + 3) & ~3);
  }

  /** The record gives its item up; returns the bytes of its key and value. */
  release(record: number): number {
    const number = this.records.pageOf(record);
    const page = this.page(number);
    const at = this.records.offsetOf(record);
    const keyBytes = keyBytesAt(page.words, at);
    const valueBytes = valueBytesAt(page.words, at);
    const size = sizeOf(keyBytes, valueBytes);
    page.words[at]! &= 3;
    page.live -= size;
    this.released += unitsOf(size);
    this.records.setPlace(record, 0, 0);
    this.live -= size;
    if (page.live === 0 && number !== this.current && number !== this.cleaning) this.giveUp(number);
    return keyBytes + valueBytes;
  }

  /** Of key and value. */
  dataBytes(record: number): number {
    const { words } = this.page(this.records.pageOf(record));
    const at = this.records.offsetOf(record);
    return keyBytesAt(words, at) + valueBytesAt(words, at);
  }

  /** Bytes of a page that the record's item takes. */
  itemBytes(record: number): number {
    const { words } = this.page(this.records.pageOf(record));
    return sizeAt(words, this.records.offsetOf(record));
  }

  /** Where the record's key and value are, for as long as somebody wants to look. */
  itemOf(record: number): Item {
    this.page(this.records.pageOf(record)).isShown = true;
    return this.peek(record);
  }

  /** As `itemOf`, for who is done with it before anything changes. */
  peek(record: number): Item {
    const { bytes, words } = this.page(this.records.pageOf(record));
    const at = this.records.offsetOf(record);
    const keyStart = 4 * at + ITEM_HEADER_BYTES;
    const keyEnd = keyStart + keyBytesAt(words, at);
    const valueStart = (keyEnd + 3) & ~3;
    const valueEnd = valueStart + valueBytesAt(words, at);
    return { bytes, keyStart, keyEnd, valueStart, valueEnd };
  }

  /** Bytes that nobody changes, also after the record. */
  valueOf(record: number): Uint8Array {
    const page = this.page(this.records.pageOf(record));
    const at = this.records.offsetOf(record);
    const length = valueBytesAt(page.words, at);
    const valueStart = 4 * at + sizeOf(keyBytesAt(page.words, at), 0);
    if (length <= COPIED_BYTES_MAX) return this.copies.of(page.words, valueStart >>> 2, length);
    page.isShown = true;
    return page.bytes.subarray(valueStart, valueStart + length);
  }

  /** Copies of the records' keys, side by side. */
  keysOf(records: Int32Array): KeySpan[] {
    let size = 0;
    for (let at = 0; at < records.length; at++) {
      const { keyStart, keyEnd } = this.peek(records[at]!);
      size += keyEnd - keyStart;
    }
    const copies = allocate(size);
    const keys: KeySpan[] = [];
    for (let at = 0, to = 0; at < records.length; at++) {
      const { bytes, keyStart, keyEnd } = this.peek(records[at]!);
      keys.push({ bytes: copies, keyStart: to, keyEnd: to + keyEnd - keyStart });
      for (let from = keyStart; from < keyEnd; from++) copies[to++] = bytes[from]!;
    }
    return keys;
  }

  /** Reads where items begin and end (see prefetch.ts). */
  read(pages: Int32Array, offsets: Int32Array, count: number): number {
    let read = 0;
    for (let at = 0; at < count; at++) {
      const page = this.page(pages[at]!);
      const start = offsets[at]!;
      read ^= page.words[start]! ^ page.words[start + LINE_WORDS]!;
    }
    return read;
  }

  hasKey(record: number, bytes: Uint8Array, start: number, end: number): boolean {
    const page = this.page(this.records.pageOf(record));
    const offset = this.records.offsetOf(record);
    if (keyBytesAt(page.words, offset) !== end - start) return false;
    let at = 4 * offset + ITEM_HEADER_BYTES;
    const own = page.bytes;
    for (let from = start | 0, stop = end | 0; from < stop; from++) {
      if (bytes[from] !== own[at++]) return false;
    }
    return true;
  }

  /** Below 0: the record's key comes before this one in the order of bytes; 0: it is the same. */
  compareKey(record: number, { bytes, keyStart, keyEnd }: KeySpan): number {
    const page = this.page(this.records.pageOf(record));
    const offset = this.records.offsetOf(record);
    let at = 4 * offset + ITEM_HEADER_BYTES;
    const end = at + keyBytesAt(page.words, offset);
    let from = keyStart;
    for (; from < keyEnd && at < end; from++) {
      const difference = page.bytes[at++]! - bytes[from]!;
      if (difference !== 0) return difference;
    }
    return end - at - (keyEnd - from);
  }

  /** From now on pages that are given up stay, for the pre-images of a seal. */
  hold(): void {
    this.holders++;
  }

  unhold(): void {
    this.holders--;
    if (this.holders > 0) return;
    for (const number of this.held) this.free(number);
    this.held.length = 0;
    this.heldBytes = 0;
  }

  /**
   * Moves what lives in the sparsest pages, for about `unitsBeside` items and as many as it takes
   * to keep up with what was given up since the last call.
   */
  clean(unitsBeside: number): void {
    const unitsMax = unitsBeside + UNITS_PER_RELEASED * this.released;
    this.released = 0;
    for (let units = 0; units < unitsMax; ) {
      if (this.cleaning === 0 && this.isSparse) this.cleaning = this.sparsest();
      if (this.cleaning === 0) return;
      const page = this.page(this.cleaning);
      while (units < unitsMax && page.live > 0) units += this.moveNext(page);
      if (page.live > 0) return;
      this.giveUp(this.cleaning);
      this.cleaning = 0;
      this.cleanedTo = 0;
    }
  }

  /** Live bytes by page; for checks only. */
  liveBytes(): ReadonlyMap<number, number> {
    const live = new Map<number, number>();
    for (const [number, page] of this.pages.entries()) {
      if (page !== undefined && page.live > 0) live.set(number, page.live);
    }
    return live;
  }

  private viewOf(bytes: Uint8Array): DataView {
    this.source = bytes;
    this.sourceView = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    return this.sourceView;
  }

  private moveNext(page: Page): number {
    const from = this.cleanedTo >>> 2;
    const size = sizeAt(page.words, from);
    this.cleanedTo += size;
    const record = page.words[from]! >>> 2;
    if (record === NONE) return 1;
    page.live -= size;
    this.live -= size;
    const { used, words } = this.reserve(record, size);
    const to = (used - size) >>> 2;
    const end = from + (size >>> 2);
    if (size > LOOP_COPY_BYTES_MAX) words.set(page.words.subarray(from, end), to);
    else for (let at = from; at < end; at++) words[to + at - from] = page.words[at]!;
    return unitsOf(size);
  }

  /**
   * The record's page, when an item of this size may be written over the one it has there; else it
   * has none any more.
   */
  private rewritable(record: number, size: number): Page | undefined {
    const number = this.records.pageOf(record);
    if (number === 0) return undefined;
    const page = this.page(number);
    const oldSize = sizeAt(page.words, this.records.offsetOf(record));
    if (oldSize === size && !page.isShown && this.holders === 0) return page;
    this.release(record);
    return undefined;
  }

  /** Room for an item of the record at the end of a page, which the record then says. */
  private reserve(record: number, size: number): Page {
    const number = size > SHARED_ITEM_BYTES_MAX ? this.open(size) : this.roomFor(size);
    const page = this.page(number);
    this.records.setPlace(record, number, page.used >>> 2);
    page.used += size;
    page.live += size;
    this.live += size;
    return page;
  }

  private roomFor(size: number): number {
    const number = this.current;
    const page = this.page(number);
    if (page.used + size <= PAGE_BYTES) return number;
    this.current = this.open(PAGE_BYTES);
    if (page.live === 0) this.giveUp(number);
    return this.current;
  }

  private open(size: number): number {
    const number = this.freeNumbers.pop() ?? this.pages.length;
    // With the smallest values that have pages of their own that is at 128 GiB.
    if (number > PAGE_NUMBER_MAX) throw new StateMachineError('a group has too many large values');
    this.pages[number] = (size === PAGE_BYTES ? this.empty.pop() : undefined) ?? newPage(size);
    this.allocated += size;
    return number;
  }

  private get isSparse(): boolean {
    const usable = this.allocated - this.heldBytes - SPARE_BYTES;
    return this.live < LIVE_PART_MIN * usable;
  }

  private sparsest(): number {
    let sparsest = 0;
    let live = PAGE_BYTES;
    for (let number = 1; number < this.pages.length; number++) {
      const page = this.pages[number];
      // Those with nothing alive are held.
      if (page === undefined || page.live === 0 || page.live >= live) continue;
      if (number === this.current || page.bytes.length !== PAGE_BYTES) continue;
      sparsest = number;
      live = page.live;
    }
    return sparsest;
  }

  private giveUp(number: number): void {
    if (this.holders > 0) {
      this.held.push(number);
      this.heldBytes += this.page(number).bytes.length;
    } else {
      this.free(number);
    }
  }

  private free(number: number): void {
    const page = this.page(number);
    this.allocated -= page.bytes.length;
    this.pages[number] = undefined;
    this.freeNumbers.push(number);
    const isKept = !page.isShown && page.bytes.length === PAGE_BYTES;
    if (!isKept || this.empty.length === EMPTY_PAGES_MAX) return;
    page.used = 0;
    this.empty.push(page);
  }

  private page(number: number): Page {
    const page = this.pages[number];
    if (page === undefined) throw new StateMachineError('a record has no item');
    return page;
  }
}

function newPage(size: number): Page {
  const bytes = new Uint8Array(size);
  const words = new Int32Array(bytes.buffer, bytes.byteOffset, size >> 2);
  return { bytes, words, view: new DataView(bytes.buffer), used: 0, live: 0, isShown: false };
}

const unitsOf = (size: number): number => 1 + ((size / BYTES_PER_UNIT) | 0);

const sizeOf = (keyBytes: number, valueBytes: number): number =>
  ITEM_HEADER_BYTES + ((keyBytes + 3) & ~3) + ((valueBytes + 3) & ~3);

const sizeAt = (words: Int32Array, at: number): number =>
  sizeOf(keyBytesAt(words, at), valueBytesAt(words, at));

const keyBytesAt = (words: Int32Array, at: number): number =>
  (((words[at + 1]! & 0xff) << 2) | (words[at]! & 3)) + 1;

const valueBytesAt = (words: Int32Array, at: number): number => words[at + 1]! >>> 8;
