// Splits neither lose nor duplicate writes, whichever node crashes. Clients increment counters
// throughout. After every event, no slot has two owners. At the end, the counters match the
// acknowledged increments and all replicas are equal.
import { slotOfKey } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import type { Replica } from '../../src/replica/replica.js';
import { CountingClient } from '../support/counting-client.js';
import { leaderOf, replicaOf } from '../support/groups.js';
import { HostClient } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';
import { checkSlots, groupsOf, split } from '../support/splits.js';

/** The groups after both splits: 0 was split into 1 and 2, and half of 1 moved to 3. */
const GROUPS = [0, 1, 2, 3];

interface Counting {
  readonly sim: HostCluster;
  readonly clients: readonly CountingClient[];
}

async function counting(): Promise<Counting> {
  const sim = await HostCluster.start();
  await sim.waitForLeader();
  const clients = ['a', 'b', 'c'].map((name) => {
    const keys = Array.from({ length: 16 }, (_, at) => `${name}${at}`);
    return new CountingClient(sim, keys);
  });
  return { sim, clients };
}

function replicasOf({ nodes }: HostCluster): readonly Replica[] {
  return nodes.flatMap(({ cluster }) => [...(cluster?.host.replicas.values() ?? [])]);
}

function until(sim: HostCluster, what: string, done: () => boolean): Promise<void> {
  let seen: readonly unknown[] = [];
  const looking = (): boolean => {
    // Slot maps are immutable, so recheck slot ownership only when a replica has a new map.
    const states = replicasOf(sim).map(({ store }) => store.slots.state.map);
    if (states.length !== seen.length || states.some((one, at) => one !== seen[at]))
      checkSlots(sim);
    seen = states;
    return done();
  };
  return sim.time.until(looking, 10_000, what);
}

function untilGroups(sim: HostCluster, count: number): Promise<void> {
  return until(sim, `${count} groups`, () => {
    const groups = groupsOf(sim);
    return groups.count === count && groups.split === undefined;
  });
}

/** Waits until every key has been incremented once more. */
function untilCounted({ sim, clients }: Counting): Promise<void> {
  const before = clients.map(({ acknowledged }) => new Map(acknowledged));
  return until(sim, 'more counts', () =>
    clients.every(({ acknowledged }, at) => {
      const isMore = ([key, count]: [string, number]) => count > (before[at]?.get(key) ?? 0);
      return acknowledged.size > 0 && [...acknowledged].every(isMore);
    }),
  );
}

/** Restarts the node and waits until every replica has caught up to where the others were. */
async function restart(sim: HostCluster, node: SimNode): Promise<void> {
  const applied = replicasOf(sim).map(({ group, store }) => ({ group, index: store.appliedIndex }));
  await node.start();
  await until(sim, `${node.nodeId} catches up`, () =>
    applied.every(({ group, index }) => {
      return (node.cluster?.host.replicas.get(group)?.store.appliedIndex ?? -1) >= index;
    }),
  );
}

/**
 * Crashes the node while it is handling a client's batch. If it leads no group with keys, a batch
 * on any node will do.
 */
async function crash({ sim, clients }: Counting, node: SimNode): Promise<void> {
  await until(sim, 'a batch under way', () => {
    const own = [...(node.cluster?.host.replicas.values() ?? [])];
    const leadsKeys = own.some(({ leads, store }) => leads && store.stats().entries > 0);
    return clients.some(({ waitsAt }) => (leadsKeys ? waitsAt === node : waitsAt !== undefined));
  });
  node.crash();
}

async function crashEach(run: Counting): Promise<void> {
  for (const node of run.sim.nodes) {
    await crash(run, node);
    await untilCounted(run);
    await restart(run.sim, node);
  }
}

async function begin(sim: HostCluster, group: number, groups: readonly number[]): Promise<void> {
  const response = await split(sim, await leaderOf(sim, 0), group, 2);
  expect(response).toMatchObject({ result: 'splitting', groups });
}

async function expectExact({ sim, clients }: Counting): Promise<void> {
  for (const client of clients) client.stop();
  await until(sim, 'the last responses', () => clients.every(({ isIdle }) => isIdle));
  const { slots } = groupsOf(sim);
  for (const [key, count] of clients.flatMap(({ acknowledged }) => [...acknowledged])) {
    const group = slots[slotOfKey(key)]!;
    const text = await new HostClient(sim, undefined, group).text(await leaderOf(sim, group), key);
    expect([key, text]).toEqual([key, `${count}`]);
  }
  const stores = GROUPS.map((group) => sim.nodes.map((node) => replicaOf(node, group).store));
  await until(sim, 'replicas that are equally far', () =>
    stores.every((all) => new Set(all.map(({ appliedIndex }) => appliedIndex)).size === 1),
  );
  for (const all of stores) {
    expect(all.map((store) => store.digest())).toEqual(all.map(() => all[0]?.digest()));
  }
  expect(stores.map(([store]) => store?.slots.count)).toEqual([0, 256, 512, 256]);
  expect(sim.nodes.map(({ failure }) => failure)).toEqual([undefined, undefined, undefined]);
  // Otherwise no request was in flight during a migration, and the test would prove nothing.
  expect(clients.every(({ redirected }) => redirected > 0)).toBe(true);
}

describe('two consecutive splits under write load', () => {
  it('apply each write once, with crashes and a follower that missed both', async () => {
    const run = await counting();
    const { sim } = run;
    await crashEach(run);
    const leader = await leaderOf(sim, 0);
    const absent = sim.nodes.find((node) => node !== leader)!;
    // New shards are placed on all voters. Crash this node just before the split, so that it still
    // looks alive and gets replicas.
    absent.crash();
    await begin(sim, 0, [1, 2]);
    await untilGroups(sim, 3);
    await begin(sim, 1, [3]);
    await untilGroups(sim, 4);
    await restart(sim, absent);
    await crashEach(run);
    await expectExact(run);
  });

  it.each([0, 1, 2])('apply each write once when node %i crashes during both', async (index) => {
    const run = await counting();
    const { sim } = run;
    const node = sim.nodes[index]!;
    await untilCounted(run);
    for (const [group, parts] of [[0, [1, 2]] as const, [1, [3]] as const]) {
      await begin(sim, group, parts);
      const hasSlots = ({ cluster }: SimNode): boolean =>
        (cluster?.host.replicas.get(parts[0])?.store.slots.count ?? 0) > 0;
      await until(sim, 'the first slots', () => sim.nodes.some(hasSlots));
      await crash(run, node);
      expect(groupsOf(sim).split).toBeDefined();
      await untilCounted(run);
      await node.start();
      await untilGroups(sim, Math.max(...parts) + 1);
    }
    await crashEach(run);
    await expectExact(run);
  });
});
