// What the reads of a namespace with `near` see, and what they cost.
import { bytesCodec } from '@cashe/client';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { TestCluster } from '../src/index.js';
import { TestNode } from '../src/node.js';
import { gated } from './support/gated.js';
import { stopRealTime } from './support/real-time.js';

stopRealTime();

let cluster: TestCluster;
let cashe: ReturnType<TestCluster['connect']>;
let other: typeof cashe;

beforeEach(() => {
  cluster = new TestCluster({ capacity: 50 });
  [cashe, other] = [cluster.connect(), cluster.connect()];
});
afterEach(() => cluster.close());

/** Returns a namespace that has the keys `a` and `b` in memory, with the value 1. */
async function warm(near = true, name = 'rows') {
  const rows = cashe.namespace(name, { near });
  for (const key of ['a', 'b']) await rows.getOrSet(key, () => 1, { tags: [key] });
  return rows;
}

async function requestsOf(run) {
  const handle = jest.spyOn(TestNode.prototype, 'handle');
  await run();
  const count = handle.mock.calls.length;
  handle.mockRestore();
  return count;
}

const removals = {
  delete: (from) => from.delete('rows:a'),
  invalidateTag: (from) => from.invalidateTag('rows:a'),
  clear: (from) => from.clear({ prefix: 'rows:a' }),
  'a script': (from) => from.commands.execute(['EVAL', "redis.call('DEL', 'rows:a')", '0']),
  'a shorter TTL': (from) => from.touch('rows:a', { ttlMs: 1 }).then(() => cluster.advance(2)),
};

it.each(Object.keys(removals))("sees another client's %s, and keeps the rest", async (name) => {
  const rows = await warm();
  await removals[name](other);
  expect(await rows.getMany(['a', 'b'])).toEqual([undefined, 1]);
  expect(rows.stats().localHits).toBe(1);
});

it.each(Object.keys(removals))('sees its own %s inside a scope', async (name) => {
  const rows = await warm();
  await cashe.scope(async () => {
    expect(await rows.get('a')).toBe(1);
    await removals[name](cashe);
    expect(await rows.getMany(['a', 'b'])).toEqual([undefined, 1]);
  });
  expect(rows.stats().localHits).toBe(2);
});

it('needs one request for all hits of a scope, and none with maxStaleMs', async () => {
  const [rows, pages] = [await warm(), await warm(true, 'pages')];
  const read = async (...spaces) => {
    for (const space of spaces) for (const key of ['a', 'b']) expect(await space.get(key)).toBe(1);
  };
  expect(await requestsOf(() => read(rows, pages))).toBe(4);
  expect(await requestsOf(() => cashe.scope(() => read(rows, pages)))).toBe(1);
  const bounded = await warm({ maxStaleMs: 500 }, 'flags');
  expect(await requestsOf(() => read(bounded))).toBe(0);
});

it.each([
  ['a second', () => cluster.advance(1_001)],
  ['a lock', () => cashe.lock('lock')],
])('starts a scope again after %s', async (_name, event) => {
  const rows = await warm();
  await cashe.scope(async () => {
    await rows.get('a');
    await other.set('rows:a', '2');
    expect(await rows.get('a')).toBe(1);
    await event();
    expect(await rows.get('a')).toBe(2);
  });
});

it.each([true, { maxStaleMs: 60_000 }])('gives a loader current values with %j', async (near) => {
  const rows = await warm(near);
  await cashe.scope(async () => {
    await rows.get('a');
    await other.invalidateTag('rows:a');
    const load = async () => `${await rows.get('a')}`;
    expect(await cashe.getOrSet('page', load)).toBe('undefined');
  });
});

it('serves a hit while a loader runs', async () => {
  const view = await warm({ maxStaleMs: 60_000 });
  await view.get('a');
  const { finish, load } = gated();
  const report = cashe.getOrSet('report', load);
  await cluster.advance(0);
  expect([finish.length, await requestsOf(() => cashe.scope(() => view.get('a')))]).toEqual([1, 0]);
  finish[0]('text');
  expect([await report, await other.get('report')]).toEqual(['text', 'text']);
});

it('stores a load that began while a hit waited for a change log', async () => {
  const catchUp = jest.fn(async () => undefined);
  const changeLog = { position: () => 'start', isCurrent: () => true };
  const source = cashe.addSource({ name: 'log', maxLagMs: 0, catchUp, changeLog });
  const row = cashe.cached('row', () => source.currentLoad().dependOn(['row']));
  await row();
  await cluster.advance(1);
  const [log, query] = [gated(), gated()];
  catchUp.mockImplementationOnce(log.load);
  const hit = row();
  while (log.finish.length === 0) await cluster.advance(0);
  const report = cashe.getOrSet('report', query.load);
  await cluster.advance(0);
  log.finish[0]();
  await hit;
  query.finish[0]('text');
  expect([await report, await other.get('report')]).toEqual(['text', 'text']);
  expect(row.stats().localHits).toBe(1);
});

it('keeps maxStaleMs in an outage', async () => {
  const rows = await warm({ maxStaleMs: 500 });
  cluster.stop();
  await cluster.advance(400);
  expect(await rows.get('a')).toBe(1);
  await cluster.advance(101);
  const controller = new AbortController();
  const calls = [{}, { failOpen: true }, { signal: controller.signal }].map((options) =>
    rows.get('a', { timeoutMs: 300, ...options }).catch(({ code }) => code),
  );
  controller.abort();
  await cluster.advance(500);
  expect(await Promise.all(calls)).toEqual(['DEADLINE_EXCEEDED', undefined, 'ABORTED']);
});

it.each([
  [undefined, [1]],
  [bytesCodec, Uint8Array.of(1)],
])('gives each caller its own value', async (codec, value) => {
  const rows = cashe.namespace('rows', { near: true, codec });
  await rows.set('k', value);
  for (let count = 0; count < 3; count++) expect((await rows.get('k'))[0]++).toBe(1);
  expect(rows.stats().localHits).toBe(2);
});

it('copies the nested members of a value, whatever their names', async () => {
  const text = '{"list":[{"n":1},null],"__proto__":{"n":1}}';
  await cashe.set('rows:k', text);
  const rows = cashe.namespace('rows', { near: true });
  for (let count = 0; count < 3; count++) {
    const value = await rows.get('k');
    expect(JSON.stringify(value)).toBe(text);
    value.list[0].n++;
    Object.values(value)[1].n++;
  }
});

it('keeps all namespaces within one limit', async () => {
  const small = cluster.connect({ nearMaxBytes: 50_000 });
  const read = (at) =>
    small.namespace(`tenant${at}`, { near: true }).getOrSet('k', () => 'x'.repeat(20_000));
  for (const at of [1, 2, 1, 3, 1, 2]) await read(at);
  expect(small.stats()).toMatchObject({ misses: 3, localHits: 2, hits: 1 });
});

it('follows the changes of more namespaces than a sync can list', async () => {
  for (let at = 0; at < 100; at++) cashe.namespace(`tenant${at}`, { near: true });
  const rows = await warm();
  await other.delete('rows:a');
  expect([await rows.getMany(['a', 'b']), rows.stats().localHits]).toEqual([[undefined, 1], 1]);
});

it('protects its hot keys from eviction', async () => {
  const view = await warm();
  for (let second = 0; second < 12; second++) {
    await view.get('a');
    await other.setMany(Array.from({ length: 10 }, (_, at) => [`cold ${second} ${at}`, 'v']));
    await cluster.advance(1_001);
  }
  expect(await other.getMany(['rows:a', 'rows:b'])).toEqual(['1', undefined]);
  expect(cashe.stats().localHits).toBeGreaterThan(10);
});

it('serves nothing after close, and rejects unknown options', async () => {
  const rows = await warm({ maxStaleMs: 60_000 });
  expect(() => cashe.namespace('x', { near: { maxStale: 5 } })).toThrow('did you mean maxStaleMs');
  await cashe.close();
  await expect(rows.get('a')).rejects.toMatchObject({ code: 'CLOSED' });
});
