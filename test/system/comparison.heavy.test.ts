// Runs the shortest possible benchmark against a real redis-server. It must print rates and ratios,
// write its plot, and leave no processes or files behind.
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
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

it('runs the applications on a full cache through every client', async () => {
  const cases = ['--cases=pages,requests', '--systems=sdk,port,grpc,redis', '--cache-mib=16'];
  const short = ['--app-seconds=0.3', '--warm-up=0.05', '--rounds=1'];
  const args = ['workloads', ...cases, ...short, '--pages-rate=500', '--requests-rate=150'];
  const { stdout } = await promisify(execFile)(process.execPath, [bench, ...args]);
  const rows = stdout.match(/^\| (pages|requests) .*/gm);
  expect(rows).toHaveLength(8);
  for (const row of rows) {
    // About a thousand of the 50,000 pages fit, and they get two thirds of the reads.
    const hitRatio = Number(row.split('|').at(-4));
    expect(hitRatio).toBeGreaterThan(0.2);
    expect(hitRatio).toBeLessThan(0.95);
  }
});
