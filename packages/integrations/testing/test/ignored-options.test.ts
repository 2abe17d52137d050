// An option that asks for a TTL takes effect, is rejected or causes a warning. Otherwise its keys
// would silently never expire.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { TestCluster } from '../src/index.js';

let cluster: TestCluster;
let cashe: ReturnType<TestCluster['connect']>;
let warnings: unknown[];

beforeEach(() => {
  cluster = new TestCluster();
  cashe = cluster.connect({ timeoutMs: 60_000 });
  warnings = [];
  jest.spyOn(process, 'emitWarning').mockImplementation((text) => void warnings.push(text));
});
afterEach(() => {
  jest.restoreAllMocks();
  return cluster.close();
});

const names = ['ttl', 'maxAge', 'defaultTtlMs', 'defaultTTL', 'default_ttl', 'stdTTL', 'cacheTtl'];

describe.each([
  ['namespace', (options) => cashe.namespace('n', options).set('k', 1)],
  ['set', (options) => cashe.set('n:k', '1', options)],
  ['setMany', (options) => cashe.setMany({ 'n:k': '1' }, options)],
  ['increment', (options) => cashe.increment('n:k', 1, options)],
  ['getOrSet', (options) => cashe.getOrSet('n:k', () => '1', options)],
  ["a namespace's set", (options) => cashe.namespace('n').set('k', 1, options)],
  ["a namespace's setMany", (options) => cashe.namespace('n').setMany({ k: 1 }, options)],
  ["a namespace's increment", (options) => cashe.namespace('n').increment('k', 1, options)],
  ["a namespace's getOrSet", (options) => cashe.namespace('n').getOrSet('k', () => 1, options)],
])('%s', (_, write) => {
  it('rejects each name for a TTL, or stores the value and warns once', async () => {
    for (const name of names) {
      const twice = async () => [await write({ [name]: 500 }), await write({ [name]: 500 })];
      const error = await twice().then(
        () => undefined,
        ({ message }) => message,
      );
      // Earlier releases accepted all but these.
      expect(error !== undefined).toBe(name === 'ttl' || name === 'maxAge');
      const reports = error === undefined ? warnings.splice(0) : [error];
      expect(reports).toEqual([expect.stringMatching(`${name}.*ttlMs`)]);
    }
    expect(await cashe.ttl('n:k')).toBe(null);
  });

  it("does not warn beside ttlMs, or of an application's own properties", async () => {
    await write({ ttlMs: 600_000, defaultTtlMs: 500, owner: 'shop' });
    await write({ defaultTtlMs: 0 });
    expect(warnings).toEqual([]);
  });
});

it("warns of a call's and the cluster's options in a namespace", () => {
  cashe.namespace('n', { timeoutMs: 5, maxEntries: 5 });
  expect(warnings).toEqual([
    'namespace ignores the option timeoutMs; use it in each call',
    expect.stringContaining('maxEntries; use the cluster'),
  ]);
});

it("does not warn of node-redis's expiration if it takes effect", async () => {
  await cashe.set('k', 'v', { expiration: 'KEEPTTL' });
  expect(warnings).toEqual([]);
});
