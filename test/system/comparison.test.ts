// Runs the shortest possible benchmark against a real redis-server. It must print rates and ratios,
// write its plot, and leave no processes or files behind.
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';

const bench = join(__dirname, '../../tools/bench/dist/main.js');

it('compares Cashe with Redis', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'cashe-comparison-'));
  const short = ['--callers=10', '--clients=3', '--seconds=0.1', '--warm-up=0.05', '--rounds=2'];
  const args = ['--compare=redis', ...short, `--data-dir=${dir}`, `--plot=${dir}/plot.svg`];
  const output = await new Promise<string>((resolve, reject) => {
    execFile(process.execPath, [bench, ...args], (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(new Error(stderr, { cause: error }));
    });
  });
  for (const op of ['set', 'get']) {
    for (const workload of ['1 client × 10', '3 clients × 1']) {
      const row = `^\\| ${op}, ${workload} (\\| +[\\d,]+ ){2}\\| +[\\d.]+ \\([\\d.-]+\\) \\|$`;
      expect(output).toMatch(new RegExp(row, 'm'));
    }
  }
  expect(readdirSync(dir)).toEqual(['plot.svg']);
  rmSync(dir, { recursive: true });
});
