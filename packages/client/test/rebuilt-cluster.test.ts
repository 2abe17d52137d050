// A node is replaced by an empty one at the same address, whose revisions start again.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { createKeyv } from '@cashe/keyv';
import { startNode } from '@cashe/server';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { connect } from '../src/index.js';

jest.setTimeout(120_000);
const timeoutMs = 60_000;
let node: Awaited<ReturnType<typeof startNode>>;
const opened: { close(): Promise<void> }[] = [];

let dataDir: string;

async function start(listen: string): Promise<void> {
  dataDir = mkdtempSync(join(tmpdir(), 'cashe-rebuilt-'));
  node = await startNode({ dataDir, listen, raftListen: '127.0.0.1:0', drainMs: 100 });
  await node.ready;
}

async function stop(): Promise<void> {
  await node.stop();
  rmSync(dataDir, { recursive: true });
}

beforeEach(async () => start(`127.0.0.1:${(await freePorts(1))[0]}`));
afterEach(async () => {
  await Promise.all(opened.splice(0).map((one) => one.close()));
  await stop();
});

async function client() {
  const cashe = await connect({ endpoints: [node.clientAddress], timeoutMs, followRebuilds: true });
  opened.push(cashe);
  return cashe;
}

async function rebuild(): Promise<void> {
  await stop();
  await start(node.clientAddress);
}

it('lets Keyv go on with misses', async () => {
  const keyv = createKeyv({ endpoints: [node.clientAddress], timeoutMs }, { ttl: Infinity });
  opened.push({ close: () => keyv.disconnect() });
  await keyv.set('a', 1);
  await rebuild();
  expect(await keyv.get('a')).toBeUndefined();
  await keyv.set('a', 2);
  expect(await keyv.get('a')).toBe(2);
});

it("does not let an old lock release a new holder's, which has the same revision", async () => {
  const cashe = await client();
  const old = await cashe.lock('job', { ttlMs: 600_000 });
  await rebuild();
  const current = await (await client()).lock('job', { ttlMs: 600_000 });
  expect(current.token).toBe(old.token);
  await cashe.has('job');
  expect(await old.release()).toBe(false);
  expect(await current.release()).toBe(true);
});

it('does not cache a value that began to load before', async () => {
  const cashe = await client();
  await cashe.getOrSet('a', async () => {
    await rebuild();
    await cashe.has('a');
    return 'old';
  });
  expect(await cashe.get('a')).toBeUndefined();
});

it('reports gaps to watches and subscriptions, and keeps a near cache current', async () => {
  const cashe = await client();
  const near = cashe.namespace('n', { near: { maxStaleMs: 600_000 } });
  for (let count = 0; count < 10; count++) await near.set('a', 'old');
  const [watch, news] = [cashe.watch(), cashe.subscribe('news')];
  await Promise.all([watch.ready, news.ready]);
  await near.get('a');
  await rebuild();
  for (const events of [watch, news]) expect((await events.next()).value.kind).toBe('gap');
  const other = await client();
  await other.namespace('n').set('a', 'new');
  expect((await watch.next()).value).toMatchObject({ key: 'n:a', value: '"new"' });
  expect(await near.get('a')).toBe('new');
});
