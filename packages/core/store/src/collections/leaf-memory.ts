/**
 * The memory of a group's stored trees. Trees share nodes, so each node counts the references to
 * it. One that loses its last is freed later, in bounded steps, which lets a huge collection be
 * deleted at once. Nothing here waits for the GC. See docs/internals/store.md#collections.
 */
import { PageMemory } from '../engine/page-memory.js';
import { SHARED_ITEM_BYTES_MAX } from '../engine/pages.js';
import { LeafSlots, type Slotted } from './leaf-slots.js';

/** A leaf's buffer is a multiple of this size, or of a sixteenth of its size if that is more. */
const GROWTH_BYTES = 256;
const SIZES_PER_DOUBLING_BITS = 4;
/** Work is counted in bytes of freed leaves. Visiting a node counts as this many more. */
const VISIT_BYTES = 256;
const STEP_BYTES: number = 1024 * 1024;
/** The additional work for each byte that edits have allocated, which keeps up with them. */
const WORK_PER_ALLOCATED_BYTE = 2;

export interface Counted {
  /** The number of stored trees and branches that have this node as their root or child. */
  references: number;
  /** Frees what the node holds, and returns the size of that. */
  dispose(memory: LeafMemory): number;
}

export function bufferBytesOf(bytes: number): number {
  const step = Math.max(
    GROWTH_BYTES,
    1 << Math.max(0, 31 - Math.clz32(bytes) - SIZES_PER_DOUBLING_BITS),
  );
  return Math.ceil(bytes / step) * step;
}

export class LeafMemory {
  /** The size of the buffers that leaves have. */
  usedBytes = 0;
  /** The size of all buffers so far, less those whose content edits have moved to another. */
  allocatedBytes = 0;
  /** The nodes that have no references, but are not freed yet. */
  readonly unreferenced: Counted[] = [];
  private readonly pageMemory: PageMemory;
  private readonly slots: Map<number, LeafSlots> = new Map();
  /** The buffers that are too large to be moved. Each is a page. */
  private readonly ownPages: Set<Uint8Array> = new Set();
  /** `allocatedBytes` at the last step. */
  private reclaimedAt = 0;
  private isReleased = false;

  constructor(pageMemory: PageMemory = new PageMemory()) {
    this.pageMemory = pageMemory;
  }

  /** Gives the leaf a new buffer with arbitrary content. `length` is from `bufferBytesOf`. */
  give(leaf: Slotted, length: number): void {
    this.usedBytes += length;
    this.allocatedBytes += length;
    if (length > SHARED_ITEM_BYTES_MAX) {
      leaf.run = this.pageMemory.allocate(length);
      this.ownPages.add(leaf.run);
      return;
    }
    if (!this.slots.has(length)) this.slots.set(length, new LeafSlots(length, this.pageMemory));
    this.slots.get(length)!.give(leaf);
  }

  /** Takes back a buffer. Any leaf may have another `run` afterwards, so read that again. */
  free(run: Uint8Array, slot: number): void {
    const { length } = run;
    this.usedBytes -= length;
    if (length <= SHARED_ITEM_BYTES_MAX) this.slots.get(length)?.free(run, slot);
    else if (this.ownPages.delete(run)) this.pageMemory.release(run);
  }

  /** Like `free`, for a buffer whose content has been copied to new ones. */
  freeCopied(run: Uint8Array, slot: number): void {
    this.allocatedBytes -= run.length;
    this.free(run, slot);
  }

  /** Removes one reference to the node. */
  drop(node: Counted): void {
    if (--node.references === 0 && !this.isReleased) this.unreferenced.push(node);
  }

  /** Frees a limited number of unreferenced nodes. */
  reclaim(): void {
    const { allocatedBytes, unreferenced } = this;
    const grownBytes = Math.max(0, allocatedBytes - this.reclaimedAt);
    this.reclaimedAt = allocatedBytes;
    let left = STEP_BYTES + WORK_PER_ALLOCATED_BYTE * grownBytes;
    while (left > 0 && unreferenced.length > 0) {
      left -= VISIT_BYTES + unreferenced.pop()!.dispose(this);
    }
  }

  /** Releases all pages. No tree that has leaves from here may be read or edited afterwards. */
  releaseAll(): void {
    this.isReleased = true;
    this.unreferenced.length = 0;
    for (const slots of this.slots.values()) slots.releaseAll();
    for (const page of this.ownPages) this.pageMemory.release(page);
    this.slots.clear();
    this.ownPages.clear();
  }
}
