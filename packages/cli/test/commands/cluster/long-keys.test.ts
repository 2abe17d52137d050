// Keys of the greatest length, on each interface and through everything that copies keys.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { KEY_BYTES_MAX } from '@cashe/codec';
import { afterAll, expect, it } from '@jest/globals';
import { startRedisNodes } from '../../../../server/test/support/redis-nodes.js';
import { cashe as run } from '../../support/command.js';

const directory = mkdtempSync(join(tmpdir(), 'cashe-long-keys-'));
const cleanups = [() => rmSync(directory, { recursive: true })];
afterAll(async () => {
  for (const cleanup of cleanups.toReversed()) await cleanup();
});

// Each byte of the prefix takes three in a URL. Forty of these keys fill several pages of a scan.
const prefix = 'é'.repeat(KEY_BYTES_MAX / 2 - 1);
const keys = Array.from({ length: 40 }, (_, at) => `${prefix}${10 + at}`);
const binaryKey = '\xff'.repeat(KEY_BYTES_MAX);

it('serves, watches, scans, splits, backs up and restores them', async () => {
  const cluster = await startRedisNodes(1, { rest: '127.0.0.1:0' });
  cleanups.push(() => cluster.stop());
  const [node] = cluster.nodes;
  const cashe = await connect({ endpoints: [node.clientAddress], timeoutMs: 60_000 });
  cleanups.push(() => cashe.close());
  const redis = cluster.connect();
  const rest = (path, init = {}) => fetch(`http://${node.restAddress}/v1/${path}`, init);
  const endpoint = `--endpoint=${node.clientAddress}`;
  const expectAll = async () => {
    const found = [];
    for await (const { key } of cashe.scan({ prefix })) found.push(key);
    expect(found.join() === keys.join()).toBe(true);
    expect(await cashe.get(keys[39])).toBe('value');
    expect(await redis.call('HGET', binaryKey, 'field')).toBe('value');
  };

  const watch = cashe.watch({ prefix });
  await watch.ready;
  const put = await rest(`keys/${encodeURIComponent(keys[0])}`, { method: 'PUT', body: 'value' });
  expect(put.ok).toBe(true);
  for await (const { key } of watch) {
    expect(key === keys[0]).toBe(true);
    break;
  }
  await Promise.all(keys.slice(1).map((key) => cashe.set(key, 'value')));
  expect(await redis.pipeline('SELECT 3', ['HSET', binaryKey, 'field', 'value'])).toEqual([
    '+OK',
    1,
  ]);
  await expectAll();
  const query = new URLSearchParams({ prefix, start: keys[39] });
  expect((await (await rest(`keys?${query}`)).json()).keys).toHaveLength(1);

  await cashe.admin.splitGroup({ group: 0, into: 2 });
  await waitUntil('the split has ended', 60_000, async () =>
    (await cashe.admin.listMembers()).splitting === undefined ? true : undefined,
  );
  await expectAll();

  const file = join(directory, 'backup');
  expect(await run(['backup', file, endpoint])).toMatchObject({ code: 0 });
  expect(await redis.call('FLUSHALL')).toBe('+OK');
  expect(await run(['restore', file, endpoint])).toMatchObject({ code: 0 });
  await expectAll();
});
