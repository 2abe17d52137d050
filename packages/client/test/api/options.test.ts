// An unknown option, or one with a wrong value, is rejected by name
// before anything is sent. The client runs over a core that only counts what is submitted.

import type { Core } from '@cashe/engine';
import { describe, expect, it } from '@jest/globals';
import { createSessionStore } from '../../src/adapters/express-session.js';
import { createCacheHandler } from '../../src/adapters/next/index.js';
import { Cashe } from '../../src/api/cashe.js';
import { createCaching } from '../../src/caching/caching.js';
import { Invalidations } from '../../src/caching/invalidations.js';
import { type CasheError, connect } from '../../src/index.js';
import { Locks } from '../../src/locks/locks.js';
import { globalTime } from '../support/global-time.js';

let submitted = 0;
const core: Partial<Core> = {
  hasRoom: () => true,
  onRebuilt: () => undefined,
  submit: () => {
    submitted += 1;
    throw new Error('an op was submitted');
  },
};
const settings = {
  values: 'string',
  timeoutMs: 5_000,
  closeTimeoutMs: 0,
  time: globalTime,
} as const;
const cashe = new Cashe(core as Core, { ...settings, createCaching, Invalidations, Locks });

/** The client as untyped JavaScript sees it: any arguments can be passed. */
type Loose = Readonly<Record<string, (...args: readonly unknown[]) => Promise<unknown>>>;
const loose = {
  set: (...args) => Reflect.apply(cashe.set, cashe, args),
  get: (...args) => Reflect.apply(cashe.get, cashe, args),
  getEntry: (...args) => Reflect.apply(cashe.getEntry, cashe, args),
  has: (...args) => Reflect.apply(cashe.has, cashe, args),
  delete: (...args) => Reflect.apply(cashe.delete, cashe, args),
  increment: (...args) => Reflect.apply(cashe.increment, cashe, args),
  touch: (...args) => Reflect.apply(cashe.touch, cashe, args),
  scan: (...args) => Reflect.apply(cashe.scan, cashe, args).next(),
  setMany: (...args) => Reflect.apply(cashe.setMany, cashe, args),
  getMany: (...args) => Reflect.apply(cashe.getMany, cashe, args),
  deleteMany: (...args) => Reflect.apply(cashe.deleteMany, cashe, args),
  getOrSet: (...args) => Reflect.apply(cashe.getOrSet, cashe, args),
  clear: (...args) => Reflect.apply(cashe.clear, cashe, args),
  transaction: (...args) => Reflect.apply(cashe.transaction, cashe, args),
  connect: (...args) => Reflect.apply(connect, undefined, args),
} satisfies Loose;

async function rejection(call: () => Promise<unknown>): Promise<string> {
  submitted = 0;
  const error: CasheError = await call().then(
    () => {
      throw new Error('it was taken');
    },
    (reason) => reason,
  );
  expect(submitted).toBe(0);
  expect(error).toMatchObject({ name: 'CasheError', code: 'INVALID_ARGUMENT' });
  expect(error.outcome).toBe('notCommitted');
  return error.message;
}

const load = () => 'loaded';

describe('a call rejects', () => {
  it.each<readonly [keyof typeof loose, readonly unknown[], RegExp]>([
    ['set', ['k', 'v', { ttl: 1_000 }], /set has no option "ttl"; did you mean ttlMs, which is in/],
    ['set', ['k', 'v', { EX: 10 }], /"EX"; did you mean ttlMs, which is in milliseconds\?/],
    ['set', ['k', 'v', { keepTTL: true }], /"keepTTL"; did you mean keepTtl\?/],
    ['set', ['k', 'v', { nx: true }], /"nx"; did you mean ifAbsent\?/],
    ['set', ['k', 'v', { expire: 10 }], /"expire"; did you mean ttlMs/],
    ['set', ['k', 'v', { ttl_ms: 10 }], /"ttl_ms"; did you mean ttlMs/],
    ['set', ['k', 'v', { tag: 't' }], /"tag"; did you mean tags\?/],
    ['set', ['k', 'v', ['EX', 10]], /an object such as .*, not this Array/],
    ['set', ['k', 'v', { ttlMs: '5' }], /ttlMs of set must be an integer of at least 1/],
    ['set', ['k', 'v', { ifRevision: null }], /ifRevision of set must be .*, not null/],
    ['setMany', [{ a: '1' }, 60], /an object such as .*, not 60/],
    ['get', ['k', { timeoutMs: '5s' }], /timeoutMs of get must be a number above 0/],
    ['get', ['k', { timeoutMs: true }], /timeoutMs of get must be .*, not true/],
    ['get', ['k', { timeoutMs: 2 ** 31 }], /timeoutMs of get must be/],
    ['get', ['k', Object.create({ timeoutMs: [5] })], /timeoutMs of get must be/],
    ['getOrSet', ['k', load, { ttlMs: 0, staleIfErrorMs: 9 }], /ttlMs of getOrSet must be/],
    ['getOrSet', ['k', load, { ttlMs: -1, staleIfErrorMs: 9 }], /ttlMs of getOrSet must be/],
    ['getOrSet', ['k', load, { staleIfError: 9 }], /did you mean staleIfErrorMs\?/],
    ['getOrSet', ['k', load, { tags: 't' }], /tags of getOrSet must be an array/],
    ['clear', [{ prefix: 'a', end: 'ab' }], /clear has no option "end"/],
    ['clear', [{ prefix: 'a', onProgress: 1 }], /onProgress of clear must be a function/],
    ['scan', [{ match: 'a*' }], /scan has no option "match"/],
    ['delete', ['a', 'b'], /delete takes its options as an object/],
    ['deleteMany', [['k'], { ifRevision: 5 }], /deleteMany has no option "ifRevision"/],
    ['increment', ['k', 1, { tags: ['t'] }], /increment has no option "tags"/],
    ['transaction', [{ when: [], then: [] }], /transaction has no option "when"/],
    ['transaction', [{ then: [{ set: 'k', value: '', ifAbsent: true }] }], /no option "ifAbsent"/],
    [
      'set',
      ['k', 'v', 'EX', 10],
      /set takes .* an object such as { ttlMs: 60000 }, not this string/,
    ],
    ['set', ['k', 'v', 10], /an object such as .*, not 10/],
    ['set', ['k', 'v', null], /an object such as .*, not null/],
    ['set', ['k', 'v', { keepTtl: 'yes' }], /keepTtl of set must be true or false/],
    ['setMany', [{ a: '1' }, { ttl: 5 }], /setMany has no option "ttl"/],
    ['increment', ['k', 1n, { max: 5 }], /by is a bigint and max is not: give all numbers as/],
    ['increment', ['k', undefined, { min: 5n }], /min is a bigint and by is not/],
    ['increment', ['k', 2n ** 63n], /by must be an integer from .*, or a 64-bit bigint/],
    ['setMany', [[{ key: 'a', value: '1', ttl: 5 }]], /an entry of setMany has no option "ttl"/],
    ['setMany', [[['a', '1', 5_000]]], /a pair must be \[key, value\]; for a TTL/],
    ['get', ['k', { timeout: 5 }], /get has no option "timeout"; did you mean timeoutMs\?/],
    ['get', ['k', { as: 'buffer' }], /as of get must be "string" or "bytes"/],
    ['get', ['k', null], /an object such as .*, not null/],
    ['get', ['k', new AbortController().signal], /not this AbortSignal/],
    ['get', ['k', { signal: new AbortController() }], /signal/],
    ['getEntry', ['k', { As: 'bytes' }], /getEntry has no option "As"; did you mean as\?/],
    [
      'getMany',
      [['k'], { consistency: 'eventual' }],
      /consistency of .* "linearizable" or "stale"/,
    ],
    ['touch', ['k'], /touch takes its options as an object such as { ttlMs: 60000 }, not undefin/],
    ['touch', ['k', {}], /touch needs ttlMs: an integer of at least 1, or null for no expiry/],
    ['touch', ['k', { ttlMs: 0 }], /ttlMs of touch must be/],
    ['touch', ['k', { ttl: 5 }], /touch has no option "ttl"; did you mean ttlMs/],
    ['touch', ['k', { ttlMs: 5, keepTtl: true }], /touch has no option "keepTtl"/],
    ['scan', ['user:'], /scan takes its options as an object such as { prefix: 'user:' }, not/],
    ['scan', [null], /an object such as .*, not null/],
    ['scan', [{ prefx: 'a' }], /scan has no option "prefx"; did you mean prefix\?/],
    ['scan', [{ end: 5 }], /end of scan must be a string/],
    ['deleteMany', [['k'], { timeoutms: 5 }], /did you mean timeoutMs\?/],
    ['deleteMany', ['key'], /the keys must be an array/],
    ['getMany', ['key'], /the keys must be an array/],
  ])('%s(%j)', async (method, args, message) => {
    expect(await rejection(() => loose[method](...args))).toMatch(message);
  });

  it('no property that was added to Object.prototype', async () => {
    const prototype: Record<string, unknown> = Object.prototype as never;
    prototype['added'] = 1;
    try {
      await expect(cashe.set('k', 'v', { ttlMs: 5 })).rejects.toThrow('an op was submitted');
    } finally {
      delete prototype['added'];
    }
  });
});

it.each([
  [{ ttl: 60 }, /no option "ttl"; did you mean ttlMs/],
  [{ prefix: 'app:' }, /no option "prefix"; did you mean keyPrefix\?/],
  [{ keyPrefix: '' }, /keyPrefix of \w+ must be a non-empty string/],
  [{ ttlMs: 0 }, /ttlMs of \w+ must be a positive integer/],
  [Promise.resolve(), /takes its options as an object/],
])('the session store and the Next.js handler reject %j', (options, message) => {
  expect(() => createSessionStore({ Store: class {} }, cashe, options)).toThrow(message);
  expect(() => createCacheHandler(options)).toThrow(message);
});

it('points to namespaces if set is given an object', async () => {
  expect(await rejection(() => cashe.set('k', { a: 1 }))).toMatch(/use a namespace/);
});

describe('connect rejects', () => {
  const endpoints = ['localhost:1'];
  it.each<readonly [unknown, RegExp]>([
    ['http://localhost:3000', /is not a Cashe URL; expected cashe:/],
    [null, /connect takes its options as an object/],
    [{ endpoint: 'localhost:3000' }, /no option "endpoint"; did you mean endpoints\?/],
    [{ endpoints: 'localhost:3000' }, /endpoints of connect must be an array of host:port/],
    [{ endpoints, value: 'bytes' }, /did you mean values\?/],
    [{ endpoints, values: 'buffer' }, /values of connect must be "string" or "bytes"/],
    [{ endpoints, timeoutMs: '5s' }, /timeoutMs of connect must be a number/],
    [{ endpoints, clientName: 'n'.repeat(65) }, /clientName of connect must be .* 64 bytes/],
    [{ endpoints, lazy: 'yes' }, /lazy of connect must be true or false/],
    [{ endpoints, config: 5 }, /config of connect must be the path/],
    [{ endpoints, tls: { caFile: 'ca.crt' } }, /tls has no option "caFile"; did you mean ca\?/],
    [{ endpoints, tls: { key: 5 } }, /key of tls must be PEM/],
    [{ endpoints, ssl: true }, /did you mean tls\?/],
    [{ endpoints, token: 5 }, /token of connect must be/],
    [{ endpoints, timeoutMs: 0 }, /timeoutMs of connect must be/],
    [{ endpoints, waitingOpsMax: 0 }, /waitingOpsMax of connect must be/],
    [{ endpoints, tuning: { linkMax: 1 } }, /tuning has no option "linkMax"; did you mean links/],
    [{ endpoints, tuning: { linksMax: 'all' } }, /linksMax of tuning must be a number/],
  ])('%j', async (options, message) => {
    expect(await rejection(() => loose.connect(options))).toMatch(message);
  });
});
