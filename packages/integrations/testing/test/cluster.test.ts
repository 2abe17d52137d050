// A test can advance the cluster's clock and simulate an outage, without waiting in real time.
import { describe, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';
import { stopRealTime } from './support/real-time.js';

stopRealTime();

describe('the clock of the in-memory cluster', () => {
  it('expires keys exactly at their TTL', async () => {
    const cluster = new TestCluster();
    await using cashe = cluster.connect();
    await cashe.set('k', 'v', { ttlMs: 3_600_000 });
    await cluster.advance(3_500_000);
    expect((await cashe.getEntry('k'))?.ttlMs).toBeLessThanOrEqual(100_000);
    await cluster.advance(100_000);
    expect(await cashe.get('k')).toBeUndefined();
    await expect(cluster.advance(-1)).rejects.toThrow(RangeError);
  });

  it('renews locks, which expire when they cannot be renewed', async () => {
    const cluster = new TestCluster();
    await using cashe = cluster.connect();
    await using other = cluster.connect();
    const lock = await cashe.lock('l', { ttlMs: 3_000 });
    await cluster.advance(60_000);
    expect(lock.signal.aborted).toBe(false);
    const fenced = { if: [{ key: 'l', revision: lock.token }], then: [{ get: 'l' }] };
    expect(await other.transaction(fenced)).toMatchObject({ succeeded: true });
    cluster.stop();
    await cluster.advance(3_000);
    expect(lock.signal.aborted).toBe(true);
    cluster.start();
    const next = other.lock('l', { timeoutMs: 60_000 });
    await cluster.advance(10_000);
    expect((await next).token).toBeGreaterThan(lock.token);
  });
});

describe('the in-memory cluster', () => {
  it('makes calls wait while it is stopped, and keeps its keys', async () => {
    const cluster = new TestCluster();
    await using cashe = cluster.connect();
    await cashe.set('k', 'v');
    cluster.stop();
    const late = cashe.get('k').catch((error: Error) => error.message);
    await cluster.advance(5_000);
    expect(await late).toMatch(/^DEADLINE_EXCEEDED/);
    const waits = cashe.get('k');
    cluster.start();
    await cluster.advance(4_000);
    expect(await waits).toBe('v');
  });

  it('evicts the least recently used keys, like a real cluster', async () => {
    const cluster = new TestCluster({ capacity: 2 });
    await using cashe = cluster.connect();
    await cashe.set('a', '1');
    await cashe.set('b', '1');
    await cashe.get('a');
    await cashe.set('c', '1');
    expect(await cashe.getMany(['a', 'b', 'c'])).toEqual(['1', undefined, '1']);
  });
});
