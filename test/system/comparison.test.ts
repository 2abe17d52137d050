// Runs the shortest possible benchmark against a real etcd and a real redis-server.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from '@jest/globals';

const bench = join(__dirname, '../../tools/bench/dist/main.js');

it('measures all nodes, TLS and the clients beside etcd and Redis', async () => {
  const cases = '--cases=set-64b-all-5,set-64b-tls,clients-get-64b-16';
  const args = [bench, 'grpc', cases, '--seconds=0.05', '--warm-up=0.05', '--rounds=1'];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  expect(stdout).toMatch(/^etcd 3\.\d+\.\d+ /m);
  expect(stdout).toMatch(/^Sets and quorum gets: [\d.]+ to [\d.]+ times .* loses \d of 2\.$/m);
  expect(stdout).toMatch(/SDK \| +Generated client \| +Stubs on all nodes \| +One Redis \|$/m);
  const rows = stdout.match(/^\| ([gs]et )?64 B.*/gm) ?? [];
  // The unary cases have a table of rates and one of CPU times.
  expect(rows).toHaveLength(5);
  const cells = rows.flatMap((row) => row.split('|').slice(2, -1));
  expect(cells.filter((cell) => !/^ +[\d.,]+( \([\d.,-]+\))? $/.test(cell))).toEqual([]);
});
