// Tests TTLs across a restart of all nodes, with the default `cache.ttl_after_restart: continue`.
import { asLock } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;

async function start(ttlMs: number) {
  const sim = await HostCluster.start();
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(leader);
  await client.write(leader, [set('key', '1', ttlMs), asLock(set('lock', '1', ttlMs))]);
  await sim.converge();
  /**
   * Restarts all nodes with their wall clocks moved by `wallStepMs`. Returns the remaining TTLs of
   * the key and the lock, rounded to 10 s.
   */
  const restartAll = async (wallStepMs: number, returning = sim.nodes) => {
    for (const node of sim.nodes) if (node.cluster) node.crash();
    for (const node of returning) {
      node.wallOffsetMs += wallStepMs;
      await node.start();
    }
    const next = await sim.waitForLeader();
    // Wait for the new leader to apply the entry that resets each lock to its full TTL.
    await sim.time.run(200);
    const { results } = await client.read(next, ['key', 'lock']);
    return results.map(({ ttlMs: leftMs }) => leftMs && Math.round(leftMs / 10_000) * 10_000);
  };
  return { sim, leader, restartAll };
}

describe('downtime', () => {
  it('counts for keys, also repeatedly and beyond an hour, but not for locks', async () => {
    const { restartAll } = await start(5 * HOUR_MS);
    expect(await restartAll(2 * HOUR_MS)).toEqual([3 * HOUR_MS, 5 * HOUR_MS]);
    expect(await restartAll(2 * HOUR_MS)).toEqual([HOUR_MS, 5 * HOUR_MS]);
    expect(await restartAll(2 * HOUR_MS)).toEqual([undefined, 5 * HOUR_MS]);
  });

  it('is unaffected by constant offsets between the wall clocks', async () => {
    const { sim, restartAll } = await start(5 * HOUR_MS);
    for (const [at, node] of sim.nodes.entries()) node.wallOffsetMs += (at + 1) * YEAR_MS;
    // Wait until every node has written a log entry with its shifted wall clock.
    await sim.time.run(70_000);
    expect(await restartAll(HOUR_MS)).toEqual([4 * HOUR_MS - 70_000, 5 * HOUR_MS]);
  });

  it.each([
    ['all nodes', 9 * HOUR_MS],
    ['all nodes', -9 * HOUR_MS],
    ['the followers', 9 * HOUR_MS],
  ])('excludes a recent correction of the clocks of %s by %d ms', async (nodes, stepMs) => {
    const { sim, leader, restartAll } = await start(5 * HOUR_MS);
    const corrected = sim.nodes.filter((node) => node !== leader || nodes === 'all nodes');
    for (const node of corrected) node.wallOffsetMs += stepMs;
    await sim.time.run(500);
    expect(await restartAll(HOUR_MS, corrected)).toEqual([4 * HOUR_MS, 5 * HOUR_MS]);
  });

  it('is zero if the wall clocks went back', async () => {
    const { restartAll } = await start(HOUR_MS);
    expect(await restartAll(-HOUR_MS)).toEqual([HOUR_MS, HOUR_MS]);
  });

  it('never ends a lock, however far the wall clocks jump', async () => {
    const { restartAll } = await start(HOUR_MS);
    expect(await restartAll(75 * YEAR_MS)).toEqual([undefined, HOUR_MS]);
  });

  it('includes the idle time before a failover that preceded the restart', async () => {
    const { sim, leader, restartAll } = await start(HOUR_MS);
    await sim.time.run(40_000);
    leader.crash();
    await sim.waitForLeader(leader);
    await sim.time.run(500);
    expect(await restartAll(0)).toEqual([HOUR_MS - 40_000, HOUR_MS]);
  });
});
