/**
 * The memory behind the pages of all stores of a node. Each page is a resizable ArrayBuffer, which
 * V8 maps by itself and not through `malloc`, so shrinking it returns its memory to the system at
 * once and without a GC. A released page is first a spare, which any store may reuse, and `trim`
 * returns the spares gradually. See docs/internals/store.md#memory-layout.
 *
 * Typed arrays over such a buffer are about as fast as others, but a DataView is five times slower.
 */
import { PAGE_BYTES_MAX } from './records.js';

/** The part of ES2024's ArrayBuffer that Node.js 20 has. */
type Resizable = ArrayBuffer & { readonly maxByteLength: number; resize(bytes: number): void };

const newResizable = (bytes: number): Resizable =>
  Reflect.construct(ArrayBuffer, [bytes, { maxByteLength: bytes }]);

/** The size of a page that several items share. */
export const PAGE_BYTES: number = PAGE_BYTES_MAX;
/** Buffers come in this many sizes per doubling, so that a similar request can reuse one. */
const SIZES_PER_DOUBLING = 16;
/** Spares that `trim` leaves, because touching fresh memory costs more than the rest of a write. */
const SPARE_BYTES: number = 4 * PAGE_BYTES;
/** Returning this much takes about a millisecond. */
const TRIMMED_BYTES_MAX: number = 4 * PAGE_BYTES;
/**
 * The kernel merges neighbouring mappings, and allows a process 65,530 of them by default. An empty
 * buffer splits one, so beyond this many they are grown again, which touches no memory.
 */
const HOLES_MAX = 4096;

export class PageMemory {
  /** The size of the released pages that have not been returned to the system yet. */
  spareBytes = 0;
  /**
   * Set while the node is short of memory. The stores then compact their pages more tightly,
   * because they could not free the dead bytes quickly enough once the largest command had arrived.
   * That slows down the writes that change a value's size.
   */
  isScarce = false;
  /** By size. No list is empty. */
  private readonly spares: Map<number, Resizable[]> = new Map();
  /** By size: the buffers whose memory has been returned. */
  private readonly returned: Map<number, Resizable[]> = new Map();
  private holes = 0;

  /** Returns a page with arbitrary content, at the start of a buffer of its own. */
  allocate(bytes: number): Uint8Array {
    const size = bufferBytesOf(bytes);
    const buffer = this.takeSpare(size) ?? this.takeFresh(size);
    return new Uint8Array(buffer, 0, bytes);
  }

  /** Takes back a page. No view of it may be used afterwards. */
  release(page: Uint8Array): void {
    const buffer = page.buffer as Resizable;
    this.spareBytes += buffer.maxByteLength;
    push(this.spares, buffer);
  }

  /** Returns some of the spares to the system. Call it regularly. */
  trim(): void {
    this.returnSpares(Math.min(TRIMMED_BYTES_MAX, this.spareBytes - SPARE_BYTES));
  }

  private takeSpare(size: number): Resizable | undefined {
    const buffer = pop(this.spares, size);
    if (buffer !== undefined) this.spareBytes -= size;
    return buffer;
  }

  private takeFresh(size: number): Resizable {
    // Spares of other sizes make room first, so that they never raise the process's peak.
    this.returnSpares(Math.min(size, this.spareBytes - SPARE_BYTES));
    const buffer = pop(this.returned, size) ?? newResizable(size);
    if (buffer.byteLength === 0) {
      this.holes--;
      buffer.resize(size);
    }
    return buffer;
  }

  private returnSpares(bytes: number): void {
    for (let left = bytes; left > 0; ) {
      const size = this.spares.keys().next().value!;
      const buffer = this.takeSpare(size)!;
      buffer.resize(0);
      if (this.holes < HOLES_MAX) this.holes++;
      else buffer.resize(size);
      push(this.returned, buffer);
      left -= size;
    }
  }
}

function bufferBytesOf(bytes: number): number {
  const step = 2 ** (31 - Math.clz32(bytes)) / SIZES_PER_DOUBLING;
  return Math.ceil(Math.ceil(bytes / step) * step);
}

function push(bySize: Map<number, Resizable[]>, buffer: Resizable): void {
  const buffers = bySize.get(buffer.maxByteLength);
  if (buffers === undefined) bySize.set(buffer.maxByteLength, [buffer]);
  else buffers.push(buffer);
}

function pop(bySize: Map<number, Resizable[]>, size: number): Resizable | undefined {
  const buffers = bySize.get(size);
  if (buffers?.length === 1) bySize.delete(size);
  return buffers?.pop();
}
