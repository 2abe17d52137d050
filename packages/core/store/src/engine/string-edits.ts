/**
 * Patches large strings in place. The usual hash of a value must be computed from its start, so
 * these strings have another: a sum with one term per word, of which a patch replaces a few.
 *
 * Digests are replicated state, so a shard switches to the sum with its first round of commands in
 * the format `stringEdits`. A string that was written earlier keeps the usual hash until it is next
 * rewritten, which its revision shows. Whether a replica patches in place or rewrites is its own
 * choice, since both give the same state.
 */
import { type DecodedEffect, EDITABLE_BYTES_MIN } from '@cashe/codec';
import { BLOCK_BYTES, type Hash64 } from '../digest/hash.js';
import type { Item, Pages } from './pages.js';
import { Counter, type Records, Word } from './records.js';

export class StringEdits {
  /** Large strings with at least this revision have the sum. 0 until the shard has switched. */
  firstRevision = 0;
  private readonly records: Records;
  private readonly pages: Pages;

  constructor(records: Records, pages: Pages) {
    this.records = records;
    this.pages = pages;
  }

  isSummed(valueBytes: number, revision: number): boolean {
    const { firstRevision } = this;
    return valueBytes >= EDITABLE_BYTES_MIN && firstRevision > 0 && revision >= firstRevision;
  }

  /** Returns the string's length after the patch, or 0 if `apply` cannot be used for it. */
  lengthAfter(record: number, patch: DecodedEffect): number {
    const { valueStart, valueEnd } = this.pages.peek(record);
    const revision = this.records.counter(record, Counter.revision);
    if (!this.isSummed(valueEnd - valueStart, revision)) return 0;
    const length = Math.max(valueEnd - valueStart, endOf(patch));
    return this.pages.canGrow(record, length) ? length : 0;
  }

  /** Patches the record's value, and leaves its new content hash in `hash`. */
  apply(record: number, patch: DecodedEffect, hash: Hash64): void {
    const { pages, records } = this;
    hash.startFrom(records.word(record, Word.contentHigh), records.word(record, Word.contentLow));
    const old = pages.peek(record);
    addTerms(hash, old, patch.first, endOf(patch), -1);
    if (endOf(patch) > old.valueEnd - old.valueStart) pages.grow(record, endOf(patch));
    const item = pages.peek(record);
    const bytes = patch.bytes.subarray(patch.valueStart, patch.valueEnd);
    item.bytes.set(bytes, item.valueStart + patch.first);
    addTerms(hash, item, patch.first, endOf(patch), 1);
  }
}

/** The offset in the string at which the patch ends. */
export function endOf({ first, valueStart, valueEnd }: DecodedEffect): number {
  return first + valueEnd - valueStart;
}

/** Adds the sum of the item's value to `hash`. */
export function addSum(hash: Hash64, item: Item): void {
  const { bytes, valueStart, valueEnd } = item;
  const value = new DataView(bytes.buffer, bytes.byteOffset + valueStart, valueEnd - valueStart);
  let at = 0;
  for (; at + BLOCK_BYTES <= value.byteLength; at += BLOCK_BYTES) addBlock(hash, value, at);
  addTerms(hash, item, at, value.byteLength, 1);
}

/** Adds a block's terms, with their last multiplication factored out. */
function addBlock(hash: Hash64, value: DataView, start: number): void {
  let highFactor = imul((start >>> 1) + 1, HIGH_INNER);
  let lowFactor = imul((start >>> 1) + 1, LOW_INNER);
  let high = 0;
  let low = 0;
  for (let at = start | 0, end = at + BLOCK_BYTES; at < end; at += 4) {
    const word = value.getInt32(at, true);
    high = (high + mixHigh(word, highFactor)) | 0;
    low = (low + mixLow(word, lowFactor)) | 0;
    highFactor = (highFactor + (HIGH_INNER << 1)) | 0;
    lowFactor = (lowFactor + (LOW_INNER << 1)) | 0;
  }
  hash.startFrom((hash.high + imul(high, HIGH_OUTER)) | 0, (hash.low + imul(low, LOW_OUTER)) | 0);
}

/**
 * Adds or subtracts the terms of the value's length and of the words that overlap a range. A word
 * of zeros has the term 0, so the gap before a patch beyond the end needs no hashing.
 */
function addTerms(hash: Hash64, item: Item, start: number, end: number, sign: 1 | -1): void {
  const { bytes, valueStart, valueEnd } = item;
  let high = termHigh(valueEnd - valueStart, -1);
  let low = termLow(valueEnd - valueStart, -1);
  const stop = Math.min(valueStart + end, valueEnd);
  for (let number = start >>> 2, at = valueStart + 4 * number; at < stop; number++, at += 4) {
    let word = 0;
    if (at + 4 <= valueEnd) {
      word = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    } else for (let last = valueEnd - 1; last >= at; last--) word = (word << 8) | bytes[last]!;
    high = (high + termHigh(word, number)) | 0;
    low = (low + termLow(word, number)) | 0;
  }
  hash.startFrom((hash.high + sign * high) | 0, (hash.low + sign * low) | 0);
}

const { imul } = Math;
const HIGH_INNER = 0x85ebca6b | 0;
const HIGH_OUTER = 0xc2b2ae35 | 0;
const LOW_INNER = 0xcc9e2d51 | 0;
const LOW_OUTER = 0x1b873593;

/** Each step is a bijection for a given `number`, so changing one word always changes the sum. */
const termHigh = (word: number, number: number): number =>
  imul(mixHigh(word, imul(2 * number + 1, HIGH_INNER)), HIGH_OUTER);

const termLow = (word: number, number: number): number =>
  imul(mixLow(word, imul(2 * number + 1, LOW_INNER)), LOW_OUTER);

const mixHigh = (word: number, factor: number): number => {
  const mixed = imul(word ^ (word >>> 16), factor);
  return mixed ^ (mixed >>> 13);
};

const mixLow = (word: number, factor: number): number => {
  const mixed = imul(word ^ (word >>> 15), factor);
  return mixed ^ (mixed >>> 17);
};
