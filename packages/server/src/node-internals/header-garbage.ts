/**
 * Starts major GCs early enough that they stay short.
 *
 * Node.js makes each received header value a string with native memory, which V8 allocates in the
 * old generation. A major GC frees those strings one by one during its pause. They are small, so
 * V8's own limit on the heap would let a million of them pile up.
 */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';

/** Freeing this many takes 15 to 20 ms. */
export const HEADERS_PER_GC_MIN = 160_000;
/** A GC must mark the whole heap, so a large heap is collected less often. */
const HEAP_BYTES_PER_HEADER = 500;
/** V8 checks its trigger at each minor GC, which is far more often while calls arrive. */
const TRIGGER_MS = 50;
/** Later versions may lack the flags. */
const NODE_MAJOR_MAX = 26;

/** Returns a function to call with the number of headers of each request. */
export function headerCounter(startGc: () => void = startIncrementalGc): (count: number) => void {
  let left = HEADERS_PER_GC_MIN;
  return (count) => {
    left -= count;
    if (left > 0) return;
    left = Math.max(HEADERS_PER_GC_MIN, getHeapStatistics().used_heap_size / HEAP_BYTES_PER_HEADER);
    startGc();
  };
}

/**
 * Unlike `gc()`, this lets V8 mark the heap while the thread runs. It skips compaction, which would
 * double the pause, and the next strings fill the same gaps anyway.
 */
function startIncrementalGc(): void {
  if (Number.parseInt(process.versions.node, 10) > NODE_MAJOR_MAX) return;
  setFlagsFromString('--incremental-marking-hard-trigger=1 --no-compact');
  const restore = (): void => setFlagsFromString('--incremental-marking-hard-trigger=0 --compact');
  setTimeout(restore, TRIGGER_MS).unref();
}
