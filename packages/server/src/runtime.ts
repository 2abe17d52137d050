// @cashe/server/runtime is internal: it may change in any release.
/**
 * What starts a server process: the launcher, and the recommended V8 flags and malloc settings.
 * These take effect only at process start.
 */
import { availableParallelism } from 'node:os';
import { nodeMemory } from './config/memory.js';
import { startupFlags } from './node-internals/startup-flags.js';

export { optimizeEarly } from './node-internals/early-optimization.js';
export { type ProcessExit, Subprocess } from './system/subprocess.js';

type Variables = Readonly<Record<string, string | undefined>>;

/** Options for `fork` of `node:child_process`. */
export interface Runtime {
  readonly execArgv: readonly string[];
  readonly env: Variables;
}

interface Machine {
  readonly nodeVersion: string;
  readonly cores: number;
  readonly memoryBytes: number;
}

const MIB = 1024 * 1024;
/** The default size of Node.js's V8 thread pool. */
const HELPER_THREADS_MAX = 4;
/** Settings that trade memory for speed are used only on nodes with at least this much memory. */
const AMPLE_BYTES = 2048 * MIB;

/**
 * V8 limits its heap to 2 or 4 GiB on a node with more memory than this. Large collections take up
 * to a quarter of their counted size there, so such a node may use half of its memory for the heap.
 */
const DEFAULT_HEAP_MEMORY_BYTES = 4096 * MIB;
/** Older versions cannot relaunch themselves. */
const RELAUNCHING_VERSION_MIN = 22;
/** Older versions get no other option than the heap limit. */
const TUNED_VERSION_MIN = 24;

/** malloc settings for GLIBC_TUNABLES. C libraries other than glibc ignore them. */
const MALLOC_TUNABLES = [
  // Use huge pages: one page fault and one TLB entry per 2 MiB of cached data.
  'glibc.malloc.hugetlb=1',
  // Use mmap for allocations of about 2 MB or more, such as the store's pages, so that freeing them
  // returns memory to the OS. Keep smaller message buffers on the heap for reuse.
  'glibc.malloc.mmap_threshold=2000000',
  `glibc.malloc.trim_threshold=${32 * MIB}`,
].join(':');
/** Without a fixed threshold, glibc raises it to 32 MiB, and then keeps freed large messages. */
const FRUGAL_MALLOC_TUNABLES = [
  'glibc.malloc.mmap_threshold=2000000',
  `glibc.malloc.trim_threshold=${8 * MIB}`,
].join(':');

/** Adds the recommended options, except those already set in `execArgv` or NODE_OPTIONS. */
export function runtimeForNode(
  execArgv: readonly string[] = [],
  env: Variables = process.env,
  { cores, memoryBytes, nodeVersion }: Machine = thisMachine(),
): Runtime {
  const given = `${execArgv.join(' ')} ${env['NODE_OPTIONS'] ?? ''}`.replaceAll('_', '-');
  const isHeapSmall =
    memoryBytes > DEFAULT_HEAP_MEMORY_BYTES && !/max-(old-space|heap)/.test(given);
  const major = Number.parseInt(nodeVersion, 10);
  const isRaised = isHeapSmall && major >= RELAUNCHING_VERSION_MIN;
  const heap = isRaised ? [`--max-old-space-size=${Math.floor(memoryBytes / 2 / MIB)}`] : [];
  if (major < TUNED_VERSION_MIN) return { execArgv: [...heap, ...execArgv], env };
  const isAmple = memoryBytes >= AMPLE_BYTES;
  const options = [
    // Keep V8's compiler and GC threads from taking the event loop's core.
    `--v8-pool-size=${Math.max(1, Math.min(HELPER_THREADS_MAX, cores - 1))}`,
    // A small young generation is collected often, which frees dead Buffers sooner.
    '--max-semi-space-size=4',
    ...startupFlags(major, isAmple && !/old-space|heap-size/.test(given)),
  ];
  const missing = options.filter((option) => !given.includes(option.replace(/^--(no-)?|=.*/g, '')));
  return {
    execArgv: [...heap, ...missing, ...execArgv],
    env: { GLIBC_TUNABLES: isAmple ? MALLOC_TUNABLES : FRUGAL_MALLOC_TUNABLES, ...env },
  };
}

function thisMachine(): Machine {
  const memoryBytes = nodeMemory().bytes;
  return { nodeVersion: process.versions.node, cores: availableParallelism(), memoryBytes };
}
