/**
 * Keeps the process within its memory. It goes by resident memory, which is what the limit of a
 * container counts, so no use of memory can be left out. See
 * docs/internals/store.md#the-memory-ledger.
 *
 * When memory is short:
 *
 * - The node forces a GC, because V8 does not know the container's limit.
 * - The stores compact their pages more tightly.
 * - Requests above 1 MiB take turns, so they slow down instead of failing. Small requests have
 *   fixed quotas and never wait.
 * - A long command or script is rolled back, because its working memory is not known in advance.
 */
import { getHeapStatistics } from 'node:v8';
import { payloadBytesIn } from '../config/memory.js';
import { type GarbageCollector, garbageCollector, YOUNG_BYTES } from '../node-internals/garbage.js';

const MIB = 1024 * 1024;
/** The part of V8's heap limit that may be filled. */
const HEAP_PART = 0.75;
/** The kernel charges a container for page tables, socket buffers and unwritten files too. */
const KERNEL_BYTES = 40 * MIB;
const KERNEL_PART = 1 / 64;
/**
 * V8 collects dead Buffers whenever it sees fit, whatever the memory limit. So garbage is collected
 * once less than this is free: what the node may allocate between two checks.
 */
const SPARE_BYTES_MIN = 128 * MIB;
const SPARE_PART = 1 / 20;
/** A collection is repeated only after this much was allocated, or it would free nothing. */
const GROWTH_BYTES = 24 * MIB;
/** The copies of a forwarded command while it is resent, and their garbage. */
const RESERVED_PAYLOADS = 7;
const CHECK_MS = 20;
/** Reading the resident size is slow, so one check is skipped per SKIP_BYTES of spare memory. */
const SKIP_BYTES = 512 * MIB;
const SKIPS_MAX = 9;
/** A node that allocates less between two checks sleeps through the skipped ones. */
const QUIET_BYTES = MIB;

interface ProcessMemory extends GarbageCollector {
  residentBytes(): number;
  /** What the GC manages: V8's heap, and the Buffers and strings outside it. */
  managedBytes(): number;
  freeHeapBytes(): number;
}

export class MemoryLedger {
  /** Whether the largest command might not have fitted at the last check. */
  isScarce = false;
  readonly #reservedBytes: number;
  readonly #usableBytes: number;
  readonly #spareBytes: number;
  readonly #memory: ProcessMemory;
  /** The lowest values since the last collection. */
  #leastManagedBytes = Number.POSITIVE_INFINITY;
  #leastResidentBytes = Number.POSITIVE_INFINITY;
  /** The lowest `managedBytes` since the last minor collection. */
  #survivedBytes = Number.POSITIVE_INFINITY;
  #skipsLeft = 0;
  #checkedBytes = 0;

  constructor(limitBytes: number, memory: ProcessMemory = ownMemory()) {
    this.#usableBytes = limitBytes * (1 - KERNEL_PART) - KERNEL_BYTES;
    this.#spareBytes = Math.max(SPARE_BYTES_MIN, limitBytes * SPARE_PART);
    this.#reservedBytes = RESERVED_PAYLOADS * payloadBytesIn(limitBytes);
    this.#memory = memory;
  }

  /** Returns the time until the next check. */
  check(): number {
    const managed = this.#memory.managedBytes();
    const isDue = managed - this.#survivedBytes >= YOUNG_BYTES;
    if (isDue) this.#memory.collectYoung();
    if (isDue || managed < this.#survivedBytes) this.#survivedBytes = managed;
    if (isDue || this.#skipsLeft-- <= 0) this.makeRoom(0);
    const isQuiet = Math.abs(managed - this.#checkedBytes) < QUIET_BYTES;
    this.#checkedBytes = managed;
    const slept = isQuiet ? Math.max(0, this.#skipsLeft) : 0;
    this.#skipsLeft -= slept;
    return (1 + slept) * CHECK_MS;
  }

  /** Collects garbage if allocating `bytes` would otherwise leave too little memory. */
  makeRoom(bytes: number): void {
    const memory = this.#memory;
    const [managed, resident] = [memory.managedBytes(), memory.residentBytes()];
    this.#leastManagedBytes = Math.min(this.#leastManagedBytes, managed);
    this.#leastResidentBytes = Math.min(this.#leastResidentBytes, resident);
    this.isScarce = this.#usableBytes - resident < this.#reservedBytes;
    const surplus = this.#usableBytes - resident - bytes - this.#spareBytes;
    this.#skipsLeft = Math.min(SKIPS_MAX, Math.floor((surplus - this.#reservedBytes) / SKIP_BYTES));
    if (surplus >= 0) return;
    // Garbage may reuse memory that `malloc` has kept, and Lua's memory is not managed.
    const growth = Math.max(managed - this.#leastManagedBytes, resident - this.#leastResidentBytes);
    if (growth < GROWTH_BYTES) return;
    memory.collect();
    this.#leastManagedBytes = memory.managedBytes();
    this.#leastResidentBytes = memory.residentBytes();
  }

  /** How much more memory the node can use without risking the process. May be negative. */
  freeBytes(): number {
    this.makeRoom(0);
    const memory = this.#memory;
    return Math.min(memory.freeHeapBytes(), this.#usableBytes - memory.residentBytes());
  }
}

/** `collectElsewhere` starts a collection on the process's other threads. */
export function ownMemory(collectElsewhere?: () => void): ProcessMemory {
  const { collect, collectYoung } = garbageCollector();
  return {
    residentBytes: () => process.memoryUsage.rss(),
    managedBytes: () => {
      const heap = getHeapStatistics();
      return heap.used_heap_size + heap.external_memory;
    },
    freeHeapBytes: () => {
      const heap = getHeapStatistics();
      return heap.heap_size_limit * HEAP_PART - heap.used_heap_size;
    },
    collect: () => {
      collectElsewhere?.();
      collect();
    },
    collectYoung,
  };
}
