// The store under Keyv 5, on the in-memory cluster. A system test runs Keyv's own suite
// against real nodes, under Keyv 5 and 6.
import type { Cashe } from '@cashe/client';
import { TestCluster } from '@cashe/testing';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Keyv } from 'keyv';
import { stopRealTime } from '../../testing/test/support/real-time.js';
import { CallOrder } from '../src/call-order.js';
import { createKeyv, KeyvCashe } from '../src/index.js';
import { expectCallOrder } from './support/call-order.js';
import { expectNoHiddenFailure } from './support/failures.js';

stopRealTime();

const forever = { ttl: Infinity };
const quiet = { throwOnErrors: false };
let cluster: TestCluster;
let client: Cashe<'bytes'>;

beforeEach(() => {
  cluster = new TestCluster();
  client = cluster.connect({ failOpen: true, values: 'bytes' });
});
afterEach(() => cluster.close());

/** Settles a call against a stopped cluster by advancing the clock past its deadline. */
async function timedOut(call) {
  let settled: object | undefined;
  call.then(
    (value) => (settled = { value }),
    (error) => (settled = { code: error.code }),
  );
  while (settled === undefined) await cluster.advance(10_000);
  return settled;
}

it('clears and iterates only its own namespace', async () => {
  const [outer, inner] = ['a', 'a:b'].map((namespace) =>
    createKeyv(client, { namespace, ...forever }),
  );
  await client.set('a:mine', 'not from Keyv');
  await outer.set('b:key', 1);
  await inner.set('key', 2);
  const seen = [];
  for await (const entry of outer.iterator()) seen.push(entry);
  expect(seen).toEqual([['b:key', 1]]);
  await outer.clear();
  await new KeyvCashe(client, quiet).clear();
  expect([await outer.get('b:key'), await inner.get('key')]).toEqual([undefined, 2]);
  expect(await client.has('a:mine')).toBe(true);
});

it('lets wrap skip the cluster once the breaker of its client is open', async () => {
  const keyv = createKeyv(cluster.connect({ breakAfterMs: 1_000 }), forever);
  await keyv.get('k');
  cluster.stop();
  await timedOut(keyv.get('k'));
  // The first call may be the breaker's probe.
  const probe = keyv.get('other').catch(() => {});
  let value: number | undefined;
  void keyv.wrap('k', () => 1).then((loaded) => (value = loaded));
  await cluster.advance(100);
  expect(value).toBe(1);
  await timedOut(probe);
});

it("exempts only data that never expires from the cluster's default TTL", async () => {
  await client.admin.changeSettings({ changes: { defaultTtlMs: 5_000 } });
  for (const ttl of [Infinity, 0]) await createKeyv(client, { ttl }).set(`${ttl}`, 'v');
  expect(await client.ttl('keyv:keyv:Infinity')).toBeNull();
  expect(await client.ttl('keyv:keyv:0')).toBe(5_000);
});

it('serves one namespace, which its instance may rename', async () => {
  const store = new KeyvCashe(client, quiet).on('error', () => {});
  const sessions = new Keyv({ store, useKeyPrefix: false });
  sessions.namespace = 'sessions';
  expect(() => new Keyv({ store, namespace: 'pages' })).toThrow('give each Keyv instance its own');
  await sessions.set('ada', 1);
  expect(await client.has('keyv:sessions:ada')).toBe(true);
});

it('lets the cluster expire entries, whatever number the TTL is', async () => {
  const keyv = createKeyv(client, { keyPrefix: 'app/', namespace: 'n', ttl: 0 });
  await keyv.set('past', 'old');
  const ttls = { fraction: 60_000.5, zero: 0, infinite: Infinity, huge: 1e30, past: -1 };
  await keyv.setMany(Object.entries(ttls).map(([key, ttl]) => ({ key, value: 'v', ttl })));
  const left = await Promise.all(Object.keys(ttls).map((key) => client.ttl(`app/n:${key}`)));
  expect(left).toEqual([expect.any(Number), null, null, null, undefined]);
  await cluster.advance(60_001);
  expect(await keyv.hasMany(['fraction', 'zero'])).toEqual([false, true]);
});

it.each([
  ['get', (keyv) => keyv.get('k')],
  ['getMany', async (keyv) => (await keyv.getMany(['k']))[0]],
  ['iterator', async (keyv) => (await keyv.iterator().next()).value],
])('%s of an expired entry sends no delete, which could remove a newer one', async (_, read) => {
  const keyv = createKeyv(client, forever);
  await keyv.store.set('k', await keyv.serializeData({ value: 'old', expires: 1 }), 60_000);
  expect(await read(keyv)).toBeUndefined();
  expect(await client.has('keyv:keyv:k')).toBe(true);
});

it("ignores an `expires` among the user's own fields", async () => {
  const keyv = createKeyv(client, forever);
  await keyv.set('k', { value: 0, expires: 1 });
  expect(await keyv.get('k')).toEqual({ value: 0, expires: 1 });
});

it('handles more keys than fit in one batch', async () => {
  const keyv = createKeyv(client, forever);
  const keys = Array.from({ length: 3_000 }, (_, index) => `k${index}`);
  await keyv.setMany(keys.map((key) => ({ key, value: key })));
  expect(await keyv.getMany(keys)).toEqual(keys);
  expect(await keyv.deleteMany(keys)).toBe(true);
  expect(await keyv.deleteMany(keys)).toBe(false);
});

it.each([
  ['getRaw', 'k', undefined],
  ['getMany', ['k', 'l'], [undefined, undefined]],
  ['getManyRaw', ['k'], [undefined]],
  ['has', 'k', false],
  ['hasMany', ['k', 'l'], [false, false]],
])('a failed %s emits one error, and follows throwOnErrors', async (method, keys, value) => {
  cluster.stop();
  for (const throwOnErrors of [true, false]) {
    const errors = [];
    const keyv = createKeyv(client, { ...forever, throwOnErrors });
    keyv.on('error', ({ code }) => errors.push({ code }));
    const outcome = await timedOut(keyv[method](keys));
    expect(errors).toEqual([{ code: expect.stringMatching(/UNAVAIL|DEADLINE/) }]);
    expect(outcome).toStrictEqual(throwOnErrors ? errors[0] : { value });
  }
});

it('rejects during an outage, even on a fail-open client, and recovers', async () => {
  const keyv = createKeyv(client, forever);
  await keyv.set('k', 'v');
  cluster.stop();
  for (const call of [() => keyv.get('k'), () => keyv.getMany(['k']), () => keyv.has('k')]) {
    expect(await timedOut(call())).toEqual({ code: expect.stringMatching(/UNAVAIL|DEADLINE/) });
  }
  cluster.start();
  await cluster.advance(60_000);
  expect(await keyv.get('k')).toBe('v');
});

it('never reports success for a write or removal that an outage has stopped', async () => {
  const keyv = createKeyv(client, forever);
  cluster.stop();
  const calls = [
    keyv.set('k', 1),
    keyv.setMany([{ key: 'k', value: 1 }]),
    keyv.delete('k'),
    keyv.deleteMany(['k']),
    keyv.clear(),
  ];
  const { value } = await timedOut(Promise.allSettled(calls));
  expect(value.map(({ status }) => status)).toEqual(calls.map(() => 'rejected'));
});

it('hides no failure from a caller, although `error` has a listener', async () => {
  const create = (connection, options) =>
    createKeyv(connection, { ...options, throwOnErrors: undefined });
  await expectNoHiddenFailure(cluster, create, (store) => store.on('error', () => {}));
});

it('names the NestJS version that it needs, if another Keyv takes it for a store', () => {
  const keyv = createKeyv(client, forever);
  expect(() => new keyv.constructor({ store: keyv })).toThrow('@nestjs/cache-manager to 3.1.3');
});

it('refuses a bare adapter, whose instance can hide failures, unless the user accepts that', () => {
  for (const options of [undefined, { throwOnErrors: true }])
    expect(() => new Keyv(new KeyvCashe(client, options))).toThrow('use createKeyv');
});

it('keeps the order of calls that are not awaited', () => expectCallOrder(client, createKeyv));

it('lets no call wait for the timeouts of several clears', async () => {
  const keyv = createKeyv(cluster.connect({ timeoutMs: 1_000 }), forever);
  await keyv.set('k', 'v');
  cluster.stop();
  const clears = Promise.allSettled(Array.from({ length: 20 }, () => keyv.clear()));
  let value: string | undefined;
  void keyv.wrap('k', () => 'loaded').then((loaded) => (value = loaded));
  for (let step = 0; step < 8; step++) await cluster.advance(500);
  expect(value).toBe('loaded');
  expect((await clears).map(({ status }) => status)).not.toContain('fulfilled');
});

it('rejects a call instead of letting too many wait', async () => {
  const order = new CallOrder(2);
  const calls = [undefined, ['a'], ['b'], ['c']].map((keys) =>
    order.run(keys, async () => order.arrive()).catch(({ code }) => code),
  );
  expect(await Promise.all(calls)).toEqual([undefined, undefined, undefined, 'RESOURCE_EXHAUSTED']);
});

it('applies overlapping calls on a key in their order', async () => {
  const store = new KeyvCashe(client, quiet);
  await Promise.all([store.set('cleared', 'old'), store.clear()]);
  await Promise.all([
    store.setMany(['replaced', 'deleted'].map((key) => ({ key, value: 'old' }))),
    store.set('replaced', 'new'),
    store.deleteMany(['deleted']),
  ]);
  expect(await store.getMany(['cleared', 'replaced', 'deleted'])).toEqual([
    undefined,
    'new',
    undefined,
  ]);
});

it('emits an error for a failed read that Keyv 5 returns as a miss', async () => {
  const errors = [];
  const keyv = new Keyv(new KeyvCashe(client, quiet)).on('error', (error) =>
    errors.push(error.name),
  );
  cluster.stop();
  await timedOut(keyv.get('k'));
  expect(errors).toEqual(['CasheError']);
});

it('leaves a shared client open when it disconnects', async () => {
  const keyv = createKeyv(client, forever);
  await keyv.disconnect();
  await expect(keyv.get('k')).rejects.toMatchObject({ code: 'CLOSED' });
  expect(await client.set('k', 'v')).toMatchObject({ applied: true });
});

it('names the cause of bad input', async () => {
  expect(() => new KeyvCashe(client, { keyPrefix: '' })).toThrow('a non-empty string');
  expect(() => new KeyvCashe(Promise.resolve(client))).toThrow('await it first');
  await expect(new KeyvCashe(client, quiet).set('k', {})).rejects.toThrow(
    'serialize values to strings',
  );
  await expect(createKeyv('redis://localhost', forever).get('k')).rejects.toThrow('cashe://');
  await expect(createKeyv({ endpoints: ['no port'] }, forever).get('k')).rejects.toThrow('no port');
});
