// With one caller and a stable leader, a cluster behaves as an exact LRU cache. Reads update the
// LRU order through hints that the leader attaches to later log entries, so a leader change loses
// the hints that were still pending.

import { type Cashe, connect } from '@cashe/client';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { ClusterProcess } from '../src/cluster/cluster-process.js';
import { first } from './support/keys.js';
import { LruModel } from './support/lru-model.js';
import { zipfKeys } from './support/zipf.js';

/** Requests before the leader is killed, and again after. */
const half = 1_000;
/**
 * Maximum difference in hits or evictions that the LRU updates lost in one leader change may cause.
 */
const lostMax = 5;
const capacity = 150;
const keys = first(2 * half, zipfKeys({ seed: 20_260, keys: 900, exponent: 1.2 }));
const value = new Uint8Array(64);

describe('a Zipf trace replayed with one caller', () => {
  const model = new LruModel(capacity);
  let cluster: ClusterProcess;
  let cashe: Cashe;
  let hits = 0;

  beforeAll(async () => {
    cluster = await ClusterProcess.start({ args: [`--capacity=${capacity}`] });
    cashe = await connect({ endpoints: cluster.endpoints, timeoutMs: 30_000 });
  });

  afterAll(async () => {
    await cashe?.close();
    await cluster?.stop('kill');
  });

  /** Replays the trace and returns the evictions and term once all replicas have converged. */
  async function replayed(
    requests: readonly string[],
    onRequest: (at: number) => void = () => undefined,
  ): Promise<{ evictions: number; term: number }> {
    for (const [at, key] of requests.entries()) {
      model.request(key);
      onRequest(at);
      if ((await cashe.get(key)) === undefined) await cashe.set(key, value);
      else hits += 1;
    }
    const [group] = await cluster.waitUntilEqual();
    return { evictions: group?.evictions ?? 0, term: group?.term ?? 0 };
  }

  it('has the hits and evictions of the exact-LRU model', async () => {
    const [before] = await cluster.waitUntilEqual();
    const { evictions, term } = await replayed(keys.slice(0, half));
    const lost = term === before?.term ? 0 : lostMax;
    expect(Math.abs(hits - model.hits)).toBeLessThanOrEqual(lost);
    expect(Math.abs(evictions - model.evictions)).toBeLessThanOrEqual(lost);
    expect(evictions).toBeGreaterThan(50);
  });

  it('loses only recency hints when the leader is killed, and converges', async () => {
    let restarted: Promise<void> | undefined;
    const restart = async (): Promise<void> => {
      const leader = await cluster.leader();
      await leader.restart();
      await cluster.waitUntilServing();
    };
    const { evictions } = await replayed(keys.slice(half), (at) => {
      if (at === half / 2) restarted = restart();
    });
    await restarted;
    expect(Math.abs(hits - model.hits)).toBeLessThanOrEqual(lostMax);
    expect(Math.abs(evictions - model.evictions)).toBeLessThanOrEqual(lostMax);
    expect(await cluster.waitUntilEqual()).toHaveLength(3);
  });
});
