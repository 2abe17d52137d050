// Measures the memory of near caches in a process of its own, where nothing else frees any.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';

/** With these flags, a collection frees all garbage at once, and no code. */
const flags = [
  '--expose-gc',
  '--single-threaded',
  '--no-flush-bytecode',
  '--retain-maps-for-n-gc=0',
];

it('keeps a near cache within 1.5 times its limit, whatever the shape of its values', () => {
  const program = join(__dirname, 'support/near-memory.mjs');
  const ratios: { ratio: number }[] = JSON.parse(
    execFileSync(process.execPath, [...flags, program], { encoding: 'utf8' }),
  );
  expect(ratios).toHaveLength(15);
  expect(ratios.filter(({ ratio }) => ratio > 1.5 || ratio < 0.3)).toEqual([]);
}, 120_000);
