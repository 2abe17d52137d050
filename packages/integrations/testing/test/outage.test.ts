// With failOpen and the circuit breaker, an outage neither stops nor slows an application, and the
// client uses the cluster again once it is back. The test uses the in-memory cluster and its clock.
import type { Cashe } from '@cashe/client';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';
import { stopRealTime } from './support/real-time.js';

stopRealTime();

let cluster: TestCluster;
let cashe: Cashe;

beforeEach(async () => {
  cluster = new TestCluster();
  await cluster.connect().setMany({ k: 'v', n: '1' });
});

afterEach(() => cluster.close());

/** Returns the call's result or error message after `ms`, or `waits` if it is still pending. */
async function after<T>(ms: number, call: Promise<T>): Promise<T | string> {
  let seen: T | string = 'waits';
  call.then(
    (value) => {
      seen = value;
    },
    (error: Error) => {
      seen = error.message;
    },
  );
  await cluster.advance(ms);
  return seen;
}

describe('failOpen', () => {
  beforeEach(async () => {
    cashe = cluster.connect({ failOpen: true, timeoutMs: 2_000 });
    expect(await cashe.get('k')).toBe('v');
    cluster.stop();
  });

  it('returns misses for reads, while writes fail', async () => {
    const missing = { get: undefined, entry: undefined, has: false, many: [undefined, undefined] };
    const read = Promise.all([
      cashe.get('k'),
      cashe.getEntry('k'),
      cashe.has('k'),
      cashe.getMany(['k', 'n']),
    ]).then(([get, entry, has, many]) => ({ get, entry, has, many }));
    expect(await after(2_100, read)).toEqual(missing);
    expect(await after(2_100, cashe.set('k', 'w'))).toMatch(/^UNAVAILABLE|^DEADLINE/);
    expect(await after(2_100, cashe.get('k', { failOpen: false }))).toMatch(/^UNAVAILABLE|^DEADL/);
    const space = cashe.namespace('space');
    expect(await after(2_100, space.getMany(['a']))).toEqual([undefined]);
  });

  it('runs a shared load before the deadline, and caches nothing', async () => {
    let loads = 0;
    const load = async (): Promise<string> => {
      loads += 1;
      return 'loaded';
    };
    const pending = [{}, { lock: 'cluster' } as const].map((how) =>
      cashe.getOrSet('new', load, how),
    );
    expect(await after(1_900, Promise.all(pending))).toEqual(['loaded', 'loaded']);
    expect(loads).toBeLessThanOrEqual(2);
    cluster.start();
    await cluster.advance(5_000);
    expect([await cashe.get('new'), await cashe.get('k')]).toEqual([undefined, 'v']);
  });

  it.each([{}, { lock: 'cluster' }])('returns a value that it cannot store: %j', async (how) => {
    cluster.start();
    await cluster.advance(5_000);
    const load = async () => {
      cluster.stop();
      return 'loaded';
    };
    expect(await after(600, cashe.getOrSet('new', load, { ...how, timeoutMs: 500 }))).toBe(
      'loaded',
    );
  });

  it('still reports invalid arguments', async () => {
    cluster.start();
    await cluster.advance(5_000);
    await expect(cashe.get('')).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  });
});

describe('the circuit breaker', () => {
  beforeEach(async () => {
    cashe = cluster.connect({ breakAfterMs: 1_000, timeoutMs: 3_000 });
    expect(await cashe.get('k')).toBe('v');
    cluster.stop();
    expect(await after(300, cashe.get('k'))).toBe('waits');
    expect(await after(800, cashe.get('k'))).toBe('waits');
  });

  it('fails calls immediately, except for an occasional probe', async () => {
    const breakerOpen =
      /^UNAVAILABLE: no node has responded for \d+ ms .*the test has stopped the cluster/;
    expect(await after(0, cashe.get('k'))).toMatch(breakerOpen);
    // By then the pending calls have failed, and no probe is in flight.
    await cluster.advance(3_400);
    for (const round of [1, 2]) {
      expect([round, await after(0, cashe.get('k'))]).toEqual([round, 'waits']);
      expect(await after(0, cashe.set('k', 'w'))).toMatch(breakerOpen);
      await cluster.advance(3_100);
      expect(await after(0, cashe.get('k'))).toMatch(breakerOpen);
      await cluster.advance(500);
    }
  });

  it('closes as soon as the cluster responds', async () => {
    await Promise.all([0, 1].map(() => after(0, cashe.get('k'))));
    cluster.start();
    await cluster.advance(4_000);
    expect(await Promise.all([0, 1, 2].map(() => cashe.get('k')))).toEqual(['v', 'v', 'v']);
  });

  it('is disabled by default', async () => {
    const patient = cluster.connect({ timeoutMs: 60_000 });
    expect(await after(50_000, patient.get('k'))).toBe('waits');
    expect(await after(5_000, patient.get('k'))).toBe('waits');
  });
});
