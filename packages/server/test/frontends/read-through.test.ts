// Read-through caching: a missing value is loaded once, stored, and optionally served stale. Uses
// the SDK against a real node. Tests age a value by shortening its TTL instead of waiting.
import { type Cashe, connect, type GetOrSetOptions } from '@cashe/client';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RestNodes } from './rest/support/rest-nodes.js';

const places = new RestNodes();
let cashe: Cashe;

beforeAll(async () => {
  const { clientAddress } = await places.one();
  cashe = await connect({ endpoints: [clientAddress], timeoutMs: 60_000 });
});
afterAll(async () => {
  await cashe.close();
  await places.stopAll();
});

const brings =
  (value: string): (() => Promise<string>) =>
  async () =>
    value;
const fails = async (): Promise<string> => {
  throw new Error('the source is down');
};

/** Resolves once the key has the value. */
async function becomes(key: string, value: string): Promise<void> {
  while ((await cashe.get(key)) !== value) {}
}

describe('getOrSet', () => {
  it('loads once for all concurrent callers and stores the result', async () => {
    let loads = 0;
    const load = async (key: string): Promise<string> => {
      loads += 1;
      return `${key} ${loads}`;
    };
    const all = Array.from({ length: 10 }, () => cashe.getOrSet('one', load, { ttlMs: 60_000 }));
    expect(new Set(await Promise.all(all))).toEqual(new Set(['one 1']));
    expect(await cashe.getOrSet('one', load)).toBe('one 1');
    expect((await cashe.getEntry('one'))?.ttlMs).toBeGreaterThan(0);
    expect(loads).toBe(1);
  });

  it('can load once across all processes', async () => {
    const [{ address = '' } = {}] = cashe.status().nodes;
    await using other = await connect({ endpoints: [address] });
    let loads = 0;
    const load = async (): Promise<string> => {
      loads += 1;
      // Take a round trip, so that the other caller finds the key missing and the lock held.
      await other.get('shared');
      return `load ${loads}`;
    };
    const options = { ttlMs: 60_000, lock: 'cluster' } as const;
    const all = [cashe, other].map((one) => one.getOrSet('shared', load, options));
    expect(await Promise.all(all)).toEqual(['load 1', 'load 1']);
    expect(await cashe.has('loading:{shared}')).toBe(false);
  });

  it('stores neither an error nor undefined', async () => {
    await expect(cashe.getOrSet('none', fails)).rejects.toThrow('the source is down');
    expect(await cashe.getOrSet('none', async () => undefined)).toBeUndefined();
    expect(await cashe.has('none')).toBe(false);
    expect(await cashe.getOrSet('none', brings('now'))).toBe('now');
  });

  it('does not overwrite a value that was written during the load', async () => {
    const load = async (): Promise<string> => {
      await cashe.set('raced', 'newer');
      return 'older';
    };
    expect(await cashe.getOrSet('raced', load)).toBe('newer');
    expect(await cashe.get('raced')).toBe('newer');
  });

  it('times out for a caller while the load continues', async () => {
    let bring = (_value: string): void => undefined;
    const source = new Promise<string>((resolve) => {
      bring = resolve;
    });
    let isLoading = false;
    const load = (): Promise<string> => {
      isLoading = true;
      return source;
    };
    // Retry until the load starts, because on a busy machine the call may time out before its read
    // reports the miss.
    while (!isLoading) {
      const late = cashe.getOrSet('slow', load, { timeoutMs: 50 });
      await expect(late).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED', key: 'slow' });
    }
    const controller = new AbortController();
    const { signal } = controller;
    const left = cashe.getOrSet('slow', brings('another'), { signal });
    const waits = cashe.getOrSet('slow', brings('another'));
    await cashe.get('slow');
    controller.abort();
    await expect(left).rejects.toMatchObject({ code: 'ABORTED' });
    bring('at last');
    expect(await waits).toBe('at last');
  });

  const old: GetOrSetOptions = { ttlMs: 60_000, staleWhileRevalidateMs: 10_000 };

  it('returns a stale value while it reloads', async () => {
    expect(await cashe.getOrSet('stale', brings('1'), old)).toBe('1');
    expect(await cashe.getOrSet('stale', brings('2'), old)).toBe('1');
    await cashe.touch('stale', { ttlMs: 9_000 });
    expect(await cashe.getOrSet('stale', fails, old)).toBe('1');
    expect(await cashe.getOrSet('stale', brings('2'), old)).toBe('1');
    await becomes('stale', '2');
    expect((await cashe.getEntry('stale'))?.ttlMs).toBeGreaterThan(60_000);
  });

  it('returns a stale value if the reload fails', async () => {
    const both = { ...old, staleIfErrorMs: 30_000 };
    await cashe.set('kept', '1', { ttlMs: 15_000 });
    expect(await cashe.getOrSet('kept', fails, both)).toBe('1');
    expect(await cashe.getOrSet('kept', brings('2'), both)).toBe('2');
    await cashe.touch('kept', { ttlMs: 15_000 });
    await expect(cashe.getOrSet('kept', fails, { ttlMs: 1, staleIfErrorMs: 1 })).resolves.toBe('2');
  });

  it('rejects invalid options', async () => {
    const rejected = (options: object): Promise<unknown> =>
      cashe.getOrSet('k', brings('v'), options).catch((error: Error) => error.message);
    expect(await rejected({ staleIfErrorMs: 5, ttlMs: null })).toContain('needs a TTL');
    expect(await rejected({ ttlMs: 5, staleIfErrorMs: -1 })).toContain('an integer');
    expect(await rejected({ ttl: 5 })).toContain('did you mean ttlMs');
    expect(await rejected({ ttlMs: 0.5 })).toContain('ttl');
  });
});
