/**
 * A B+ tree of record numbers, sorted by key bytes. Tree nodes are called rows. Leaves hold records
 * and are linked left to right; an inner row holds each child's first record and row number. The
 * tree stores no keys and compares those in the pages, so a record must be removed before its item
 * is released. Every row except the root is at least half full, which bounds the memory per key.
 */
import type { KeySpan } from '@cashe/codec';
import type { Pages } from '../engine/pages.js';
import { NONE } from '../engine/records.js';
import { NO_ROW, placesOf, Rows } from './rows.js';

/**
 * Words per element of a tree node. A leaf stores a record number; an inner node stores the child's
 * first record and the child's row number.
 */
const LEAF_WIDTH = 1;
const UPPER_WIDTH = 2;
const LEAF_RECORDS_MIN: number = placesOf(LEAF_WIDTH) >> 1;

const CHUNK_BITS = 14;
const CHUNK_RECORDS: number = 1 << CHUNK_BITS;
const CHUNK_MASK: number = CHUNK_RECORDS - 1;

/** A position in the tree, valid until the next modification. */
export interface Place {
  leaf: number;
  at: number;
}

export class KeyTree {
  size = 0;
  private readonly pages: Pages;
  private readonly rows: Rows = new Rows();
  private readonly leaves: LeafNumbers = new LeafNumbers();
  private top: number = this.rows.allocate();
  /** Levels above the leaves. */
  private height = 0;

  constructor(pages: Pages) {
    this.pages = pages;
  }

  has(record: number): boolean {
    return this.leaves.get(record) !== NO_ROW;
  }

  /** The tree must not already contain the record or its key. */
  insert(record: number): void {
    const right = this.insertInto(this.top, this.height, record, this.pages.peek(record));
    this.size++;
    if (right === NO_ROW) return;
    const left = this.top;
    this.top = this.rows.allocate();
    this.height++;
    this.put(this.top, 0, left);
    this.put(this.top, 1, right);
  }

  /** The record must be in the tree, and its key must still be readable. */
  remove(record: number): void {
    const { rows } = this;
    const leaf = this.leaves.get(record);
    this.leaves.set(record, NO_ROW);
    this.size--;
    const at = rows.find(leaf, record);
    // Fast path: usually only the leaf changes, and no key needs to be compared.
    if (at > 0 && rows.count(leaf) > LEAF_RECORDS_MIN) {
      rows.close(leaf, at, LEAF_WIDTH);
      return;
    }
    this.removeFrom(this.top, this.height, record, this.pages.peek(record));
    if (this.height === 0 || rows.count(this.top) > 1) return;
    const { top } = this;
    this.top = rows.word(top, 1);
    this.height--;
    rows.release(top);
  }

  /** Replaces a record with another that has the same key. */
  replace(record: number, copy: number): void {
    const leaf = this.leaves.get(record);
    const at = this.rows.find(leaf, record);
    if (at === 0) {
      // Upper rows refer to a leaf's first record.
      this.remove(record);
      this.insert(copy);
      return;
    }
    this.rows.setWord(leaf, at, copy);
    this.leaves.set(record, NO_ROW);
    this.leaves.set(copy, leaf);
  }

  first(): Place {
    let row = this.top;
    for (let level = this.height; level > 0; level--) row = this.rows.word(row, 1);
    return { leaf: row, at: 0 };
  }

  /** Returns the position of the first record whose key is not less than `key`. */
  placeOf(key: KeySpan): Place {
    const { rows } = this;
    let row = this.top;
    for (let level = this.height; level > 0; level--) {
      row = rows.word(row, this.placeBeneath(row, key) * UPPER_WIDTH + 1);
    }
    return { leaf: row, at: this.countBefore(row, LEAF_WIDTH, key) };
  }

  /** Returns the record at `place`, advancing to the next leaf if needed, or NONE at the end. */
  recordAt(place: Place): number {
    const { rows } = this;
    if (place.at >= rows.count(place.leaf)) {
      const next = rows.link(place.leaf);
      if (next === NO_ROW) return NONE;
      place.leaf = next;
      place.at = 0;
    }
    return rows.word(place.leaf, place.at);
  }

  /** Verifies the tree's structure; for invariant checks only. */
  isWhole(): boolean {
    return this.isRowValid(this.top, this.height);
  }

  /**
   * Inserts into the subtree at node `row`. Returns the node's new right sibling if it split, or
   * NO_ROW.
   */
  private insertInto(row: number, level: number, record: number, key: KeySpan): number {
    const { rows } = this;
    if (level === 0) return this.insertIntoLeaf(row, record, key);
    const at = this.placeBeneath(row, key);
    const beneath = rows.word(row, at * UPPER_WIDTH + 1);
    const added = this.insertInto(beneath, level - 1, record, key);
    rows.setWord(row, at * UPPER_WIDTH, rows.word(beneath, 0));
    if (added === NO_ROW) return NO_ROW;
    const right = this.splitIfFull(row, UPPER_WIDTH);
    const count = rows.count(row);
    if (right !== NO_ROW && at + 1 > count) this.put(right, at + 1 - count, added);
    else this.put(row, at + 1, added);
    return right;
  }

  private insertIntoLeaf(leaf: number, record: number, key: KeySpan): number {
    const { rows } = this;
    const at = this.countBefore(leaf, LEAF_WIDTH, key);
    const right = this.splitIfFull(leaf, LEAF_WIDTH);
    const count = rows.count(leaf);
    const isRight = right !== NO_ROW && at > count;
    const target = isRight ? right : leaf;
    const place = isRight ? at - count : at;
    rows.open(target, place, LEAF_WIDTH);
    rows.setWord(target, place, record);
    this.leaves.set(record, target);
    return right;
  }

  private removeFrom(row: number, level: number, record: number, key: KeySpan): void {
    const { rows } = this;
    if (level === 0) {
      rows.close(row, rows.find(row, record), LEAF_WIDTH);
      return;
    }
    const before = this.countBefore(row, UPPER_WIDTH, key);
    const isFirst = before < rows.count(row) && rows.word(row, before * UPPER_WIDTH) === record;
    const at = isFirst ? before : before - 1;
    const beneath = rows.word(row, at * UPPER_WIDTH + 1);
    this.removeFrom(beneath, level - 1, record, key);
    const width = level === 1 ? LEAF_WIDTH : UPPER_WIDTH;
    if (rows.count(beneath) < placesOf(width) >> 1) this.fill(row, at, width);
    else rows.setWord(row, at * UPPER_WIDTH, rows.word(beneath, 0));
  }

  /**
   * Rebalances an underfull child by merging it with a sibling or redistributing their elements.
   */
  private fill(row: number, at: number, width: number): void {
    const { rows } = this;
    const leftAt = Math.max(0, at - 1);
    const left = rows.word(row, leftAt * UPPER_WIDTH + 1);
    const right = rows.word(row, leftAt * UPPER_WIDTH + 3);
    const [leftCount, rightCount] = [rows.count(left), rows.count(right)];
    if (leftCount + rightCount <= placesOf(width)) {
      this.moveLeft(right, left, rightCount, width);
      rows.setLink(left, rows.link(right));
      rows.release(right);
      rows.close(row, leftAt + 1, UPPER_WIDTH);
    } else {
      const surplus = (leftCount - rightCount) >> 1;
      if (surplus > 0) this.moveRight(left, right, surplus, width);
      else this.moveLeft(right, left, -surplus, width);
      rows.setWord(row, leftAt * UPPER_WIDTH + 2, rows.word(right, 0));
    }
    rows.setWord(row, leftAt * UPPER_WIDTH, rows.word(left, 0));
  }

  private splitIfFull(row: number, width: number): number {
    const { rows } = this;
    const count = rows.count(row);
    if (count < placesOf(width)) return NO_ROW;
    const right = rows.allocate();
    this.moveRight(row, right, count >> 1, width);
    rows.setLink(right, rows.link(row));
    rows.setLink(row, right);
    return right;
  }

  private moveRight(from: number, to: number, places: number, width: number): void {
    this.rows.moveRight(from, to, places, width);
    if (width === LEAF_WIDTH) this.nameLeaf(to, 0, places);
  }

  private moveLeft(from: number, to: number, places: number, width: number): void {
    const before = this.rows.count(to);
    this.rows.moveLeft(from, to, places, width);
    if (width === LEAF_WIDTH) this.nameLeaf(to, before, before + places);
  }

  private nameLeaf(leaf: number, from: number, to: number): void {
    for (let at = from; at < to; at++) this.leaves.set(this.rows.word(leaf, at), leaf);
  }

  private put(row: number, at: number, beneath: number): void {
    const { rows } = this;
    rows.open(row, at, UPPER_WIDTH);
    rows.setWord(row, at * UPPER_WIDTH, rows.word(beneath, 0));
    rows.setWord(row, at * UPPER_WIDTH + 1, beneath);
  }

  /** Returns the index of the child to descend into when searching for `key`. */
  private placeBeneath(row: number, key: KeySpan): number {
    return Math.max(0, this.countBefore(row, UPPER_WIDTH, key) - 1);
  }

  /** Binary search: returns how many records in the tree node `row` have a smaller key. */
  private countBefore(row: number, width: number, key: KeySpan): number {
    const { pages, rows } = this;
    let low = 0;
    let high = rows.count(row);
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (pages.compareKey(rows.word(row, middle * width), key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  private isRowValid(row: number, level: number): boolean {
    const { rows } = this;
    const width = level === 0 ? LEAF_WIDTH : UPPER_WIDTH;
    if (row !== this.top && rows.count(row) < placesOf(width) >> 1) return false;
    for (let at = 0; at < rows.count(row); at++) {
      const record = rows.word(row, at * width);
      if (level === 0) {
        if (this.leaves.get(record) !== row) return false;
        continue;
      }
      const beneath = rows.word(row, at * UPPER_WIDTH + 1);
      if (record !== rows.word(beneath, 0) || !this.isRowValid(beneath, level - 1)) return false;
    }
    return true;
  }
}

/** Maps each record to its B+ tree leaf, so that it can be removed without comparing keys. */
class LeafNumbers {
  /** Indexed by record number; chunks are allocated on demand. */
  private readonly chunks: (Int32Array | undefined)[] = [];

  /** Returns NO_ROW if the record is not in the tree. */
  get(record: number): number {
    const chunk = this.chunks[record >>> CHUNK_BITS];
    return chunk === undefined ? NO_ROW : chunk[record & CHUNK_MASK]!;
  }

  set(record: number, leaf: number): void {
    const at = record >>> CHUNK_BITS;
    const chunk = this.chunks[at];
    if (chunk !== undefined) {
      chunk[record & CHUNK_MASK] = leaf;
      return;
    }
    // Fill the gap, because V8 is slower on arrays with holes.
    while (this.chunks.length < at) this.chunks.push(undefined);
    const added = new Int32Array(CHUNK_RECORDS);
    added[record & CHUNK_MASK] = leaf;
    this.chunks[at] = added;
  }
}
