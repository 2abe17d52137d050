/**
 * V8 lets dead Buffers grow by 64 MiB or more before it collects them, whatever the memory limit.
 * Large requests produce them quickly, so a node in a small container collects them sooner.
 */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const MIB = 1024 * 1024;
/** A larger container has room for the garbage, and its collections would take longer. */
const LIMIT_BYTES_MAX = 1024 * MIB;
/** A collection is forced above this part of the limit, once Buffers have grown by GROWTH_BYTES. */
const USED_PART = 0.6;
const GROWTH_BYTES = 24 * MIB;
const CHECK_MS = 20;

interface Memory {
  externalBytes(): number;
  residentBytes(): number;
  collect(): void;
}

/** Returns the periodic check for a process that may use `limitBytes`. */
export function bufferCheck(limitBytes: number, memory: Memory): () => void {
  let leastBytes = Number.POSITIVE_INFINITY;
  return () => {
    const bytes = memory.externalBytes();
    leastBytes = Math.min(leastBytes, bytes);
    if (bytes - leastBytes < GROWTH_BYTES) return;
    if (memory.residentBytes() < limitBytes * USED_PART) return;
    memory.collect();
    // The Buffers are freed in the background, so a later check sees what remains.
    leastBytes = bytes;
  };
}

export function collectBuffersEarly(): void {
  const limitBytes = process.constrainedMemory();
  if (!(limitBytes > 0 && limitBytes <= LIMIT_BYTES_MAX)) return;
  setFlagsFromString('--expose-gc');
  const check = bufferCheck(limitBytes, {
    externalBytes: () => getHeapStatistics().external_memory,
    residentBytes: () => process.memoryUsage.rss(),
    collect: runInNewContext('gc'),
  });
  setInterval(check, CHECK_MS).unref();
}
