// A hung load does not block its key forever, and a load under the cluster-wide lock runs in one
// process at a time, even if it fails. The test uses a stub cache and fake timers. The rest of
// getOrSet is tested against a real node.

import { LockWaitQueues, sleep } from '@cashe/engine/api';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { createCaching } from '../../../src/caching/caching.js';
import type { Load } from '../../../src/caching/options/caching-options.js';
import { Calls } from '../../../src/calls/calls.js';
import { OwnWrites } from '../../../src/calls/own-writes.js';
import { globalTime } from '../../support/global-time.js';
import { SmallCache, type SmallCaller } from '../../support/small-cache.js';

/** Returns a getOrSet for the key `k` of a cache whose load tokens stay valid. */
function getOrSetOf(cache, time) {
  const calls = new Calls(undefined, { time, timeoutMs: 5_000 });
  const waitQueues = new LockWaitQueues(time);
  const parts = {
    calls,
    keys: cache,
    locks: cache,
    ownWrites: new OwnWrites(() => undefined),
    waitQueues,
  };
  const caching = createCaching({ ...parts, client: {}, unsent: {} });
  caching.ops = {
    read: async () => {
      const entry = await cache.getEntry('k', { as: 'bytes' });
      return entry ? { entry } : { token: 't', generation: 't' };
    },
    store: (key, value, how) => cache.set(key, value, how),
  };
  const codec = { encode: (_key, value) => Buffer.from(value), decode: (_key, { bytes }) => bytes };
  return async (load, options) =>
    (await caching.keys.getOrSet(['k'], { options, load, ...codec }))[0];
}

beforeEach(() => {
  jest.useFakeTimers();
});
afterEach(() => {
  jest.useRealTimers();
});

it('callers with short timeouts join a hung load for a second, then start a new one', async () => {
  const loads: string[] = [];
  const getOrSet = getOrSetOf(new SmallCache().caller(), globalTime);
  const getOrLoad = async (name: string, value: Promise<string>) => {
    const load = (): Promise<string> => {
      loads.push(name);
      return value;
    };
    const call = getOrSet(load, { timeoutMs: 20 }).then(String, ({ code }) => code);
    await jest.advanceTimersByTimeAsync(900);
    return call;
  };
  const never = new Promise<string>(() => undefined);
  expect(await getOrLoad('first', never)).toBe('DEADLINE_EXCEEDED');
  expect(await getOrLoad('second', never)).toBe('DEADLINE_EXCEEDED');
  expect(await getOrLoad('third', Promise.resolve('v'))).toBe('v');
  expect(loads).toEqual(['first', 'third']);
});

it('a caller that aborts during the initial read does not wait for the load', async () => {
  const controller = new AbortController();
  const { signal } = controller;
  const leaving = {
    getEntry: async () => {
      controller.abort();
      return undefined;
    },
    set: async () => ({ revision: 1, applied: true }),
    delete: async () => false,
  };
  const never = (): Promise<string> => new Promise(() => undefined);
  const waiting = { timeoutMs: 60_000 };
  const left = getOrSetOf(leaving, globalTime)(never, { signal, ...waiting });
  await expect(left).rejects.toMatchObject({ code: 'ABORTED' });
});

describe('a load under the cluster-wide lock', () => {
  const time = globalTime;
  let cluster: SmallCache;
  let loads: string[];

  beforeEach(() => {
    cluster = new SmallCache();
    loads = [];
  });

  /** Calls getOrSet as a separate process would. */
  function getOrLoad(
    name: string,
    load: Load,
    waitMs = 60_000,
    caller: SmallCaller = cluster.caller(),
  ): Promise<string | undefined> {
    const loaded: Load = (key) => {
      loads.push(name);
      return load(key);
    };
    const options = { ttlMs: 600_000, lock: 'cluster' } as const;
    const waiting = { timeoutMs: waitMs };
    const value = getOrSetOf(caller, time)(loaded, { ...options, ...waiting });
    return value.then((bytes) => bytes && Buffer.from(bytes).toString());
  }

  /** A loader that returns the value after a delay. */
  const slow =
    (value: string, ms: number): Load =>
    async () => {
      await sleep(time, ms, undefined);
      return value;
    };

  it('runs once, and the other processes get its result', async () => {
    const pending = ['a', 'b', 'c', 'd'].map((name) => getOrLoad(name, slow(name, 25_000)));
    await jest.advanceTimersByTimeAsync(26_000);
    expect(loads).toEqual(['a']);
    expect(await Promise.all(pending)).toEqual(['a', 'a', 'a', 'a']);
    expect(cluster.at('loading:{k}')).toBeUndefined();
  });

  it('is taken over if its process dies', async () => {
    const dies = cluster.caller();
    getOrLoad('a', slow('a', 1_000_000), 1_000, dies).catch(() => undefined);
    await jest.advanceTimersByTimeAsync(100);
    dies.isGone = true;
    const next = getOrLoad('b', slow('b', 10));
    await jest.advanceTimersByTimeAsync(100);
    expect(loads).toEqual(['a']);
    await jest.advanceTimersByTimeAsync(5_000);
    expect(await next).toBe('b');
    expect(loads).toEqual(['a', 'b']);
  });

  it('is taken over if it fails, and only its own caller sees the error', async () => {
    const fails = getOrLoad('a', () => Promise.reject(new Error('the source is down')));
    const next = getOrLoad('b', slow('b', 10));
    await expect(fails).rejects.toThrow('the source is down');
    await jest.advanceTimersByTimeAsync(1_000);
    expect(await next).toBe('b');
  });

  it('lets waiters time out, and is taken over after one minute', async () => {
    getOrLoad('a', slow('late', 90_000), 1_000).catch(() => undefined);
    const left = getOrLoad('b', slow('b', 10), 5_000).catch((error: Error) => error.message);
    const stays = getOrLoad('c', slow('c', 10), 70_000);
    await jest.advanceTimersByTimeAsync(6_000);
    expect(await left).toMatch(/^DEADLINE_EXCEEDED: /);
    await jest.advanceTimersByTimeAsync(56_000);
    expect(loads).toEqual(['a', 'c']);
    expect(await stays).toBe('c');
    await jest.advanceTimersByTimeAsync(60_000);
    // The late result of the first load does not replace the value.
    expect(cluster.at('k')?.value).toBe('c');
  });
});
