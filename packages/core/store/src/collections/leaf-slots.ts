/**
 * The buffers of one size for a group's leaves. They are slots in pages, and those in use come
 * first: when a slot is freed, the last leaf moves into it. So memory never fragments, and it is
 * always the last page that becomes free.
 */
import { PAGE_BYTES, type PageMemory } from '../engine/page-memory.js';

/** A new page is at most this part of the slots in use, which bounds the unused memory. */
const PAGE_PART = 1 / 32;
const PAGE_BYTES_MIN: number = 32 * 1024;
/** A page with fewer slots would waste too much at its end, so each gets a page of its size. */
const SLOTS_PER_PAGE_MIN = 6;
/** The leaves are listed in chunks, because growing one huge array would stall the event loop. */
const CHUNK_BITS = 12;

export interface Slotted {
  run: Uint8Array;
  /** The number of `run` among the buffers of its size. */
  slot: number;
}

export class LeafSlots {
  private readonly slotBytes: number;
  private readonly memory: PageMemory;
  private readonly pages: Uint8Array[] = [];
  private readonly leaves: Slotted[][] = [];
  /** The unused slots, in descending order. */
  private readonly unused: Uint8Array[] = [];
  private count = 0;

  constructor(slotBytes: number, memory: PageMemory) {
    this.slotBytes = slotBytes;
    this.memory = memory;
  }

  /** Gives the leaf a buffer with arbitrary content. */
  give(leaf: Slotted): void {
    if (this.unused.length === 0) this.addPage();
    const chunk = this.count >>> CHUNK_BITS;
    if (chunk === this.leaves.length) this.leaves.push([]);
    this.leaves[chunk]!.push(leaf);
    leaf.run = this.unused.pop()!;
    leaf.slot = this.count++;
  }

  /** Takes back a buffer. This changes `run` and `slot` of another leaf. */
  free(run: Uint8Array, slot: number): void {
    const { leaves } = this;
    const last = leaves[--this.count >>> CHUNK_BITS]!.pop()!;
    if (slot === this.count) this.unused.push(run);
    else {
      run.set(last.run);
      this.unused.push(last.run);
      last.run = run;
      last.slot = slot;
      leaves[slot >>> CHUNK_BITS]![slot & ((1 << CHUNK_BITS) - 1)] = last;
    }
    this.releaseUnusedPages();
  }

  releaseAll(): void {
    for (const page of this.pages.splice(0)) this.memory.release(page);
  }

  /** Sizes that are powers of two let other slots and other groups reuse a released page. */
  private addPage(): void {
    const { slotBytes } = this;
    const wanted = Math.min(PAGE_BYTES, this.count * slotBytes * PAGE_PART);
    const bytes = 2 ** (31 - Math.clz32(Math.max(PAGE_BYTES_MIN, wanted)));
    const page = this.memory.allocate(bytes < SLOTS_PER_PAGE_MIN * slotBytes ? slotBytes : bytes);
    this.pages.push(page);
    for (let slot = this.slotsIn(page) - 1; slot >= 0; slot--) {
      this.unused.push(page.subarray(slot * slotBytes, (slot + 1) * slotBytes));
    }
  }

  /** Leaves some slots unused, so that a steady number of leaves does not keep changing pages. */
  private releaseUnusedPages(): void {
    const { pages, unused } = this;
    const keptSlots = Math.floor(PAGE_BYTES_MIN / 4 / this.slotBytes);
    while (pages.length > 0 && unused.length >= this.slotsIn(pages.at(-1)!) + keptSlots) {
      const page = pages.pop()!;
      unused.splice(0, this.slotsIn(page));
      this.memory.release(page);
    }
  }

  private slotsIn(page: Uint8Array): number {
    return Math.floor(page.length / this.slotBytes);
  }
}
