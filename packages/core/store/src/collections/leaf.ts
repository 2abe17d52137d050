/**
 * The leaves of a collection's B+ tree. Each holds sorted, encoded entries in one buffer outside
 * the JavaScript heap.
 */
import { allocate, type Bytes } from '@cashe/codec';
import { DigestSum } from '../digest/digest-sum.js';
import { digestOfRun, type Layout, type NewEntry } from './layout.js';
import { bufferBytesOf, type LeafMemory } from './leaf-memory.js';

/** The size limit of a leaf. Only a leaf with a single entry may be larger. */
export const LEAF_BYTES_MAX = 4096;

/** A buffer shrinks once this many more bytes would fit a smaller one. */
const SHRINK_MARGIN_BYTES = 64;
const noEntries: Uint8Array = new Uint8Array(0);

/** The tree on whose behalf a node is changed. */
export interface Owner {
  /**
   * Set if the tree is part of the store. Other trees are short-lived, so they keep no digest,
   * count no references, and take their memory from a shared pool.
   */
  readonly memory: LeafMemory | undefined;
  layout: Layout;
}

/** A subtree's number of entries, their size and, as the inherited `DigestSum`, their digest. */
export class Totals extends DigestSum {
  size = 0;
  /** The length of the packed entries. */
  bytes = 0;

  include(part: Totals): void {
    this.size += part.size;
    this.bytes += part.bytes;
    this.add(part);
  }

  exclude(part: Totals): void {
    this.size -= part.size;
    this.bytes -= part.bytes;
    this.subtract(part);
  }
}

/**
 * A method that changes a node takes over the caller's reference to it, and returns nodes with one
 * reference each.
 */
export abstract class TreeNode extends Totals {
  references = 1;
  /** The tree that created the node. */
  readonly owner: Owner | undefined;

  constructor(owner: Owner | undefined) {
    super();
    this.owner = owner;
  }

  /**
   * Whether the tree may change this node in place, provided that it may change its parent. Every
   * other tree copies the node first.
   */
  isOwnedBy(owner: Owner): boolean {
    return owner.memory === undefined ? this.owner === owner : this.references === 1;
  }
}

/** Where an element is in a leaf, or where it would be inserted. */
interface Position {
  readonly index: number;
  readonly offset: number;
  readonly isFound: boolean;
}

export class Leaf extends TreeNode {
  /** The entries, followed by unused space. */
  run: Uint8Array;
  slot = 0;
  /** The entry at which the last search ended. The next one is often for the same or the next. */
  private lastIndex = 0;
  private lastOffset = 0;

  constructor(owner: Owner | undefined, run: Uint8Array = noEntries) {
    super(owner);
    this.run = run;
  }

  /** Returns a leaf with a copy of the `size` entries between two offsets. */
  static of(owner: Owner, run: Uint8Array, start: number, end: number, size: number): Leaf {
    const leaf = new Leaf(owner);
    leaf.allocate(owner, end - start);
    leaf.run.set(run.subarray(start, end));
    leaf.size = size;
    leaf.bytes = end - start;
    if (owner.memory !== undefined) leaf.add(digestOfRun(owner.layout, run, start, end));
    return leaf;
  }

  /**
   * Finds the element by binary search. Entries vary in length, so reaching the middle one means
   * skipping those before it, but that is much cheaper than comparing them.
   */
  seek(layout: Layout, element: Bytes): Position {
    const { run } = this;
    let index = 0;
    let offset = 0;
    let end = this.size;
    // The first probes are at and after the last position, and the others in the middle.
    let probe = this.lastIndex;
    let entry = this.lastOffset;
    for (let isFirst = true; index < end; isFirst = false) {
      if (probe < end) {
        const order = layout.compare(run, entry, element);
        if (order === 0) return this.cacheLookup(probe, entry, true);
        if (order > 0) end = probe;
        else {
          index = probe + 1;
          offset = layout.skip(run, entry, 1);
          if (index === this.size) return this.afterLast(entry);
        }
      }
      probe = isFirst && index > 0 ? index : (index + end) >>> 1;
      entry = layout.skip(run, offset, probe - index);
    }
    return this.cacheLookup(index, offset, false);
  }

  /** Entries cannot be skipped backwards, so the next search starts at the last, not after it. */
  private afterLast(entry: number): Position {
    this.cacheLookup(this.size - 1, entry, false);
    return { index: this.size, offset: this.bytes, isFound: false };
  }

  private cacheLookup(index: number, offset: number, isFound: boolean): Position {
    this.lastIndex = index;
    this.lastOffset = offset;
    return { index, offset, isFound };
  }

  offsetOf(layout: Layout, index: number): number {
    if (index === this.size) return this.bytes;
    if (index < this.lastIndex) return layout.skip(this.run, 0, index);
    return layout.skip(this.run, this.lastOffset, index - this.lastIndex);
  }

  /** Sets the element. Returns the updated leaf, or several leaves if it had to split. */
  put(owner: Owner, element: Bytes, entry: NewEntry): Leaf | Leaf[] {
    const { index, isFound, offset } = this.seek(owner.layout, element);
    const replaced = isFound ? 1 : 0;
    const end = owner.layout.skip(this.run, offset, replaced);
    const { length } = entry;
    const keptBytes = this.bytes - (end - offset);
    const isFitting = keptBytes === 0 || keptBytes + length <= LEAF_BYTES_MAX;
    const isAtEdge = !isFound && (index === 0 || index === this.size);
    if (isFitting || (!isAtEdge && length <= LEAF_BYTES_MAX / 4)) {
      const leaf = this.splice(owner, offset, end, replaced, length);
      leaf.fill(owner, offset, entry);
      leaf.cacheLookup(index, offset, true);
      return isFitting ? leaf : leaf.halves(owner);
    }
    // The entry gets its own leaf. Sequential inserts thereby leave full leaves behind, and a huge
    // entry is never copied because of its neighbours.
    // A short-lived tree can afford a full buffer for the appends that are likely to follow.
    const isGrowing = owner.memory === undefined && index === this.size;
    const single = new Leaf(owner);
    single.allocate(owner, Math.max(length, isGrowing ? LEAF_BYTES_MAX : 0));
    single.bytes = length;
    single.fill(owner, 0, entry);
    if (isAtEdge) return index === 0 ? [single, this] : [this, single];
    const leaves = [single];
    const later = this.size - index - replaced;
    if (index > 0) leaves.unshift(Leaf.of(owner, this.run, 0, offset, index));
    if (later > 0) leaves.push(Leaf.of(owner, this.run, end, this.bytes, later));
    this.discard(owner);
    return leaves;
  }

  /**
   * Appends the entry in place, if the last search ended at the last entry, the new one is greater
   * and the buffer has room. Returns the totals of the added entry.
   */
  append(owner: Owner, element: Bytes, entry: NewEntry): Totals | undefined {
    const { bytes, run, size } = this;
    if (this.lastIndex !== size - 1) return undefined;
    const end = bytes + entry.length;
    if (end > run.length || end > LEAF_BYTES_MAX) return undefined;
    if (owner.layout.compare(run, this.lastOffset, element) >= 0) return undefined;
    entry.writeTo(run, bytes);
    const added = new Totals();
    added.size = 1;
    added.bytes = end - bytes;
    if (owner.memory !== undefined) added.add(digestOfRun(owner.layout, run, bytes, end));
    this.include(added);
    this.lastIndex = size;
    this.lastOffset = bytes;
    return added;
  }

  /** Returns the leaf without the entries from index `start` up to `end`. */
  without(owner: Owner, start: number, end: number): Leaf {
    const offset = this.offsetOf(owner.layout, start);
    return this.splice(
      owner,
      offset,
      owner.layout.skip(this.run, offset, end - start),
      end - start,
      0,
    );
  }

  /** Returns a leaf with the entries of this leaf and of its successor. */
  joined(owner: Owner, next: Leaf): Leaf {
    const { bytes } = this;
    const leaf = this.splice(owner, bytes, bytes, 0, next.bytes);
    leaf.run.set(next.run.subarray(0, next.bytes), bytes);
    leaf.size += next.size;
    leaf.add(next);
    next.discard(owner);
    return leaf;
  }

  dispose(memory: LeafMemory): number {
    const { length } = this.run;
    memory.free(this.run, this.slot);
    return length;
  }

  /** Gives up the reference to this leaf, whose entries have been copied to others. */
  private discard({ memory }: Owner): void {
    if (memory !== undefined && --this.references === 0) memory.freeCopied(this.run, this.slot);
  }

  private allocate({ memory }: Owner, bytes: number): void {
    if (memory === undefined) this.run = allocate(bufferBytesOf(bytes));
    else memory.give(this, bufferBytesOf(bytes));
  }

  /** Replaces the `count` entries between two offsets with a gap, which the caller fills. */
  private splice(owner: Owner, start: number, end: number, count: number, gap: number): Leaf {
    const { bytes, run, slot } = this;
    const { layout, memory } = owner;
    const length = bytes - (end - start) + gap;
    const isOwned = this.isOwnedBy(owner);
    const leaf = isOwned ? this : new Leaf(owner);
    if (!isOwned) leaf.include(this);
    if (memory !== undefined && count > 0) leaf.subtract(digestOfRun(layout, run, start, end));
    const isSnug =
      memory === undefined || run.length <= bufferBytesOf(length + SHRINK_MARGIN_BYTES);
    if (isOwned && length <= run.length && isSnug) {
      if (start + gap !== end) run.copyWithin(start + gap, end, bytes);
    } else {
      leaf.allocate(owner, length);
      if (start > 0) leaf.run.set(run.subarray(0, start));
      if (end < bytes) leaf.run.set(run.subarray(end, bytes), start + gap);
      if (isOwned) memory?.freeCopied(run, slot);
      else this.discard(owner);
    }
    if (leaf.lastOffset > start) leaf.cacheLookup(0, 0, false);
    leaf.size -= count;
    leaf.bytes = length;
    return leaf;
  }

  private fill(owner: Owner, offset: number, entry: NewEntry): void {
    const { run } = this;
    entry.writeTo(run, offset);
    this.size++;
    if (owner.memory !== undefined)
      this.add(digestOfRun(owner.layout, run, offset, offset + entry.length));
  }

  /** Splits an overfull leaf near its middle, into as many leaves as it takes. */
  private halves(owner: Owner): Leaf[] {
    if (this.bytes <= LEAF_BYTES_MAX || this.size === 1) return [this];
    let index = 0;
    let offset = 0;
    for (; index < this.size - 1 && 2 * offset < this.bytes; index++) {
      offset = owner.layout.skip(this.run, offset, 1);
    }
    const first = Leaf.of(owner, this.run, 0, offset, index);
    const second = Leaf.of(owner, this.run, offset, this.bytes, this.size - index);
    this.discard(owner);
    return [...first.halves(owner), second];
  }
}
