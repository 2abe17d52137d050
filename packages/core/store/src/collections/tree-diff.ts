/**
 * Computes the edits that turn one version of a collection's tree into another, with bounded work
 * per call. Both must have the same layout, and neither may change meanwhile. Subtrees that both
 * share are skipped, so the total work is proportional to what has changed.
 */
import { Branch, type Node } from './branch.js';
import type { ElementTree } from './element-tree.js';
import { LEAF_BYTES_MAX } from './leaf.js';

/** Limits the work for one edit. A step skips one shared subtree or compares at most one leaf. */
const STEPS_PER_EDIT_MAX = 64;

interface Edit {
  /** The ranges of element positions to delete before `run` is inserted: start, end, start, end… */
  readonly deleted: readonly number[];
  /** The encoded entries to insert or replace. */
  readonly run: Uint8Array;
  /** The number of tree operations that applying the edit takes. */
  readonly changeCount: number;
  /** The number of leaves that were read to find the edit. Applying it changes about as many. */
  readonly leafCount: number;
  /** The number of shared subtrees that were skipped. */
  readonly skipCount: number;
}

export class TreeDiff {
  private readonly before: ElementTree;
  private readonly after: ElementTree;
  /**
   * Applying the edits so far to `before` yields the first `afterRank` elements of `after`,
   * followed by the elements of `before` from position `beforeRank` on.
   */
  private beforeRank = 0;
  private afterRank = 0;
  /** The parts of the edit that is being built. */
  private deleted: number[] = [];
  private entries: Uint8Array[] = [];
  private entryBytes = 0;
  /**
   * The number of elements that the edit adds. An edit's deletions are applied first, so their
   * positions must not count these elements.
   */
  private addedCount = 0;

  constructor(before: ElementTree, after: ElementTree) {
    this.before = before;
    this.after = after;
  }

  get isDone(): boolean {
    return this.beforeRank === this.before.size && this.afterRank === this.after.size;
  }

  /** Returns the next edit, which may be empty. */
  next(): Edit {
    if (this.beforeRank === this.before.size && !this.isDone) {
      const { run, size } = this.after.runFrom(this.afterRank);
      this.afterRank += size;
      return { deleted: [], run, changeCount: 1, leafCount: 1, skipCount: 0 };
    }
    this.deleted = [];
    this.entries = [];
    this.entryBytes = 0;
    this.addedCount = 0;
    let [leafCount, skipCount] = [0, 0];
    while (leafCount + skipCount < STEPS_PER_EDIT_MAX && this.entryBytes < LEAF_BYTES_MAX) {
      if (this.beforeRank === this.before.size) break;
      if (this.afterRank === this.after.size) this.deleteUpTo(this.before.size);
      else if (this.skipShared()) skipCount++;
      else {
        this.compareLeaves();
        leafCount++;
      }
    }
    const { deleted, entries } = this;
    const run = new Uint8Array(this.entryBytes);
    let at = 0;
    for (const entry of entries) {
      run.set(entry, at);
      at += entry.length;
    }
    const changeCount = entries.length + deleted.length / 2;
    return { deleted, run, changeCount, leafCount, skipCount };
  }

  private skipShared(): boolean {
    const candidates = nodesStartingAt(this.before.root, this.beforeRank);
    const nodes = nodesStartingAt(this.after.root, this.afterRank);
    const size = nodes.find((node) => candidates.includes(node))?.size ?? 0;
    this.beforeRank += size;
    this.afterRank += size;
    return size > 0;
  }

  /** Advances to the end of either tree's current leaf, or past the next deleted range. */
  private compareLeaves(): void {
    const { layout } = this.after;
    const old = this.before.locate(this.beforeRank);
    const { index, leaf } = this.after.locate(this.afterRank);
    let oldAt = old.leaf.offsetOf(layout, old.index);
    for (let at = leaf.offsetOf(layout, index); at < leaf.bytes && oldAt < old.leaf.bytes; ) {
      const end = layout.skip(leaf.run, at, 1);
      let order = 0;
      if (!isSameRange(leaf.run, at, end, old.leaf.run, oldAt)) {
        const element = layout.elementAt(leaf.run, at);
        order = layout.compare(old.leaf.run, oldAt, element);
        if (order < 0) {
          this.deleteUpTo(this.before.rank(element));
          return;
        }
        this.entries.push(leaf.run.subarray(at, end));
        this.entryBytes += end - at;
      }
      at = end;
      this.afterRank++;
      if (order > 0) this.addedCount++;
      else {
        oldAt = layout.skip(old.leaf.run, oldAt, 1);
        this.beforeRank++;
      }
    }
  }

  private deleteUpTo(beforeRank: number): void {
    const start = this.afterRank - this.addedCount;
    this.deleted.push(start, start + beforeRank - this.beforeRank);
    this.beforeRank = beforeRank;
  }
}

/** Whether two runs have the same bytes at these offsets. */
function isSameRange(
  one: Uint8Array,
  start: number,
  end: number,
  other: Uint8Array,
  otherStart: number,
): boolean {
  for (let at = start | 0, to = otherStart | 0; at < end; at++, to++) {
    if (one[at] !== other[to]) return false;
  }
  return true;
}

/** Returns the nodes whose first element is at position `rank` of the tree, largest first. */
function nodesStartingAt(root: Node, rank: number): Node[] {
  const nodes: Node[] = [];
  for (let node = root, index = rank; ; ) {
    if (index === 0) nodes.push(node);
    if (!(node instanceof Branch)) return nodes;
    let at = 0;
    while (index >= node.children[at]!.size) index -= node.children[at++]!.size;
    node = node.children[at]!;
  }
}
