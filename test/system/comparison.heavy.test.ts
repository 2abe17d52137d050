// Runs the shortest possible benchmark against a real redis-server.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from '@jest/globals';

const bench = join(__dirname, '../../tools/bench/dist/main.js');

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
