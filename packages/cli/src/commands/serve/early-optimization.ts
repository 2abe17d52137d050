/**
 * V8 optimises a function after thousands of calls. With few callers most of a node's code runs
 * once per batch, and a set cost twice as much until then: here hundreds are enough
 * (docs/performance.md, "Few callers"). It holds for the whole process, so only the command line
 * asks for it.
 */
import { setFlagsFromString } from 'node:v8';

/** By major version of Node.js: each counts otherwise. */
export const earlyFlags: ReadonlyMap<string, string> = new Map([
  ['20', '--interrupt-budget=7000'],
  ['22', '--invocation-count-for-turbofan=300'],
  ['24', '--invocation-count-for-turbofan=300'],
]);

/** Holds for functions that are compiled from now on. */
export function optimizeEarly(nodeVersion: string): void {
  const flag = earlyFlags.get(nodeVersion.split('.', 1)[0] ?? '');
  if (flag !== undefined) setFlagsFromString(flag);
}
