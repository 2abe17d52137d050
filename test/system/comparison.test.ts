// Goal: a comparison with a real Redis prints rates and ratios, writes its plot and leaves nothing
// running or lying about. Method: the shortest possible one, with Debian's redis-server.
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';

const bench = join(__dirname, '../../tools/bench/dist/main.js');

it('Cashe beside Redis', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'cashe-comparison-'));
  const short = ['--callers=10', '--seconds=0.1', '--warm-up=0.05', '--rounds=2'];
  const args = ['--compare=redis', ...short, `--data-dir=${dir}`, `--plot=${dir}/plot.svg`];
  const output = await new Promise<string>((resolve, reject) => {
    execFile(process.execPath, [bench, ...args], (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(new Error(stderr, { cause: error }));
    });
  });
  for (const op of ['set', 'get']) {
    expect(output).toMatch(
      new RegExp(`^${op} +10 +[\\d,]+ +[\\d,]+ +[\\d.]+ \\([\\d.-]+\\)$`, 'm'),
    );
  }
  expect(readdirSync(dir)).toEqual(['plot.svg']);
  rmSync(dir, { recursive: true });
});
