// A cluster bootstrapped with one group becomes sharded while it serves. Simulated nodes split
// their groups while leaders fail.
import { Code } from '@cashe/codec';
import { checkInvariants } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { groupToSplit } from '../../src/placement/splits.js';
import { leaderOf, replicaOf } from '../support/groups.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import { groupsAt, listed, untilBalanced } from '../support/moves.js';
import { admin, checkSlots, groupsOf, split, untilSplit } from '../support/splits.js';

const KEYS = Array.from({ length: 300 }, (_, at) => `key${at}`);

async function filled(options: Parameters<typeof HostCluster.start>[0] = {}): Promise<HostCluster> {
  const sim = await HostCluster.start(options);
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(leader);
  const { code } = await client.write(
    leader,
    KEYS.map((key) => set(key, `of ${key}`)),
  );
  expect(code).toBe(Code.OK);
  return sim;
}

/** Reads each key from the group that owns it. */
async function found(sim: HostCluster, keys: readonly string[]): Promise<readonly string[]> {
  const { count } = groupsOf(sim);
  const texts = new Map<string, string>();
  for (let group = 0; group < count; group += 1) {
    const client = new HostClient(sim, undefined, group);
    const { code, results } = await client.read(await leaderOf(sim, group), keys);
    expect(code).toBe(Code.OK);
    results.forEach(({ found: isFound, value }, at) => {
      if (!isFound) return;
      expect(texts.has(keys[at]!)).toBe(false);
      texts.set(keys[at]!, Buffer.from(value).toString());
    });
  }
  return keys.map((key) => texts.get(key) ?? '');
}

describe('an unsharded cluster that is split', () => {
  it('sends topology watchers the new slot map when the split ends', async () => {
    const sim = await HostCluster.start();
    const leader = await sim.waitForLeader();
    const calls = sim.nodes.find((node) => node !== leader)!.calls!;
    const reported = new Set<string>();
    calls.onTopology(() => {
      const { groupCount, slots } = calls.topology();
      reported.add(`${groupCount} groups: ${slots}`);
    });
    expect(calls.topology().slots).toEqual([1_024, 0]);
    await split(sim, leader, 0, 2);
    await untilSplit(sim, 3);
    await sim.time.run(100);
    expect([...reported].slice(-2)).toEqual(['3 groups: 1024,0', '3 groups: 512,1,1024,2']);
  });

  it('moves all keys to new shards, leaving only metadata in group 0', async () => {
    const sim = await filled();
    const response = await split(sim, sim.nodes[1]!, 0, 3);
    expect(response).toMatchObject({ result: 'splitting', groups: [1, 2, 3] });
    const { progress, splitting } = await listed(sim, sim.nodes[1]!);
    expect([splitting, progress?.slotsToMove]).toEqual([0, 1_024]);
    expect(progress?.slotsMoved).toBeLessThan(1_024);
    await untilSplit(sim, 4);
    checkSlots(sim);
    expect(await found(sim, KEYS)).toEqual(KEYS.map((key) => `of ${key}`));
    const stores = [0, 1, 2, 3].map((group) => replicaOf(sim.nodes[0]!, group).store);
    await sim.time.run(500);
    expect(stores.map((store) => store.slots.count)).toEqual([0, 341, 341, 342]);
    expect(stores[0]?.stats().entries).toBe(0);
    for (const store of stores) checkInvariants(store);
    expect(await listed(sim, sim.nodes[1]!)).toMatchObject({ waitsFor: [], progress: undefined });
  });
});

describe('a cluster with more nodes than the replication factor', () => {
  it('splits into one shard per node once the nodes are stable for 10 s', async () => {
    const sim = await filled({ joiners: 2, settings: { replicationFactor: 3 } });
    await sim.time.run(20_000);
    expect(groupsOf(sim).count).toBe(1);
    await sim.join(sim.nodes[3]!);
    await sim.time.run(5_000);
    await sim.join(sim.nodes[4]!);
    await sim.time.run(8_000);
    expect(groupsOf(sim).count).toBe(1);
    expect((await listed(sim, sim.nodes[0]!)).waitsFor).toEqual([
      'shard 0 will be split to use the new nodes',
    ]);
    await untilSplit(sim, 6);
    await untilBalanced(sim, sim.nodes, 5);
    await sim.time.run(30_000);
    expect(groupsOf(sim).count).toBe(6);
    expect(await found(sim, KEYS)).toEqual(KEYS.map((key) => `of ${key}`));
    // Each node hosts three of five equal shards, and each shard gets a third of a node's capacity.
    const store = sim.nodes[0]!.replica.store;
    expect(store.settings().slotsPerNode).toBeGreaterThan(600);
    expect(store.settings().slotsPerNode).toBeLessThan(620);
  });

  it('has a third of the slots on every node after it grew to six nodes and to nine', async () => {
    const sim = await filled({ joiners: 6, settings: { replicationFactor: 3 } });
    for (const size of [6, 9]) {
      for (const node of sim.nodes.slice(size - 3, size)) await sim.join(node);
      await untilSplit(sim, size + 1);
      await sim.time.run(15_000);
      expect((await listed(sim, sim.nodes[0]!)).waitsFor).toEqual([]);
      const { slots } = groupsOf(sim);
      const borne = sim.nodes.slice(0, size).map((node) => {
        const groups = groupsAt(node);
        return slots.filter((group) => groups.includes(group)).length;
      });
      const fair = (3 * slots.length) / size;
      expect(borne.filter((count) => Math.abs(count - fair) > 3)).toEqual([]);
      expect(sim.nodes[0]!.replica.store.settings().slotsPerNode).toBe(Math.max(...borne));
    }
    expect(await found(sim, KEYS)).toEqual(KEYS.map((key) => `of ${key}`));
  });
});

describe('the shard chosen for an automatic split', () => {
  it('has the most slots, while nodes outnumber both shards and the factor', () => {
    const one = new Uint16Array(1024);
    expect(groupToSplit(one, 3, 3)).toBeUndefined();
    expect(groupToSplit(one, 4, 5)).toBeUndefined();
    expect(groupToSplit(one, 4, 3)).toBe(0);
    const two = one.map((_, slot) => (slot < 500 ? 1 : 2));
    expect(groupToSplit(two, 4, 3)).toBe(2);
    expect(groupToSplit(two, 2, 1)).toBeUndefined();
  });
});

it('rejects a split whose new shard would lack a majority', async () => {
  const sim = await filled();
  await split(sim, await leaderOf(sim, 0), 0, 2);
  await untilSplit(sim, 3);
  const leader = await leaderOf(sim, 0);
  const [lost, leaving] = sim.nodes.filter((node) => node !== leader);
  // The removal begins while the lost node still looks alive, and so leaves shard 1 two nodes.
  lost.crash();
  await admin(sim, leader, { kind: 'removeMember', nodeId: leaving.nodeId, replace: false });
  expect(await split(sim, leader, 1)).toMatchObject({
    code: Code.BUSY,
    message: expect.stringContaining('too many nodes of shard 1 are leaving or not responding'),
  });
  expect(groupsOf(sim).split).toBeUndefined();
});
