// @cashe/server/runtime is internal: it may change in any release.
/**
 * @cashe/server/runtime: how Node.js is best started for a node. V8 and malloc read these options
 * only when a process starts; what each is worth stands in docs/performance.md, "The runtime".
 */
import { availableParallelism } from 'node:os';
import { nodeMemory } from './config/memory.js';

type Variables = Readonly<Record<string, string | undefined>>;

/** As `fork` of `node:child_process` takes them. */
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
/** As many as Node.js has by itself. */
const HELPER_THREADS_MAX = 4;
/** With less, no memory is given for speed: the formulas of config/memory.ts leave none. */
const AMPLE_BYTES = 2048 * MIB;

/** Other C libraries than glibc do not read them. */
const MALLOC_TUNABLES = [
  // One fault, and one place in the processor's tables, for each 2 MiB of entries.
  'glibc.malloc.hugetlb=1',
  // The engine's pages go back to the system at once; the buffers of messages are used again.
  'glibc.malloc.mmap_threshold=2000000',
  `glibc.malloc.trim_threshold=${32 * MIB}`,
].join(':');

/** Adds to what is given; an option that is stated there, or in NODE_OPTIONS, stays as it is. */
export function runtimeForNode(
  execArgv: readonly string[] = [],
  env: Variables = process.env,
  { cores, memoryBytes, nodeVersion }: Machine = thisMachine(),
): Runtime {
  // Another V8 may lack one of the options, and would not start.
  if (!nodeVersion.startsWith('24.')) return { execArgv, env };
  const stated = `${execArgv.join(' ')} ${env['NODE_OPTIONS'] ?? ''}`.replaceAll('_', '-');
  const isAmple = memoryBytes >= AMPLE_BYTES;
  const options = [
    // Compilers and collector leave a core to the loop.
    `--v8-pool-size=${Math.max(1, Math.min(HELPER_THREADS_MAX, cores - 1))}`,
    // Buffers are freed with the new objects that hold them, so those are collected early.
    '--max-semi-space-size=4',
    // Once a busy moment made V8 put some arrays among the old objects, all that they ever held
    // outlives them there: a follower copied every op it received.
    '--no-allocation-site-pretenuring',
    // Buffers count towards the heap's limit: a low one is reached several times a second.
    ...(isAmple && !/old-space|heap-size/.test(stated) ? ['--initial-old-space-size=128'] : []),
    // What elects and leads may have run last a week ago, and is waited for by everybody.
    '--no-flush-bytecode',
    '--max-inlined-bytecode-size-cumulative=2400',
  ];
  const missing = options.filter(
    (option) => !stated.includes(option.replace(/^--(no-)?|=.*/g, '')),
  );
  return {
    execArgv: [...missing, ...execArgv],
    env: isAmple ? { GLIBC_TUNABLES: MALLOC_TUNABLES, ...env } : env,
  };
}

function thisMachine(): Machine {
  const memoryBytes = nodeMemory().bytes;
  return { nodeVersion: process.versions.node, cores: availableParallelism(), memoryBytes };
}
