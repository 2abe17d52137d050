/**
 * V8's undocumented flags. Node.js exits on an unknown one, so only tested versions get them.
 *
 * The others get only the documented options and the `malloc` settings.
 */
const TESTED_MAJORS: readonly number[] = [24, 26];

export function startupFlags(nodeMajor: number, maySizeHeap: boolean): string[] {
  if (!TESTED_MAJORS.includes(nodeMajor)) return [];
  return [
    // Otherwise a forced minor GC ends a major one's concurrent marking in one long pause, which
    // also drops the hidden classes of short-lived objects, and the optimized code that uses them.
    // The V8 of Node.js 26 no longer has this flag.
    ...(nodeMajor === 24 ? ['--no-separate-gc-phases'] : []),
    // Disable pretenuring. After a load spike, it can make V8 allocate short-lived arrays in the
    // old generation. Everything they refer to then survives minor GCs, including each op that a
    // follower receives.
    '--no-allocation-site-pretenuring',
    // Buffers count toward the heap limit. A low initial limit causes several major GCs a second.
    ...(maySizeHeap ? ['--initial-old-space-size=128'] : []),
    // Keep the bytecode of rarely run code, so that an election does not wait for recompilation.
    '--no-flush-bytecode',
    // Let a hot function inline more of what it calls: the request path has many small functions.
    '--max-inlined-bytecode-size-cumulative=2400',
  ];
}
