/**
 * Lowers V8's optimization threshold from thousands of calls to hundreds. Most server code runs
 * only once per batch, so it is slow to become hot, and until it is optimized a `set` costs twice
 * the CPU time. The flag affects the whole process, so the CLI sets it and the embedding API does
 * not.
 */
import { setFlagsFromString } from 'node:v8';

/**
 * By major version of Node.js. Later ones run a cheaper compiler, Maglev, just as early. Skipping
 * it would spend half of a restarted node's CPU time on compiling, for minutes.
 */
export const earlyFlags: ReadonlyMap<string, string> = new Map([
  ['20', '--interrupt-budget=7000'],
  ['22', '--invocation-count-for-turbofan=300'],
]);

/** Affects only functions that are compiled after this call. */
export function optimizeEarly(nodeVersion: string): void {
  const flag = earlyFlags.get(nodeVersion.split('.', 1)[0] ?? '');
  if (flag !== undefined) setFlagsFromString(flag);
}
