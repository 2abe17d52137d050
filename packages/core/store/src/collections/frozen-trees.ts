/**
 * The forks of large collections that a snapshot has yet to write. A fork costs nothing until the
 * live tree changes. Trees do not know which leaves they share, so the cost is an estimate: what a
 * change allocates without making the live tree larger has replaced leaves that the fork keeps.
 */
import type { ElementTree } from './element-tree.js';

export interface FrozenTree {
  /** The elements that are not written yet. */
  readonly tree: ElementTree;
  /** The memory that only this fork keeps. */
  keptBytes: number;
}

export class FrozenTrees {
  /** The sum over all forks. */
  keptBytes = 0;

  /** Records that the live tree has let go of `bytes`. */
  charge(frozen: FrozenTree, bytes: number): void {
    this.setKept(frozen, Math.min(frozen.tree.bytes, frozen.keptBytes + Math.max(0, bytes)));
  }

  /** Drops the first `count` elements, and assumes that the changes were spread evenly. */
  drop(frozen: FrozenTree, count: number = frozen.tree.size): void {
    const { keptBytes, tree } = frozen;
    if (count === 0) return;
    const leftPart = 1 - count / tree.size;
    tree.deleteRange(0, count);
    this.setKept(frozen, Math.floor(keptBytes * leftPart));
  }

  private setKept(frozen: FrozenTree, bytes: number): void {
    this.keptBytes += bytes - frozen.keptBytes;
    frozen.keptBytes = bytes;
  }
}
