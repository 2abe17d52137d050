import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ClusterProcess, ownCommand } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterEach, expect, it, jest } from '@jest/globals';
import { builtSdk, sdkOf } from './releases.js';

jest.setTimeout(400_000);
const timeoutMs = 60_000;
const cleanups: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function start(args: string[], sdk = { connect }) {
  const cluster = await ClusterProcess.start({ size: 1, args });
  cleanups.push(() => cluster.stop('kill'));
  const { dir, endpoints } = cluster;
  const cashe = await sdk.connect({ endpoints, timeoutMs });
  cleanups.push(() => cashe.close());
  const run = (...words: string[]) =>
    promisify(execFile)(process.execPath, [ownCommand, ...words, `--endpoint=${endpoints[0]}`]);
  return { cashe, dir, endpoints, run };
}

it('warns of an SDK that does not know the hash of Redis, then rejects its calls', async () => {
  const sdk = sdkOf(builtSdk('0.6.0'));
  const { cashe, endpoints, run } = await start([], sdk);
  const change = ['config', 'set', 'cluster.slot_hash', 'redis'];
  await expect(run(...change)).rejects.toThrow(/SDKs before 0.7.0 are connected/);
  await cashe.set('key', 'value');
  await run(...change, '--force');
  const later = await sdk.connect({ endpoints, timeoutMs });
  cleanups.push(() => later.close());
  const advice = /INVALID_ARGUMENT.*upgrade @cashe.client/;
  for (const client of [cashe, later]) {
    await expect(client.get('key')).rejects.toThrow(advice);
    await expect(client.set('key', 'other')).rejects.toThrow(advice);
    await expect(client.commands.incr('count')).rejects.toThrow(advice);
  }
});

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
