import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ClusterProcess, ownCommand } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterEach, expect, it, jest } from '@jest/globals';

jest.setTimeout(400_000);
const timeoutMs = 60_000;
const cleanups: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function start(args: string[]) {
  const cluster = await ClusterProcess.start({ size: 1, args });
  cleanups.push(() => cluster.stop('kill'));
  const { dir, endpoints } = cluster;
  const cashe = await connect({ endpoints, timeoutMs });
  cleanups.push(() => cashe.close());
  const run = (...words: string[]) =>
    promisify(execFile)(process.execPath, [ownCommand, ...words, `--endpoint=${endpoints[0]}`]);
  return { cashe, dir, run };
}

it('moves a sharded cluster to that hash by backup and restore', async () => {
  const [from, to] = [
    await start(['--groups=2']),
    await start(['--groups=3', '--slot-hash=redis']),
  ];
  const keys = Array.from({ length: 50 }, (_, at) => `${at % 2 ? 'job' : 'é'}:${at}`);
  await from.cashe.admin.changeSettings({ changes: { keyGroups: 'job:*' } });
  await from.cashe.setMany(keys.map((key) => ({ key, value: key })));
  await Promise.all(keys.map((key) => from.cashe.commands.rpush(`${key}:list`, key)));
  const file = join(from.dir, 'backup');
  await from.run('backup', file);
  await to.run('restore', file);
  expect(await Promise.all(keys.map((key) => to.cashe.get(key)))).toEqual(keys);
  expect(await Promise.all(keys.map((key) => to.cashe.commands.lpop(`${key}:list`)))).toEqual(keys);
  await to.cashe.clear({ all: true });
  expect(await to.cashe.commands.dbsize()).toBe(0);
});
