/**
 * Moves leaves out of sparse pages, so that the GC can free those. Trees share leaves, so nothing
 * knows when a leaf dies. Each cycle therefore walks all trees twice: to measure the pages, and to
 * move. A leaf that a walk misses, because its tree has changed, waits for the next cycle.
 */
import { LIVE_PART_MIN, PAGE_BYTES } from '../engine/pages.js';
import type { ElementTree } from './element-tree.js';
import type { Leaf } from './leaf.js';
import type { LeafMemory } from './leaf-memory.js';

/** A cycle starts once the garbage exceeds this size plus this part of the trees. */
const GARBAGE_BYTES_MIN: number = 2 * PAGE_BYTES;
const GARBAGE_PART_MIN = 1 / 8;
/** Work is counted in bytes copied. Visiting a leaf takes about as long as copying this many. */
const VISIT_BYTES = 256;
const STEP_BYTES: number = 256 * 1024;
/** The additional work for each byte that edits have allocated, which keeps up with them. */
const WORK_PER_ALLOCATED_BYTE = 8;

type Trees = ReadonlyMap<number, { readonly tree: ElementTree }>;

/** Keeps no tree, leaf or page alive, because a quiet group may not continue for a long time. */
interface Walk {
  readonly isMoving: boolean;
  readonly liveBytes: WeakMap<ArrayBufferLike, number>;
  readonly records: Iterator<number, undefined>;
  record: number | undefined;
  rank: number;
}

export class LeafCompaction {
  private readonly memory: LeafMemory;
  private readonly trees: Trees;
  private walk: Walk | undefined;
  /** The garbage since the last cycle started: memory allocated, less the growth of the trees. */
  private garbageBytes = 0;
  private lastTreeBytes = 0;
  private lastAllocatedBytes = 0;

  constructor(memory: LeafMemory, trees: Trees) {
    this.memory = memory;
    this.trees = trees;
  }

  /** Does a limited amount of work. `treeBytes` is the accounted size of all trees. */
  step(treeBytes: number): void {
    const { memory } = this;
    const allocated = memory.allocatedBytes - this.lastAllocatedBytes;
    const grown = treeBytes - this.lastTreeBytes;
    this.garbageBytes = Math.max(0, this.garbageBytes + allocated - grown);
    if (this.garbageBytes > GARBAGE_BYTES_MIN + treeBytes * GARBAGE_PART_MIN) {
      if (this.walk === undefined) {
        this.garbageBytes = 0;
        this.startWalk(false, new WeakMap());
      }
      memory.forgetGarbage(treeBytes);
    }
    this.work(STEP_BYTES + WORK_PER_ALLOCATED_BYTE * allocated, treeBytes);
    this.lastTreeBytes = treeBytes;
    this.lastAllocatedBytes = memory.allocatedBytes;
  }

  private work(bytes: number, treeBytes: number): void {
    for (let left = bytes; left > 0 && this.walk !== undefined; left -= VISIT_BYTES) {
      const { isMoving, liveBytes } = this.walk;
      const leaf = this.nextLeaf(this.walk);
      if (leaf === undefined) {
        if (isMoving) this.walk = undefined;
        else this.startWalk(true, liveBytes);
        this.memory.isRecycling = this.walk === undefined;
        this.memory.forgetGarbage(treeBytes);
      } else if (isMoving) left -= this.moveIfSparse(leaf, liveBytes);
      else if (this.memory.isFullPage(leaf.run.buffer)) {
        liveBytes.set(leaf.run.buffer, (liveBytes.get(leaf.run.buffer) ?? 0) + leaf.run.length);
      }
    }
  }

  private startWalk(isMoving: boolean, liveBytes: Walk['liveBytes']): void {
    const records = this.trees.keys();
    this.walk = { isMoving, liveBytes, records, record: records.next().value, rank: 0 };
  }

  private nextLeaf(walk: Walk): Leaf | undefined {
    while (walk.record !== undefined) {
      const tree = this.trees.get(walk.record)?.tree;
      if (tree !== undefined && walk.rank < tree.size) {
        const { index, leaf } = tree.locate(walk.rank);
        walk.rank += leaf.size - index;
        return leaf;
      }
      walk.record = walk.records.next().value;
      walk.rank = 0;
    }
    return undefined;
  }

  /** Returns the bytes copied. The leaf's content stays the same for every tree that shares it. */
  private moveIfSparse(leaf: Leaf, liveBytes: Walk['liveBytes']): number {
    const { run } = leaf;
    if ((liveBytes.get(run.buffer) ?? PAGE_BYTES) >= LIVE_PART_MIN * PAGE_BYTES) return 0;
    leaf.run = this.memory.take(run.length);
    leaf.run.set(run);
    return run.length;
  }
}
