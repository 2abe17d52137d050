/**
 * Invalidation tags. A record counts as deleted if one of its tags was invalidated after it was
 * written, so invalidating takes O(1); memory is reclaimed incrementally (`nextInvalid`). Each tag
 * lists its records in LRU order, which snapshots preserve, so every replica reclaims the same
 * records. Deleted records are never used again and therefore stay at the front.
 *
 * Each (record, tag) pair is a link of five words. Records without tags cost nothing.
 */
import {
  chargeOfTags,
  TAG_LINK_BYTES,
  TAG_OVERHEAD_BYTES,
  TAGS_FORMAT,
  utf8Bytes,
} from '@cashe/codec';
import { DigestSum } from '../digest/digest-sum.js';
import { Hash64 } from '../digest/hash.js';
import type { Capacity } from './capacity.js';
import { ChunkedInts } from './chunked-ints.js';
import { Counter, NONE, type Records } from './records.js';

const LINK_WORDS = 5;
const RECORD = 0;
const TAG = 1;
/** The link for the same record's next tag. */
const SIBLING = 2;
const PREV = 3;
const NEXT = 4;

/**
 * Bytes counted against the cache limit per (record, tag) pair: the five words of its link, plus
 * the record's pointer to the link.
 */
export const LINK_BYTES: number = TAG_LINK_BYTES;

/** An invalidation in a snapshot: records with this tag and a lower revision are deleted. */
export interface InvalidTag {
  readonly name: string;
  readonly invalidBefore: number;
}

interface Tag {
  readonly number: number;
  readonly name: string;
  readonly high: number;
  readonly low: number;
  first: number;
  last: number;
  /** Records with this tag and a lower revision are deleted; 0 if there are none. */
  invalidBefore: number;
}

export class Tags {
  /** Digest of the invalidations whose records may not all have been reclaimed yet. */
  readonly sum: DigestSum = new DigestSum();
  private readonly records: Records;
  private readonly capacity: Capacity;
  private readonly tags: Map<string, Tag> = new Map();
  private readonly byNumber: (Tag | undefined)[] = [];
  private readonly freeNumbers: number[] = [];
  private readonly links: ChunkedInts = new ChunkedInts();
  /** Head of the free list of links. */
  private released: number = NONE;
  /** Invalidated tags, in the order in which their records are reclaimed (insertion order). */
  private readonly invalid: Set<Tag> = new Set();
  /**
   * The tags of the record copies kept for a snapshot. These copies are not in the per-tag lists.
   */
  private readonly preImages: Map<number, readonly string[]> = new Map();
  private readonly hash: Hash64 = new Hash64();

  constructor(records: Records, capacity: Capacity) {
    this.records = records;
    this.capacity = capacity;
    // Reserve link 0 as the null link.
    for (let word = 0; word < LINK_WORDS; word++) this.links.set(word, NONE);
  }

  /** The oldest snapshot format that can hold the current tags. */
  get format(): number {
    return this.tags.size > 0 ? TAGS_FORMAT : 1;
  }

  get areInvalid(): boolean {
    return this.invalid.size > 0;
  }

  /** Whether one of the record's tags was invalidated after the record was written. */
  isInvalid(record: number): boolean {
    if (this.invalid.size === 0) return false;
    const revision = this.records.counter(record, Counter.revision);
    for (let link = this.records.tagOf(record); link !== NONE; link = this.get(link, SIBLING)) {
      if (this.tagOf(link).invalidBefore > revision) return true;
    }
    return false;
  }

  /** Returns the revision below which a record with these tags counts as deleted. */
  invalidBefore(names: readonly string[]): number {
    if (this.invalid.size === 0) return 0;
    return names.reduce((most, name) => Math.max(most, this.tags.get(name)?.invalidBefore ?? 0), 0);
  }

  /** Logically deletes every record that has the tag and was written before `revision`. */
  invalidate(name: string, revision: number): void {
    const tag = this.tags.get(name);
    if (tag !== undefined) this.setInvalid(tag, revision);
  }

  /** Returns the next invalidated record to reclaim, or NONE. */
  nextInvalid(): number {
    for (const tag of this.invalid) {
      const record = tag.first === NONE ? NONE : this.get(tag.first, RECORD);
      const revision = record === NONE ? 0 : this.records.counter(record, Counter.revision);
      if (record !== NONE && revision < tag.invalidBefore) return record;
      this.setInvalid(tag, 0);
      this.dropUnused(tag);
    }
    return NONE;
  }

  /**
   * Sets the tags of the record that was just written. `names` must be distinct; undefined keeps
   * the current tags.
   */
  replace(record: number, names: readonly string[] | undefined): void {
    if (names === undefined) {
      this.moved(record);
      return;
    }
    if (this.records.tagOf(record) !== NONE) this.release(record);
    // `add` prepends, so iterate backwards to preserve the order.
    for (let at = names.length - 1; at >= 0; at--) this.add(record, names[at]!);
  }

  /** Moves a record that was just used to the end of each of its tags' lists. */
  moved(record: number): void {
    for (let link = this.records.tagOf(record); link !== NONE; link = this.get(link, SIBLING)) {
      const tag = this.tagOf(link);
      this.unlink(tag, link);
      this.append(tag, link);
    }
  }

  /** Removes all of the record's tags. */
  release(record: number): void {
    let link = this.records.tagOf(record);
    this.records.setTag(record, NONE);
    while (link !== NONE) {
      const beside = this.get(link, SIBLING);
      const tag = this.tagOf(link);
      this.unlink(tag, link);
      this.capacity.tagBytes -= LINK_BYTES;
      if (tag.first === NONE) this.capacity.tagBytes -= tagBytes(tag.name);
      this.set(link, SIBLING, this.released);
      this.released = link;
      this.dropUnused(tag);
      link = beside;
    }
  }

  /** Returns the record's tags in the order in which they were specified. */
  namesOf(record: number): readonly string[] {
    const kept = this.preImages.get(record);
    if (kept !== undefined) return kept;
    const names: string[] = [];
    for (let link = this.records.tagOf(record); link !== NONE; link = this.get(link, SIBLING)) {
      names.push(this.tagOf(link).name);
    }
    return names;
  }

  /**
   * Saves the record's current tags for `preImage`, the copy of the record that a snapshot will
   * write.
   */
  leave(record: number, preImage: number): void {
    if (this.records.tagOf(record) !== NONE) this.preImages.set(preImage, this.namesOf(record));
  }

  forget(preImage: number): void {
    if (this.preImages.size > 0) this.preImages.delete(preImage);
  }

  /**
   * Returns the bytes that these tags count against the cache limit if no other record has them.
   */
  bytesOf(names: readonly string[]): number {
    return chargeOfTags(names);
  }

  /** Like `bytesOf`, for a record's current tags. */
  bytesOfRecord(record: number): number {
    return this.records.tagOf(record) === NONE ? 0 : this.bytesOf(this.namesOf(record));
  }

  hashInto(record: number, hash: Hash64): void {
    for (let link = this.records.tagOf(record); link !== NONE; link = this.get(link, SIBLING)) {
      const { high, low } = this.tagOf(link);
      hash.word(high);
      hash.word(low);
    }
  }

  /** Returns a copy of the pending invalidations, for a snapshot. */
  invalidTags(): readonly InvalidTag[] {
    return Array.from(this.invalid, ({ invalidBefore, name }) => ({ name, invalidBefore }));
  }

  /** Restores an invalidation from a snapshot. Called before the records are restored. */
  restore({ name, invalidBefore }: InvalidTag): void {
    this.setInvalid(this.tags.get(name) ?? this.create(name), invalidBefore);
  }

  /** Yields each tag's records in order; for invariant checks only. */
  *lists(): IterableIterator<readonly [name: string, records: readonly number[]]> {
    for (const tag of this.tags.values()) {
      const records: number[] = [];
      for (let link = tag.first; link !== NONE; link = this.get(link, NEXT)) {
        records.push(this.get(link, RECORD));
      }
      yield [tag.name, records];
    }
  }

  private setInvalid(tag: Tag, revision: number): void {
    if (tag.invalidBefore > 0) this.sum.subtract(this.digestOf(tag));
    this.invalid.delete(tag);
    tag.invalidBefore = revision;
    if (revision === 0) return;
    this.invalid.add(tag);
    this.sum.add(this.digestOf(tag));
  }

  private digestOf(tag: Tag): Hash64 {
    const { hash } = this;
    hash.startFrom(tag.high, tag.low);
    hash.integer(tag.invalidBefore);
    hash.finish();
    return hash;
  }

  private add(record: number, name: string): void {
    const tag = this.tags.get(name) ?? this.create(name);
    let link = this.released;
    if (link !== NONE) {
      this.released = this.get(link, SIBLING);
    } else {
      link = this.links.length / LINK_WORDS;
      for (let word = 0; word < LINK_WORDS; word++) this.links.set(this.links.length, NONE);
    }
    this.set(link, RECORD, record);
    this.set(link, TAG, tag.number);
    this.set(link, SIBLING, this.records.tagOf(record));
    this.records.setTag(record, link);
    this.capacity.tagBytes += LINK_BYTES;
    if (tag.first === NONE) this.capacity.tagBytes += tagBytes(name);
    this.append(tag, link);
  }

  private create(name: string): Tag {
    const { hash } = this;
    hash.start(3);
    hash.text(name);
    hash.finish();
    const number = this.freeNumbers.pop() ?? this.byNumber.length;
    const { high, low } = hash;
    const tag = { number, name, high, low, first: NONE, last: NONE, invalidBefore: 0 };
    this.tags.set(name, tag);
    this.byNumber[number] = tag;
    return tag;
  }

  private dropUnused(tag: Tag): void {
    if (tag.first !== NONE || tag.invalidBefore > 0) return;
    this.tags.delete(tag.name);
    this.byNumber[tag.number] = undefined;
    this.freeNumbers.push(tag.number);
  }

  private append(tag: Tag, link: number): void {
    this.set(link, PREV, tag.last);
    this.set(link, NEXT, NONE);
    if (tag.last === NONE) tag.first = link;
    else this.set(tag.last, NEXT, link);
    tag.last = link;
  }

  private unlink(tag: Tag, link: number): void {
    const prev = this.get(link, PREV);
    const next = this.get(link, NEXT);
    if (prev === NONE) tag.first = next;
    else this.set(prev, NEXT, next);
    if (next === NONE) tag.last = prev;
    else this.set(next, PREV, prev);
  }

  private tagOf(link: number): Tag {
    return this.byNumber[this.get(link, TAG)]!;
  }

  private get(link: number, word: number): number {
    return this.links.get(link * LINK_WORDS + word);
  }

  private set(link: number, word: number, value: number): void {
    this.links.set(link * LINK_WORDS + word, value);
  }
}

function tagBytes(name: string): number {
  return TAG_OVERHEAD_BYTES + utf8Bytes(name);
}
