/**
 * Compares two instances of a setup with a Map, through seeded calls, outages and a full cache. A
 * write that reports success must be seen by both instances, and one that reports failure may be.
 */
import type { TestCluster } from '@cashe/testing';
import { expect } from '@jest/globals';
import fc from 'fast-check';
import type { createKeyv, KeyvWithWrap } from '../../src/index.js';

/** The calls of a library, which reject if they fail. */
export interface Setup {
  get(key: string): Promise<unknown>;
  set(key: string, value: string): Promise<unknown>;
  setMany(entries: { key: string; value: string }[]): Promise<unknown>;
  delete(key: string): Promise<unknown>;
  deleteMany(keys: string[]): Promise<unknown>;
  clear(): Promise<unknown>;
  wrap: KeyvWithWrap['wrap'];
}

const TTL_MS = 3_600_000;
const KEYS = ['a', 'b'];
const KINDS = ['set', 'setMany', 'delete', 'deleteMany', 'clear', 'wrap'] as const;
const STATES = ['healthy', 'outage', 'full'] as const;
const ROUNDS = 4;

export async function expectNoHiddenFailure(
  cluster: TestCluster,
  create: typeof createKeyv,
  open: (store: KeyvWithWrap) => Setup,
): Promise<void> {
  const operator = cluster.connect();
  const instances = [0, 1].map(() => open(create(cluster.connect(), { ttl: TTL_MS })));
  const map = new Map<string, string | undefined>();
  const failed = new Set<string>();
  await operator.admin.changeSettings({ changes: { eviction: 'noeviction' } });
  await operator.set('queue', 'job');

  /** Passes the call's deadline if the cluster is stopped. */
  async function outcomeOf(call: Promise<unknown>): Promise<PromiseSettledResult<unknown>> {
    let outcome: PromiseSettledResult<unknown> | undefined;
    void Promise.allSettled([call]).then(([settled]) => (outcome = settled));
    for (let waitMs = 0; outcome === undefined; waitMs = 5_000) await cluster.advance(waitMs);
    return outcome;
  }

  async function enter(state: string): Promise<void> {
    if (state === 'outage') cluster.stop();
    if (state === 'full') await operator.admin.changeSettings({ changes: { entriesMax: 1 } });
  }

  async function leave(state: string): Promise<void> {
    if (state === 'full') await operator.admin.changeSettings({ changes: { entriesMax: 0 } });
    if (state !== 'outage') return;
    cluster.start();
    await cluster.advance(3_000);
  }

  const steps = STATES.flatMap((state) => KINDS.map((kind) => ({ state, kind })));
  const round = fc.shuffledSubarray(steps, { minLength: steps.length });
  const script = fc.sample(round, ROUNDS).flat();
  const choices = fc.tuple(fc.constantFrom(...instances), fc.constantFrom(...KEYS));
  const chosen = fc.sample(fc.noBias(choices), script.length);
  for (const [at, { state, kind }] of script.entries()) {
    const [cache, key] = chosen[at];
    const value = `value ${at}`;
    const keys = kind === 'clear' || kind.endsWith('Many') ? KEYS : [key];
    const calls = {
      set: () => cache.set(key, value),
      setMany: () => cache.setMany(keys.map((one) => ({ key: one, value }))),
      delete: () => cache.delete(key),
      deleteMany: () => cache.deleteMany(keys),
      clear: () => cache.clear(),
      wrap: () => cache.wrap(key, () => value),
    };
    await enter(state);
    const outcome = await outcomeOf(calls[kind]());
    await leave(state);
    const context = `step ${at}: ${kind} in the state ${state}`;
    const written = /^(delete|clear)/.test(kind) ? undefined : value;
    if (kind === 'wrap') {
      const returned = state === 'outage' ? value : (map.get(key) ?? value);
      expect([context, outcome]).toEqual([context, { status: 'fulfilled', value: returned }]);
    }
    if (outcome.status === 'rejected') failed.add(`${state} ${kind}`);
    const isCertain = kind === 'wrap' ? state === 'healthy' : outcome.status === 'fulfilled';
    for (const one of KEYS) {
      const isWritten = keys.includes(one) && (kind !== 'wrap' || map.get(one) === undefined);
      const seen = await Promise.all(instances.map((instance) => instance.get(one)));
      if (isWritten && (isCertain || seen[0] === written)) map.set(one, written);
      expect([context, one, seen]).toEqual([context, one, [map.get(one), map.get(one)]]);
    }
  }
  const writes = KINDS.filter((kind) => kind !== 'wrap');
  expect([...failed].filter((one) => !/^full set/.test(one)).sort()).toEqual(
    writes.map((kind) => `outage ${kind}`).sort(),
  );
  expect([...failed]).toContainEqual(expect.stringMatching(/^full set/));
}
