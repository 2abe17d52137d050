import { TestCluster } from '@cashe/testing';
import { afterAll, expect, it } from '@jest/globals';
import { createKeyv, KeyvCashe } from '../src/index.js';

const cluster = new TestCluster();
afterAll(() => cluster.close());

it('rejects an option that would be ignored, and names its place', () => {
  const client = cluster.connect();
  expect(() => new KeyvCashe(client, { ttl: 500 })).toThrow('give Keyv the option ttl');
  expect(() => createKeyv(client, { ttlMs: 500 })).toThrow('use ttl');
  expect(() => createKeyv(client, { ttl: '1h' })).toThrow('a number of milliseconds');
  expect(() => createKeyv(client, { namspace: 'n' })).toThrow('namespace');
  expect(() => createKeyv(client)).toThrow('write createKeyv(url, { ttl: 60_000 })');
  for (const name of ['loadMsMax', 'skipFillsInOutage'])
    expect(() => createKeyv(client, { ttl: 1, [name]: 1 })).toThrow('store.wrap(key, load)');
  expect(createKeyv(client, { ttl: 1, stats: true, emitErrors: false }).stats.enabled).toBe(true);
});
