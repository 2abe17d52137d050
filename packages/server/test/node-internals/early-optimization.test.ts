/**
 * A child process counts the calls until V8 optimizes a function. It compiles synchronously, so
 * that the count does not depend on timing.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it } from '@jest/globals';
import { earlyFlags } from '../../src/node-internals/early-optimization.js';

const BUILT = pathToFileURL(
  join(__dirname, '../../dist/node-internals/early-optimization.js'),
).href;
const CALLS_MAX = 1_000_000;

const COUNT = `
  let calls = 0;
  const add = (a, b) => (a < b ? a + b : b - a);
  while (calls < ${CALLS_MAX} && !%ActiveTierIsTurbofan(add)) {
    calls += 1;
    add(calls, 7);
  }
  console.log(calls);`;

function callsUntilOptimized(before: string): number {
  const flags = ['--allow-natives-syntax', '--no-concurrent-recompilation'];
  const code = ['--input-type=module', '--eval', `${before}${COUNT}`];
  return Number(execFileSync(process.execPath, [...flags, ...code], { encoding: 'utf8' }));
}

it.each([false, true])('makes V8 optimize a function sooner (sharded: %s)', (isSharded) => {
  const [major = ''] = process.versions.node.split('.');
  const early = callsUntilOptimized(
    `const { optimizeEarly } = await import('${BUILT}');
    optimizeEarly(process.versions.node, ${isSharded});`,
  );
  const usual = callsUntilOptimized('');
  if (earlyFlags.has(major) && !(isSharded && major === '24')) {
    expect(usual).toBeLessThan(CALLS_MAX);
    expect(early).toBeLessThan(usual / (major === '24' ? 2 : 3));
  } else {
    expect(early).toBe(usual);
  }
});
