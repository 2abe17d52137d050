/**
 * Lowers V8's optimization threshold from thousands of calls to hundreds. Most server code runs
 * only once per batch, so it is slow to become hot, and until it is optimized a `set` costs twice
 * the CPU time. The flag affects the whole process, so the CLI sets it and the embedding API does
 * not.
 */
import { setFlagsFromString } from 'node:v8';

/** By major version of Node.js. On 24, a lower value would skip the cheaper compiler, Maglev. */
export const earlyFlags: ReadonlyMap<string, string> = new Map([
  ['20', '--interrupt-budget=7000'],
  ['22', '--invocation-count-for-turbofan=300'],
  ['24', '--invocation-count-for-turbofan=1000'],
]);

/** Affects only functions that are compiled after this call. */
export function optimizeEarly(nodeVersion: string, isSharded = false): void {
  const [major = ''] = nodeVersion.split('.');
  // Shards run much more code. Compiling it twice would starve a node that starts under load.
  const flag = isSharded && major === '24' ? undefined : earlyFlags.get(major);
  if (flag !== undefined) setFlagsFromString(flag);
}
