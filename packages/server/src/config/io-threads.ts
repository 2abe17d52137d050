import { availableParallelism } from 'node:os';

/** With fewer CPUs, I/O threads would compete with the main thread, the WAL and the GC. */
const CPUS_MIN = 4;
/** The main thread cannot keep more threads than this busy. */
const AUTO_THREADS_MAX = 4;
/** A thread's heap comes out of the node's working memory, which grows with its total. */
const MEMORY_BYTES_PER_THREAD = 512 * 1024 * 1024;

/** The number of threads for a value of `node.io_threads`. */
export function ioThreadCount(
  option: number | 'auto' | undefined,
  memoryBytes: number,
  cpus: number = availableParallelism(),
): number {
  if (option !== 'auto') return option ?? 0;
  if (cpus < CPUS_MIN) return 0;
  return Math.floor(Math.min(AUTO_THREADS_MAX, cpus / 2, memoryBytes / MEMORY_BYTES_PER_THREAD));
}
