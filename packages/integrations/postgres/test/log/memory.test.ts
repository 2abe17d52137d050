import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';

it('keeps results within 1.5 times nearMaxBytes, however many rows they depend on', () => {
  const flags = ['--expose-gc', '--single-threaded', '--no-flush-bytecode'];
  const output = execFileSync(process.execPath, [...flags, join(__dirname, 'memory.mjs')]);
  const ratios: { ratio: number }[] = JSON.parse(String(output));
  expect(ratios).toHaveLength(4);
  expect(ratios.filter(({ ratio }) => ratio > 1.5 || ratio < 0.3)).toEqual([]);
}, 120_000);
