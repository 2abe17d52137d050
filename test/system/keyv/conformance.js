// Runs under `node --test` against the cluster in CASHE_ENDPOINTS, once per major version of Keyv.
import { once } from 'node:events';
import { createServer } from 'node:net';
import { after, afterEach, beforeEach, describe, it } from 'node:test';
import { connect } from '@cashe/client';
import { createKeyv, KeyvCashe } from '@cashe/keyv';
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite';
import { expect } from 'expect';
import { Keyv } from 'keyv';

const isKeyv6 = process.env.KEYV_MAJOR === '6';
const { createCache } = await import(isKeyv6 ? 'cache-manager' : 'cache-manager7');
const connection = { endpoints: process.env.CASHE_ENDPOINTS.split(','), timeoutMs: 100_000 };
const client = await connect(connection);
after(() => client.close());
const ttl = 600_000;
const adapter = () => new KeyvCashe(client, { throwOnErrors: false });

// The suite is written for Keyv 5. These tests assert behavior of Keyv itself that 6 changed.
const onlyKeyv5 = new Set([
  '.deleteMany([keys]) with nonexistent keys resolves to false', // Now one result per key.
  'value can be BigInt using other serializer/deserializer', // The options are gone.
]);

// This puts two namespaces on one store, which the store rejects. A test below takes its place.
const sharesStore = "iterator() doesn't yield values from other namespaces";

/** The part of Vitest that the suite uses. */
const runner = {
  beforeEach,
  afterEach,
  it(title, test) {
    if (title === sharesStore || (isKeyv6 && onlyKeyv5.has(title))) return;
    it(title, async () => {
      expect.extractExpectedAssertionsErrors(); // Resets the count of expect.assertions.
      await test({ expect });
      for (const { error } of expect.extractExpectedAssertionsErrors()) throw error;
    });
  },
};

describe('@keyv/test-suite', () => keyvTestSuite(runner, Keyv, () => adapter()));
describe('iterators', () => keyvIteratorTests(runner, Keyv, () => adapter()));

it('opens and closes its own connection, and stores the same keys under both versions', async () => {
  const keyv = createKeyv(connection, { namespace: 'own', ttl: Infinity });
  expect(await keyv.setMany([{ key: 'a', value: 1, ttl: 600_000 }])).toEqual([true]);
  const ttlMs = await client.ttl('keyv:own:a');
  expect(ttlMs).toBeGreaterThan(0);
  expect(ttlMs).toBeLessThanOrEqual(600_001);
  expect(await keyv.deleteMany(['a', 'b'])).toEqual(isKeyv6 ? [true, false] : false);
  await keyv.disconnect();
  await expect(keyv.get('a')).rejects.toMatchObject({ code: 'CLOSED' });
});

it('connects by URL', async (t) => {
  const keyv = createKeyv(`cashe://${process.env.CASHE_ENDPOINTS}`, { namespace: 'url', ttl });
  t.after(() => keyv.disconnect());
  // A URL carries no timeout, and the default can be too short on a loaded machine.
  const stored = () =>
    keyv
      .set('k', 1)
      .catch((error) =>
        /DEADLINE|UNKNOWN|UNAVAILABLE/.test(error.code) ? false : Promise.reject(error),
      );
  let attempts = 0;
  while (!(await stored())) expect(++attempts).toBeLessThan(20);
  expect(await client.delete('keyv:url:k')).toBe(true);
});

it('reports an outage on every call, and emits each failure once', async (t) => {
  const dead = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  await once(dead, 'listening');
  const down = { endpoints: [`127.0.0.1:${dead.address().port}`], timeoutMs: 50 };
  const keyv = createKeyv(down, { ttl });
  t.after(() => keyv.disconnect().finally(() => dead.close()));
  const calls = [
    () => keyv.get('k'),
    () => keyv.getMany(['k']),
    () => keyv.has('k'),
    () => keyv.hasMany(['k']),
    () => keyv.set('k', 1),
    () => keyv.setMany([{ key: 'k', value: 1 }]),
    () => keyv.delete('k'),
    () => keyv.deleteMany(['k']),
    () => keyv.clear(),
    () => keyv.iterator().next(),
  ];
  for (const call of calls) await expect(call()).rejects.toMatchObject({ name: 'CasheError' });
  const errors = [];
  keyv.on('error', (error) => errors.push(error.name));
  await keyv.get('k').catch(() => {});
  expect(errors).toEqual(['CasheError']);
  expect(await keyv.wrap('k', () => 'loaded')).toBe('loaded');

  // The test runner fails on an unhandled rejection.
  const quiet = createKeyv(down, { ttl, throwOnErrors: false });
  t.after(() => quiet.disconnect());
  const cache = createCache({ stores: [quiet], nonBlocking: true });
  await Promise.all([cache.set('k', 1), cache.del('k'), cache.mdel(['k']), cache.clear()]);
  expect(await quiet.set('k', 1)).toBe(false);
  expect(await quiet.delete('k')).toBe(false);
});

it('iterates over its own namespace only', async () => {
  const open = (namespace) => new Keyv({ store: adapter(), namespace });
  const [own, other] = [open('listed'), open('listed-not')];
  await own.clear();
  await Promise.all([own.set('k', 'own'), other.set('k', 'other')]);
  const entries = [];
  for await (const entry of own.iterator()) entries.push(entry);
  expect(entries).toEqual([['k', 'own']]);
});

it('rejects a second namespace on one store', () => {
  for (const first of [{ namespace: 'sessions' }, {}]) {
    const store = adapter();
    new Keyv({ store, ...first });
    expect(() => new Keyv({ store, namespace: 'pages' })).toThrow('serves one namespace');
  }
});

it('has a wrap that reads and writes the entries of its instance', async () => {
  const reverse = async (text) => [...text].reverse().join('');
  const options = isKeyv6
    ? { sanitize: { keys: true }, encryption: { encrypt: reverse, decrypt: reverse } }
    : { useKeyPrefix: true, compression: { compress: reverse, decompress: reverse } };
  const keyv = createKeyv(client, { namespace: 'formats', ttl, ...options });
  await keyv.clear();
  await keyv.wrap('../k;', () => keyv.delete('../k;').then(() => 'old'));
  expect([await keyv.wrap('../k;', () => 'new'), await keyv.get('../k;')]).toEqual(['new', 'new']);
});

it('serves cache-manager', async () => {
  const cache = createCache({ stores: [createKeyv(client, { namespace: 'manager', ttl })] });
  await cache.clear();
  expect(await cache.wrap('k', () => 'loaded')).toBe('loaded');
  expect(await cache.wrap('k', () => 'loaded again')).toBe('loaded');
  expect(await client.has('keyv:manager:k')).toBe(true);
});

it("lets no mset of cache-manager's nonBlocking undo a later del", async () => {
  const store = createKeyv(client, { namespace: 'unawaited', ttl });
  const cache = createCache({ stores: [store], nonBlocking: true });
  await cache.mset(['deleted', 'kept'].map((key) => ({ key, value: 1 })));
  await cache.del('deleted');
  expect([await cache.get('kept'), await cache.get('deleted')]).toEqual([1, undefined]);
});

it('serves cacheable', async () => {
  const { Cacheable } = await import(isKeyv6 ? 'cacheable' : 'cacheable2');
  const primary = () => createKeyv(client, { namespace: 'layered', ttl });
  await new Cacheable({ primary: primary() }).set('k', 'shared');
  expect(await new Cacheable({ primary: primary() }).get('k')).toBe('shared');
  expect(await client.ttl('keyv:layered:k')).toBeGreaterThan(0);
});

it('keeps no result of wrap with a TTL of 0, whatever set does', async () => {
  const keyv = createKeyv(client, { namespace: 'zero', ttl });
  await keyv.clear();
  await keyv.set('set', 1, 0);
  expect(await keyv.wrap('wrap', () => 1, 0)).toBe(1);
  expect(await keyv.hasMany(['set', 'wrap'])).toEqual([!isKeyv6, false]);
  // As the store's default, 0 means "no TTL" in both versions.
  await createKeyv(client, { namespace: 'zero', ttl: 0 }).wrap('default', () => 1);
  expect(await keyv.has('default')).toBe(true);
});
