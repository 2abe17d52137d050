/**
 * Invalidation tags. A record counts as deleted if one of its tags was invalidated after it was
 * written, so invalidating takes O(1); memory is reclaimed incrementally (`nextInvalid`). Each tag
 * lists its records in LRU order, which snapshots preserve, so every replica reclaims the same
 * records. Deleted records are never used again and therefore stay at the front.
 *
 * Each (record, tag) pair is a link of five words. Records without tags cost nothing.
 *
 * Tags are stored like keys, in records, pages and a hash index of their own.
 */
import {
  chargeOfTags,
  isClearedFunction,
  TAG_LINK_BYTES,
  TAG_OVERHEAD_BYTES,
  weightOfTags,
} from '@cashe/codec';
import { DigestSum } from '../digest/digest-sum.js';
import { Hash64 } from '../digest/hash.js';
import type { Capacity } from './capacity.js';
import { RecordMap, renumberIn } from './record-map.js';
import { Counter, NONE, type Records, Word } from './records.js';
import { TagField, TagTable } from './tag-table.js';

const LINK_WORDS = 5;
const RECORD = 0;
const TAG = 1;
/** The link for the same record's next tag. */
const SIBLING = 2;
const PREV = 3;
const NEXT = 4;
const CHUNK_BITS = 12;
const CHUNK_MASK: number = (1 << CHUNK_BITS) - 1;

/** Once the last tag is gone, a table that has held this many is dropped. */
const DROPPED_TAGS_MIN = 65_536;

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

export class Tags {
  /** Digest of the invalidations whose records may not all have been reclaimed yet. */
  readonly sum: DigestSum = new DigestSum();
  /** Grows whenever a record loses many tags, by the further keys that it counts as. */
  releasedWeight = 0;
  private readonly records: Records;
  private readonly capacity: Capacity;
  private readonly seed: number;
  /** Created for the first tag. */
  private tags: TagTable | undefined = undefined;
  private readonly links: Int32Array[] = [];
  /** The links below this number are all in use, except for 0, the null link. */
  private fresh = 1;
  /** The ends of the list of invalidated tags, in the order of reclaiming their records. */
  private firstInvalid: number = NONE;
  private lastInvalid: number = NONE;
  /**
   * The tags of the record copies kept for a snapshot. These copies are not in the per-tag lists.
   */
  private readonly preImages: RecordMap<readonly string[]> = new RecordMap();
  private readonly hash: Hash64 = new Hash64();

  constructor(records: Records, capacity: Capacity, seed: number) {
    this.records = records;
    this.capacity = capacity;
    this.seed = seed;
  }

  get areInvalid(): boolean {
    return this.firstInvalid !== NONE;
  }

  /** Whether one of the record's tags was invalidated after the record was written. */
  isInvalid(record: number): boolean {
    if (!this.areInvalid) return false;
    const revision = this.records.counter(record, Counter.revision);
    for (let link = this.records.tagOf(record); link !== NONE; link = this.get(link, SIBLING)) {
      if (this.field(this.tagOf(link), TagField.invalidBefore) > revision) return true;
    }
    return false;
  }

  /** Returns the revision below which a record with these tags counts as deleted. */
  invalidBefore(names: readonly string[]): number {
    if (!this.areInvalid) return 0;
    return names.reduce((most, name) => Math.max(most, this.table.invalidBefore(name)), 0);
  }

  /**
   * Logically deletes every record that has the tag and was written before `revision`. Returns
   * false if the tag is not in use.
   */
  invalidate(name: string, revision: number): boolean {
    const tag = this.tags?.find(name) ?? NONE;
    if (tag !== NONE) this.setInvalid(tag, revision);
    return tag !== NONE;
  }

  /** Returns the next invalidated record to reclaim, or NONE. */
  nextInvalid(): number {
    while (this.areInvalid) {
      const tag = this.firstInvalid;
      const first = this.field(tag, TagField.first);
      const record = first === NONE ? NONE : this.get(first, RECORD);
      const revision = record === NONE ? 0 : this.records.counter(record, Counter.revision);
      if (record !== NONE && revision < this.field(tag, TagField.invalidBefore)) return record;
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
    let count = 0;
    for (let link = this.records.tagOf(record); link !== NONE; link = this.records.tagOf(record)) {
      this.records.setTag(record, this.get(link, SIBLING));
      const tag = this.tagOf(link);
      this.unlink(tag, link);
      this.capacity.tagBytes -= LINK_BYTES;
      if (this.isUnused(tag)) this.capacity.tagBytes -= this.bytesOfTag(tag);
      this.freeLink(link);
      this.dropUnused(tag);
      count++;
    }
    if (count > 0) this.releasedWeight += weightOfTags(count) - 1;
  }

  renumber(from: number, to: number): void {
    renumberIn(this.preImages, from, to);
    const first = this.records.tagOf(from);
    this.records.setTag(from, NONE);
    this.records.setTag(to, first);
    for (let link = first; link !== NONE; link = this.get(link, SIBLING))
      this.set(link, RECORD, to);
  }

  /** Returns the record's tags in the order in which they were specified. */
  namesOf(record: number): readonly string[] {
    const kept = this.preImages.get(record);
    if (kept !== undefined) return kept;
    const names: string[] = [];
    for (let link = this.records.tagOf(record); link !== NONE; link = this.get(link, SIBLING)) {
      names.push(this.table.nameOf(this.tagOf(link)));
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
    let bytes = 0;
    for (let link = this.records.tagOf(record); link !== NONE; link = this.get(link, SIBLING)) {
      bytes += LINK_BYTES + this.bytesOfTag(this.tagOf(link));
    }
    return bytes;
  }

  hashInto(record: number, hash: Hash64): void {
    for (let link = this.records.tagOf(record); link !== NONE; link = this.get(link, SIBLING)) {
      hash.word(this.table.fields.word(this.tagOf(link), Word.contentHigh));
      hash.word(this.table.fields.word(this.tagOf(link), Word.contentLow));
    }
  }

  /** Yields the pending invalidations, for a snapshot. Nothing may change meanwhile. */
  *invalidTags(): IterableIterator<InvalidTag> {
    for (let tag = this.firstInvalid; tag !== NONE; tag = this.table.fields.word(tag, Word.next)) {
      const invalidBefore = this.field(tag, TagField.invalidBefore);
      yield { name: this.table.nameOf(tag), invalidBefore };
    }
  }

  /** Restores an invalidation from a snapshot. Called before the records are restored. */
  restore({ name, invalidBefore }: InvalidTag): void {
    this.setInvalid(this.table.findOrAdd(name), invalidBefore);
  }

  /** Yields each tag's records in order; for invariant checks only. */
  *lists(): IterableIterator<readonly [name: string, records: readonly number[]]> {
    for (let tag = 1; this.tags !== undefined && tag < this.tags.fields.end; tag++) {
      if (!this.tags.fields.isLive(tag)) continue;
      const records: number[] = [];
      for (let link = this.field(tag, TagField.first); link !== NONE; link = this.get(link, NEXT)) {
        records.push(this.get(link, RECORD));
      }
      yield [this.tags.nameOf(tag), records];
    }
  }

  /** The tags of the cached functions whose keys have the prefix. */
  functionsWith(prefix: string): string[] {
    const names = Array.from(this.tags?.functions ?? [], (tag) => this.table.nameOf(tag));
    return names.filter((name) => isClearedFunction(name, prefix)).sort();
  }

  private get table(): TagTable {
    this.tags ??= new TagTable(this.seed);
    return this.tags;
  }

  /** Moves the tag to the end of the invalidated ones, or out of them if `revision` is 0. */
  private setInvalid(tag: number, revision: number): void {
    const { fields } = this.table;
    if (this.field(tag, TagField.invalidBefore) > 0) {
      this.sum.subtract(this.digestOf(tag));
      const prev = fields.word(tag, Word.prev);
      const next = fields.word(tag, Word.next);
      fields.join(prev, next);
      if (prev === NONE) this.firstInvalid = next;
      if (next === NONE) this.lastInvalid = prev;
    }
    fields.setCounter(tag, TagField.invalidBefore, revision);
    if (revision === 0) return;
    fields.join(this.lastInvalid, tag);
    fields.join(tag, NONE);
    this.lastInvalid = tag;
    if (this.firstInvalid === NONE) this.firstInvalid = tag;
    this.sum.add(this.digestOf(tag));
  }

  private digestOf(tag: number): Hash64 {
    const { hash } = this;
    const { fields } = this.table;
    hash.startFrom(fields.word(tag, Word.contentHigh), fields.word(tag, Word.contentLow));
    hash.integer(this.field(tag, TagField.invalidBefore));
    hash.finish();
    return hash;
  }

  private add(record: number, name: string): void {
    const tag = this.table.findOrAdd(name);
    const link = this.allocateLink();
    this.set(link, RECORD, record);
    this.set(link, TAG, tag);
    this.set(link, SIBLING, this.records.tagOf(record));
    this.records.setTag(record, link);
    this.capacity.tagBytes += LINK_BYTES;
    if (this.isUnused(tag)) this.capacity.tagBytes += this.bytesOfTag(tag);
    this.append(tag, link);
  }

  /** Link numbers use all 32 bits, so those from 2^31 on are negative. */
  private allocateLink(): number {
    if (this.fresh >>> CHUNK_BITS === this.links.length) {
      this.links.push(new Int32Array(LINK_WORDS << CHUNK_BITS));
    }
    return this.fresh++ | 0;
  }

  /** Fills the gap with the last link, so that the table shrinks. */
  private freeLink(link: number): void {
    const last = --this.fresh | 0;
    if (last >>> CHUNK_BITS < this.links.length - 2) this.links.pop();
    if (last === (link | 0)) return;
    for (let word = 0; word < LINK_WORDS; word++) this.set(link, word, this.get(last, word));
    this.join(this.tagOf(link), this.get(link, PREV), link);
    this.join(this.tagOf(link), link, this.get(link, NEXT));
    let before = this.records.tagOf(this.get(link, RECORD));
    if (before === last) this.records.setTag(this.get(link, RECORD), link);
    else {
      while (this.get(before, SIBLING) !== last) before = this.get(before, SIBLING);
      this.set(before, SIBLING, link);
    }
  }

  private dropUnused(tag: number): void {
    if (!this.isUnused(tag) || this.field(tag, TagField.invalidBefore) > 0) return;
    this.table.delete(tag);
    if (this.table.size === 0 && this.table.fields.end > DROPPED_TAGS_MIN) this.tags = undefined;
  }

  private append(tag: number, link: number): void {
    this.join(tag, this.field(tag, TagField.last), link);
    this.join(tag, link, NONE);
  }

  private unlink(tag: number, link: number): void {
    this.join(tag, this.get(link, PREV), this.get(link, NEXT));
  }

  private join(tag: number, prev: number, next: number): void {
    if (prev === NONE) this.setEnd(tag, TagField.first, next);
    else this.set(prev, NEXT, next);
    if (next === NONE) this.setEnd(tag, TagField.last, prev);
    else this.set(next, PREV, prev);
  }

  private isUnused(tag: number): boolean {
    return this.field(tag, TagField.first) === NONE;
  }

  private bytesOfTag(tag: number): number {
    return TAG_OVERHEAD_BYTES + this.table.nameBytesOf(tag);
  }

  private field(tag: number, field: Counter): number {
    return this.table.fields.counter(tag, field);
  }

  private setEnd(tag: number, end: Counter, link: number): void {
    this.table.fields.setCounter(tag, end, link >>> 0);
  }

  private tagOf(link: number): number {
    return this.get(link, TAG);
  }

  private get(link: number, word: number): number {
    return this.links[link >>> CHUNK_BITS]![(link & CHUNK_MASK) * LINK_WORDS + word]!;
  }

  private set(link: number, word: number, value: number): void {
    this.links[link >>> CHUNK_BITS]![(link & CHUNK_MASK) * LINK_WORDS + word] = value;
  }
}
