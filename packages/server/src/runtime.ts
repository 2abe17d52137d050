// @cashe/server/runtime is internal: it may change in any release.
/**
 * What starts a server process: the launcher, and the recommended V8 flags and malloc settings.
 * These take effect only at process start. See docs/internals/requests.md#performance-decisions.
 */
import { availableParallelism } from 'node:os';
import { nodeMemory } from './config/memory.js';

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
  const isRaised = isHeapSmall && Number.parseInt(nodeVersion, 10) >= RELAUNCHING_VERSION_MIN;
  const heap = isRaised ? [`--max-old-space-size=${Math.floor(memoryBytes / 2 / MIB)}`] : [];
  // Other Node.js versions may not know one of the other flags and would fail to start.
  if (!nodeVersion.startsWith('24.')) return { execArgv: [...heap, ...execArgv], env };
  const isAmple = memoryBytes >= AMPLE_BYTES;
  const options = [
    // Keep V8's compiler and GC threads from taking the event loop's core.
    `--v8-pool-size=${Math.max(1, Math.min(HELPER_THREADS_MAX, cores - 1))}`,
    // A small young generation is collected often, which frees dead Buffers sooner.
    '--max-semi-space-size=4',
    // Otherwise a forced minor GC ends a major one's concurrent marking in one long pause, which
    // also drops the hidden classes of short-lived objects, and the optimized code that uses them.
    '--no-separate-gc-phases',
    // Disable pretenuring. After a load spike, it can make V8 allocate short-lived arrays in the
    // old generation. Everything they refer to then survives minor GCs, including each op that a
    // follower receives.
    '--no-allocation-site-pretenuring',
    // Buffers count toward the heap limit. A low initial limit causes several major GCs a second.
    ...(isAmple && !/old-space|heap-size/.test(given) ? ['--initial-old-space-size=128'] : []),
    // Keep the bytecode of rarely run code, so that an election does not wait for recompilation.
    '--no-flush-bytecode',
    // Let a hot function inline more of what it calls: the request path has many small functions.
    '--max-inlined-bytecode-size-cumulative=2400',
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
