// Splits and replica moves of clusters whose data is spread unevenly over the slots.
import { type Settings, slotOfKey } from '@cashe/codec';
import { checkInvariants } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import type { HostCluster } from '../../../../core/host/test/support/host-cluster.js';
import { groupsOf, split, untilSplit } from '../../../../core/host/test/support/splits.js';
import { startCluster } from '../support/command-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';

const BYTES_MAX = 2 * 1024 * 1024;
const ITEM = 'x'.repeat(1000);

/** A key, or a hash tag, in the 64 slots from `first` on. */
function keyFrom(first: number): string {
  for (let at = 0; ; at++) if (slotOfKey(`k${at}`) >> 6 === first >> 6) return `k${at}`;
}

async function start(settings: Partial<Settings>, nodes = 1, joiners = 0) {
  const sim = await startCluster({
    nodes,
    joiners,
    hasLargeBlocks: true,
    settings: { bytesMax: BYTES_MAX, valueBytesMax: 16_384, ...settings },
  });
  await sim.waitForLeader();
  const client = new ShardedClient(sim);
  const stores = () =>
    sim.nodes.flatMap(({ cluster }) => [...(cluster?.host.replicas.values() ?? [])]);
  return {
    sim,
    client,
    /** Fills about `fraction` of a node's memory with one list, and returns its length. */
    fill: async (key: string, fraction: number): Promise<number> => {
      const length = 10 * Math.floor((BYTES_MAX * fraction) / 11_600);
      const push = `RPUSH ${key} ${Array(10).fill(ITEM).join(' ')}`;
      for (let at = 0; at < length; at += 10) await client.run(push);
      return length;
    },
    splitInto: async (into: number, group = 0): Promise<void> => {
      const { count } = groupsOf(sim);
      await split(sim, sim.nodes[0]!, group, into);
      await untilSplit(sim, count + into - (group === 0 ? 0 : 1));
    },
    evictions: () => stores().reduce((sum, { store }) => sum + store.stats().evictions, 0),
    /** The memory limits of the first node's shards, in slots. */
    budgets: () =>
      [...sim.nodes[0]!.cluster!.host.replicas.values()].map(({ store }) => {
        checkInvariants(store);
        return store.slots.state.grant?.slots ?? store.slots.count;
      }),
  };
}

const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0);

describe('a split on a node with little spare memory', () => {
  /** The node runs short once it holds `BYTES_MAX`, and notes the most that it has held. */
  function limitMemory(sim: HostCluster): { peak: number; limit: number } {
    const memory = { peak: 0, limit: BYTES_MAX };
    const node = sim.nodes[0]!;
    node.freeBytes = () => {
      const stores = [...node.cluster!.host.replicas.values()].map(({ store }) => store.stats());
      memory.peak = Math.max(memory.peak, sum(stores.map(({ bytes }) => bytes)));
      return sum(stores.map(({ bytes }) => bytes)) < memory.limit ? Number.POSITIVE_INFINITY : 0;
    };
    return memory;
  }

  it('moves fewer slots at a time where they hold much of the data', async () => {
    const { client, fill, sim, splitInto } = await start({ eviction: 'noeviction' });
    const keys = Array.from({ length: 400 }, (_, at) => `k${at}`);
    const near = keys.filter((key) => slotOfKey(key) < 64).slice(0, 16);
    let length = 0;
    for (const key of near) length = await fill(key, 0.9 / near.length);
    const memory = limitMemory(sim);
    await splitInto(2);
    for (const key of near) expect(await client.run(`LLEN ${key}`)).toBe(length);
    expect(memory.peak).toBeGreaterThan(BYTES_MAX);
    expect(memory.peak).toBeLessThan(1.3 * BYTES_MAX);
  });

  it('waits with a slot that does not fit twice, and serves it meanwhile', async () => {
    const { client, fill, sim } = await start({ eviction: 'noeviction' });
    const key = keyFrom(0);
    const length = await fill(key, 0.9);
    const memory = limitMemory(sim);
    await split(sim, sim.nodes[0]!, 0, 2);
    await sim.time.run(20_000);
    expect(groupsOf(sim).split).toBeDefined();
    expect(await client.run(`LLEN ${key}`)).toBe(length);
    memory.limit *= 2;
    await untilSplit(sim, 3);
    expect(await client.run(`LLEN ${key}`)).toBe(length);
  });
});

describe('a split under lru', () => {
  it.each([
    ['moves first', 0, 0.3],
    ['moves last', 960, 0.3],
    ['exceeds the share of its new shard', 400, 0.7],
  ])('keeps a collection that %s', async (_, slot, fraction) => {
    const { budgets, client, evictions, fill, splitInto } = await start({});
    const key = keyFrom(slot);
    const length = await fill(key, fraction);
    await splitInto(3);
    expect(await client.run(`LLEN ${key}`)).toBe(length);
    expect(await client.run(`RPUSH ${key} more`)).toBe(length + 1);
    expect(evictions()).toBe(0);
    expect(sum(budgets())).toBe(1024);
  });

  it('keeps keys with one hash tag that exceed the share of cache.capacity', async () => {
    const { client, evictions, splitInto } = await start({ entriesMax: 100 });
    const keys = Array.from({ length: 70 }, (_, at) => `{${keyFrom(0)}}${at}`);
    await client.run(`MSET ${keys.join(' 1 ')} 1`);
    await splitInto(2);
    expect(await client.run(`EXISTS ${keys.join(' ')}`)).toBe(70);
    expect(evictions()).toBe(0);
  });

  it('divides a full cache by its data, rather than by its slots', async () => {
    const { budgets, client, evictions, sim, splitInto } = await start({ entriesMax: 4000 });
    for (let first = 0; first < 5000; first += 500) {
      const keys = Array.from({ length: 500 }, (_, at) => `key${first + at}`);
      await client.run(`MSET ${keys.join(' 1 ')} 1`);
    }
    await splitInto(2);
    // The split rounds each budget up to hold its data, and the next plan takes that back.
    await sim.time.run(3000);
    expect(budgets()).toEqual([0, 529, 495]);
    // Each of the two budgets is rounded to whole slots, and a slot has room for four keys.
    expect(evictions()).toBeLessThanOrEqual(1000 + 2 * 4);
  });

  it('lends memory through later splits, until the collection is deleted', async () => {
    const { budgets, client, fill, sim, splitInto } = await start({});
    const key = keyFrom(0);
    const length = await fill(key, 0.7);
    await splitInto(2);
    await splitInto(2, 1);
    await sim.time.run(3000);
    expect(await client.run(`LLEN ${key}`)).toBe(length);
    expect(budgets()[1]).toBeGreaterThan(700);
    expect(sum(budgets())).toBe(1024);
    await client.run(`DEL ${key}`);
    await sim.time.run(3000);
    expect(budgets()).toEqual([0, 256, 512, 256]);
  });

  it('keeps a large collection through a failover, and the replica moves that follow', async () => {
    const { client, evictions, fill, sim } = await start({ replicationFactor: 3 }, 3, 2);
    const key = keyFrom(0);
    const length = await fill(key, 0.7);
    for (const node of sim.nodes.slice(3)) await sim.join(node);
    const leader = await sim.waitForLeader();
    const importedBytes = () => leader.cluster?.host.replicas.get(1)?.store.stats().bytes ?? 0;
    await sim.time.until(() => importedBytes() > BYTES_MAX / 4, 30_000, 'the import');
    leader.crash();
    await sim.time.run(2000);
    await leader.start();
    await untilSplit(sim, 6);
    await sim.time.run(20_000);
    expect(await client.run(`LLEN ${key}`)).toBe(length);
    expect(evictions()).toBe(0);
    for (const { cluster } of sim.nodes) {
      const stores = [...cluster!.host.replicas.values()].map(({ store }) => store);
      const budgets = stores.map(({ slots }) => slots.state.grant?.slots ?? slots.count);
      expect(sum(budgets)).toBeGreaterThan(0);
      expect(sum(budgets)).toBeLessThanOrEqual(stores[0]!.settings().slotsPerNode);
    }
  });
});

describe('a split under noeviction', () => {
  it.each([0, 960])('accepts every push to a growing queue near slot %i', async (slot) => {
    const { client, fill, sim } = await start({ eviction: 'noeviction' });
    const key = keyFrom(slot);
    let length = await fill(key, 0.4);
    const before = length;
    await split(sim, sim.nodes[0]!, 0, 2);
    while (groupsOf(sim).split !== undefined && length < 2.2 * before) {
      length += 10;
      expect(await client.run(`RPUSH ${key} ${Array(10).fill(ITEM).join(' ')}`)).toBe(length);
    }
    await untilSplit(sim, 3);
    expect(length).toBeGreaterThan(1.4 * before);
    expect(await client.run(`RPUSH ${key} last`)).toBe(length + 1);
  });

  it('finishes in a full cache', async () => {
    const { client, fill, splitInto } = await start({ eviction: 'noeviction' });
    const key = keyFrom(0);
    await fill(key, 1.1);
    expect(await client.run(`RPUSH ${key} ${Array(10).fill(ITEM).join(' ')}`)).toMatch(/^OOM/);
    const length = await client.run(`LLEN ${key}`);
    await splitInto(2);
    expect(await client.run(`LLEN ${key}`)).toBe(length);
  });
});
