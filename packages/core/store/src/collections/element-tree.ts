/**
 * The ordered map behind every collection: a copy-on-write B+ tree whose nodes count their elements
 * and whose leaves are byte buffers. Its size, accounted memory and digest depend only on its
 * content, so its shape may differ between replicas. See docs/internals/store.md#collections.
 *
 * A copy (`fork`), as for COPY, snapshots and migration, takes constant time, and deleting a range
 * takes logarithmic time. The digest is the sum of the entries' hashes. Only the nodes' bookkeeping
 * is on the JavaScript heap, about 250 bytes per leaf, which stays within the quarter of a large
 * collection's counted size that the node allows for.
 */
import { allocate, type Bytes, type LentValue, type OrderedMap } from '@cashe/codec';
import type { Hashed } from '../digest/digest-sum.js';
import { Branch, type Node } from './branch.js';
import type { Layout, NewEntry } from './layout.js';
import { LEAF_BYTES_MAX, Leaf, type Owner } from './leaf.js';
import type { LeafMemory } from './leaf-memory.js';

/**
 * The measured memory overhead of a tree: TREE_BYTES, plus one byte for every
 * BYTES_PER_OVERHEAD_BYTE bytes of content. It affects eviction, so changing it requires a new log
 * format.
 */
const TREE_BYTES = 384;
const BYTES_PER_OVERHEAD_BYTE = 7;

export class ElementTree implements OrderedMap {
  root: Node;
  private owner: Owner;

  private constructor(root: Node, layout: Layout, memory?: LeafMemory) {
    this.root = root;
    this.owner = { memory, layout };
  }

  /** Returns an empty tree that keeps a digest and may be stored. It must be released. */
  static stored(layout: Layout, memory: LeafMemory): ElementTree {
    return new ElementTree(new Leaf(undefined), layout, memory);
  }

  /**
   * Returns a short-lived tree over the encoded entries in `run`, which must fit in one leaf. The
   * tree never changes `run`.
   */
  static over(layout: Layout, run: Uint8Array): ElementTree {
    const leaf = new Leaf(undefined, run);
    leaf.size = layout.count(run);
    leaf.bytes = run.length;
    return new ElementTree(leaf, layout);
  }

  get size(): number {
    return this.root.size;
  }

  get layout(): Layout {
    return this.owner.layout;
  }

  get bytes(): number {
    return this.layout.header.length + this.elementBytes;
  }

  /** `bytes` without the layout's header, which a large collection's record holds and counts. */
  get elementBytes(): number {
    const { bytes } = this.root;
    return this.isSmall ? bytes : bytes + TREE_BYTES + Math.floor(bytes / BYTES_PER_OVERHEAD_BYTE);
  }

  get isStored(): boolean {
    return this.owner.memory !== undefined;
  }

  get isSmall(): boolean {
    return this.root.bytes <= this.layout.packedBytesMax;
  }

  /** The sum of the hashes of all entries. Short-lived trees do not maintain it. */
  get digest(): Hashed {
    return this.root;
  }

  get(element: Bytes): Bytes | undefined {
    if (element === '') return this.getEmpty();
    const { layout } = this;
    let node = this.root;
    while (node instanceof Branch) node = node.children[node.route(layout, element)]!;
    const { isFound, offset } = node.seek(layout, element);
    return isFound ? layout.valueAt(node.run, offset) : undefined;
  }

  lend(element: Bytes): LentValue | undefined {
    const { layout } = this;
    let node = this.root;
    while (node instanceof Branch) node = node.children[node.route(layout, element)]!;
    const { isFound, offset } = node.seek(layout, element);
    return isFound ? layout.lentValueAt(node.run, offset) : undefined;
  }

  /** Every command on a hash or a stream looks up the empty element, which can only be first. */
  private getEmpty(): Bytes | undefined {
    const { layout } = this;
    let node = this.root;
    while (node instanceof Branch) node = node.children[0]!;
    const isFound = node.size > 0 && layout.compare(node.run, 0, '') === 0;
    return isFound ? layout.valueAt(node.run, 0) : undefined;
  }

  rank(element: Bytes): number {
    const { layout } = this;
    let node = this.root;
    let rank = 0;
    while (node instanceof Branch) {
      const index = node.route(layout, element);
      for (let at = 0; at < index; at++) rank += node.children[at]!.size;
      node = node.children[index]!;
    }
    return rank + node.seek(layout, element).index;
  }

  range(start: number, end: number): Bytes[] {
    const { layout } = this;
    const items: Bytes[] = [];
    for (let rank = start; rank < end; ) {
      const { index, leaf } = this.locate(rank);
      const count = Math.min(end - rank, leaf.size - index);
      const offset = leaf.offsetOf(layout, index);
      layout.unpack(leaf.run, offset, layout.skip(leaf.run, offset, count), items);
      rank += count;
    }
    return items;
  }

  /**
   * Returns the leaf that holds the element at position `rank`, which must exist, and the element's
   * index in that leaf.
   */
  locate(rank: number): { readonly leaf: Leaf; readonly index: number } {
    let node = this.root;
    let index = rank;
    while (node instanceof Branch) {
      let at = 0;
      while (index >= node.children[at]!.size) index -= node.children[at++]!.size;
      node = node.children[at]!;
    }
    return { leaf: node, index };
  }

  put(element: Bytes, value: LentValue): boolean {
    const entry = this.encode(element, value);
    if (this.putLast(element, entry)) return true;
    const { size } = this.root;
    this.setRoot(this.root.put(this.owner, element, entry));
    return this.root.size > size;
  }

  /** Encodes an entry that is about to be put. */
  encode(element: Bytes, value: LentValue): NewEntry {
    const entry = this.owner.layout.encode(element, value);
    this.owner.layout = entry.layout;
    return entry;
  }

  /** A shortcut for elements that arrive in order. */
  private putLast(element: Bytes, entry: NewEntry): boolean {
    const { owner } = this;
    let last = this.root;
    while (last instanceof Branch && last.isOwnedBy(owner)) last = last.children.at(-1)!;
    if (last instanceof Branch || !last.isOwnedBy(owner)) return false;
    const added = last.append(owner, element, entry);
    if (added === undefined) return false;
    for (let node = this.root; node instanceof Branch; node = node.children.at(-1)!) {
      node.include(added);
    }
    return true;
  }

  /** Inserts or replaces all entries of `run`, a sorted sequence of encoded entries. */
  putRun(run: Uint8Array): void {
    const { layout } = this;
    const size = layout.count(run);
    const isLeaf = size === 1 || run.length <= LEAF_BYTES_MAX;
    if (size > 0 && isLeaf && this.rank(layout.elementAt(run, 0)) === this.size) {
      this.append(Leaf.of(this.owner, run, 0, run.length, size));
      return;
    }
    if (run.length > size * LEAF_BYTES_MAX) {
      // Large values are not worth a copy as a string.
      for (let at = 0; at < run.length; at = layout.skip(run, at, 1)) {
        this.put(layout.elementAt(run, at), layout.lentValueAt(run, at));
      }
      return;
    }
    const items: Bytes[] = [];
    layout.unpack(run, 0, run.length, items);
    for (let at = 0; at < items.length; at += 2) this.put(items[at]!, items[at + 1]!);
  }

  deleteRange(start: number, end: number): void {
    if (start >= end) return;
    if (end - start === this.size) this.release();
    else this.setRoot(this.root.without(this.owner, start, end));
  }

  /** Empties the tree. A stored tree keeps its nodes' memory until this is called. */
  release(): void {
    if (this.size === 0) return;
    this.owner.memory?.drop(this.root);
    this.root = new Leaf(undefined);
  }

  fork(): ElementTree {
    const { layout, memory } = this.owner;
    if (memory === undefined) this.owner = { memory, layout };
    else this.root.references++;
    return new ElementTree(this.root, layout, memory);
  }

  /**
   * Returns a short-lived copy. The copy and its forks are valid only until this tree changes:
   * unlike after `fork`, this tree keeps changing its nodes in place.
   */
  borrow(): ElementTree {
    return new ElementTree(this.root, this.layout);
  }

  /**
   * Returns the encoded entries from position `rank` on: as many as fit in a leaf, and at least
   * one. The bytes may be a view that is valid only until the tree changes.
   */
  runFrom(rank: number): { readonly run: Uint8Array; readonly size: number } {
    const { layout } = this;
    const run = allocate(LEAF_BYTES_MAX);
    let length = 0;
    let size = 0;
    for (let isFull = false; !isFull && rank + size < this.size; ) {
      const { index, leaf } = this.locate(rank + size);
      if (size === 0 && leaf.bytes > LEAF_BYTES_MAX) {
        return { run: leaf.run.subarray(0, leaf.bytes), size: 1 };
      }
      const start = leaf.offsetOf(layout, index);
      let end = start;
      for (; end < leaf.bytes; size++) {
        const next = layout.skip(leaf.run, end, 1);
        isFull = length + next - start > LEAF_BYTES_MAX;
        if (isFull) break;
        end = next;
      }
      run.set(leaf.run.subarray(start, end), length);
      length += end - start;
    }
    return { run: run.subarray(0, length), size };
  }

  /** Writes all encoded entries to `into`, in order. They take `root.bytes` bytes. */
  pack(into: Uint8Array, start: number): void {
    for (let rank = 0, at = start; rank < this.size; ) {
      const { bytes, run, size } = this.locate(rank).leaf;
      into.set(run.subarray(0, bytes), at);
      at += bytes;
      rank += size;
    }
  }

  /** Returns this tree, or a long-lived copy if it is short-lived (see `Owner.memory`). */
  toStored(memory: LeafMemory): ElementTree {
    if (this.owner.memory !== undefined) return this;
    const tree = ElementTree.stored(this.layout, memory);
    const run = new Uint8Array(this.root.bytes);
    this.pack(run, 0);
    tree.putRun(run);
    return tree;
  }

  private append(leaf: Leaf): void {
    const { root } = this;
    if (root instanceof Branch) this.setRoot(root.append(this.owner, leaf));
    else this.setRoot(root.size === 0 ? leaf : [root, leaf]);
  }

  private setRoot(root: Node | Node[]): void {
    let node = Array.isArray(root) ? Branch.of(this.owner, root) : root;
    while (node instanceof Branch && node.children.length === 1) {
      node = node.ownedBy(this.owner).children[0]!;
    }
    this.root = node;
  }
}
