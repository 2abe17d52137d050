// An idle node sleeps between heartbeats, and its Raft cores cannot tell.
import { describe, expect, it, jest } from '@jest/globals';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import { Placement } from '../../../../core/host/test/support/placement-parts.js';
import type { SimNode } from '../../../../core/host/test/support/sim-node.js';
import { merge, split, untilShards } from '../../../../core/host/test/support/splits.js';
import { startCluster } from '../support/command-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';

async function idleCluster(options = {}, sleeps = true) {
  const sim = await startCluster(options);
  if (!sleeps) for (const { replica } of sim.nodes) replica.idleTicks = () => 0;
  const leader = await sim.waitForLeader();
  await sim.time.run(500);
  return { sim, leader, followers: sim.nodes.filter((node) => node !== leader) };
}

/** Collects the times at which the node's loop runs. */
function wakeUps({ replica, sim }: SimNode): Set<number> {
  const times = new Set<number>();
  const stepInbox = replica.stepInbox.bind(replica);
  replica.stepInbox = () => times.add(sim.time.nowMs) && stepInbox();
  return times;
}

describe('an idle node', () => {
  it('wakes only for heartbeats and their responses', async () => {
    const { sim, leader, followers } = await idleCluster();
    const times = [leader, ...followers].map(wakeUps);
    await sim.time.run(1_000);
    expect(times.map(({ size }) => size)).toEqual([50, 25, 25]);
  });

  it('sleeps with several shards too', async () => {
    const { sim, leader } = await idleCluster({ nodes: 1, groups: 4 });
    const times = wakeUps(leader);
    await sim.time.run(1_000);
    expect(times.size).toBe(25);
  });

  it('runs its planners once a second until an entry is applied', async () => {
    const { sim, leader } = await idleCluster({ nodes: 1 });
    await sim.time.run(3_000);
    const step = jest.spyOn(Placement.prototype, 'step');
    try {
      await sim.time.until(() => step.mock.calls.length === 1, 1_200, 'a run');
      await sim.time.run(700);
      expect(step).toHaveBeenCalledTimes(1);
      await new HostClient(sim).open(leader);
      await sim.time.until(() => step.mock.calls.length === 2, 150, 'the next run');
    } finally {
      step.mockRestore();
    }
  });

  it('ticks a retired shard once a second until a split reuses it', async () => {
    const { sim, leader } = await idleCluster({ nodes: 1, groups: 2 });
    const client = new ShardedClient(sim);
    await merge(sim, leader, 2, 1);
    await untilShards(sim, 1);
    await sim.time.run(4_000);
    const { executor, store } = leader.cluster.host.replicas.get(2);
    const tick = jest.spyOn(executor, 'tick');
    await sim.time.run(3_000);
    expect(tick).toHaveBeenCalledTimes(3);

    await split(sim, leader, 1, 2);
    await untilShards(sim, 2);
    for (let at = 0; at < 8; at++) await client.run(`SET key${at} 1 PX 5000`);
    expect(store.keyCount()).toBeGreaterThan(0);
    await sim.time.run(3_000);
    tick.mockClear();
    await sim.time.run(1_000);
    expect(tick).toHaveBeenCalledTimes(25);
  });

  it('counts the ticks that it slept through before the heartbeat that ends them', async () => {
    const { sim, followers } = await idleCluster();
    const [{ replica }] = followers;
    const times = wakeUps(followers[0]);
    await sim.time.until(() => times.size > 0, 100, 'a heartbeat');
    expect(replica.raft.status().leaderSilentTicks).toBe(0);
  });

  it.each(['pause', 'crash'])(
    'replaces its leader after a %s as if it never slept',
    async (fault) => {
      const electedAtMs = async (seed: number, sleeps: boolean): Promise<number> => {
        const { sim, leader } = await idleCluster({ seed, settings: { reads: 'lease' } }, sleeps);
        await sim.time.run(seed * 11);
        leader[fault]();
        await sim.waitForLeader(leader);
        return sim.time.nowMs;
      };
      for (const seed of [1, 2, 3, 4]) {
        expect(await electedAtMs(seed, true)).toBe(await electedAtMs(seed, false));
      }
    },
  );
});
