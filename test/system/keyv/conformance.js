// Runs under `node --test` against the cluster in CASHE_ENDPOINTS, once per major version of Keyv.
import { once } from 'node:events';
import { createServer } from 'node:net';
import { after, afterEach, beforeEach, describe, it } from 'node:test';
import { connect } from '@cashe/client';
import { createKeyv, KeyvCashe } from '@cashe/keyv';
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite';
import { createCache } from 'cache-manager';
import { Cacheable } from 'cacheable';
import { expect } from 'expect';
import { Keyv } from 'keyv';

const isKeyv6 = process.env.KEYV_MAJOR === '6';
const connection = { endpoints: process.env.CASHE_ENDPOINTS.split(','), timeoutMs: 100_000 };
const client = await connect(connection);
after(() => client.close());

// The suite is written for Keyv 5. These tests assert behavior of Keyv itself that 6 changed.
const onlyKeyv5 = new Set([
  '.deleteMany([keys]) with nonexistent keys resolves to false', // Now one result per key.
  'value can be BigInt using other serializer/deserializer', // The options are gone.
]);

/** The part of Vitest that the suite uses. */
const runner = {
  beforeEach,
  afterEach,
  it(title, test) {
    if (isKeyv6 && onlyKeyv5.has(title)) return;
    it(title, async () => {
      expect.extractExpectedAssertionsErrors(); // Resets the count of expect.assertions.
      await test({ expect });
      for (const { error } of expect.extractExpectedAssertionsErrors()) throw error;
    });
  },
};

describe('@keyv/test-suite', () => keyvTestSuite(runner, Keyv, () => new KeyvCashe(client)));
describe('iterators', () => keyvIteratorTests(runner, Keyv, () => new KeyvCashe(client)));

it('opens and closes its own connection, and stores the same keys under both versions', async () => {
  const keyv = createKeyv(connection, { namespace: 'own' });
  expect(await keyv.setMany([{ key: 'a', value: 1, ttl: 600_000 }])).toEqual([true]);
  const ttlMs = await client.ttl('keyv:own:a');
  expect(ttlMs).toBeGreaterThan(0);
  expect(ttlMs).toBeLessThanOrEqual(600_001);
  expect(await keyv.deleteMany(['a', 'b'])).toEqual(isKeyv6 ? [true, false] : false);
  await keyv.disconnect();
  await expect(keyv.get('a')).rejects.toMatchObject({ code: 'CLOSED' });
});

it('connects by URL', async (t) => {
  const keyv = createKeyv(`cashe://${process.env.CASHE_ENDPOINTS}`, { namespace: 'url' });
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
  const keyv = createKeyv({ endpoints: [`127.0.0.1:${dead.address().port}`], timeoutMs: 50 });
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
});

it('drops an outdated load and keeps two that agree', async () => {
  const options = { namespace: 'tokens', ttl: 600_000, loadMsMax: 600_000 };
  const keyv = createKeyv(client, options);
  await keyv.clear();
  await keyv.get('k');
  await keyv.delete('k');
  await keyv.set('k', 'old');
  expect(await keyv.getMany(['k'])).toEqual([undefined]);
  await keyv.get('k');
  for (const ttl of [600_000, 700_000]) await keyv.set('k', 'new', ttl);
  expect(await keyv.get('k')).toBe('new');
});

// These libraries depend on Keyv 5 and call methods that Keyv 6 changed.
if (!isKeyv6) {
  it('serves cache-manager', async () => {
    const cache = createCache({ stores: [createKeyv(client, { namespace: 'manager' })] });
    await cache.clear();
    expect(await cache.wrap('k', () => 'loaded', 600_000)).toBe('loaded');
    expect(await cache.wrap('k', () => 'loaded again', 600_000)).toBe('loaded');
    expect(await client.has('keyv:manager:k')).toBe(true);
  });

  it('serves cacheable', async () => {
    const open = () => new Cacheable({ secondary: createKeyv(client, { namespace: 'layered' }) });
    await open().set('k', 'shared', 600_000);
    expect(await open().get('k')).toBe('shared');
  });
}
