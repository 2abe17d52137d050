import { Code, SLOT_COUNT, slotOfKey } from '@cashe/codec';
import { checkInvariants, shardsOf } from '@cashe/store';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { CountingClient } from '../../../../core/host/test/support/counting-client.js';
import { leaderOf, replicaOf } from '../../../../core/host/test/support/groups.js';
import { controlMoves } from '../../../../core/host/test/support/move-sizes.js';
import { listed } from '../../../../core/host/test/support/moves.js';
import {
  admin,
  checkSlots,
  groupsOf,
  merge,
  split,
  untilShards,
} from '../../../../core/host/test/support/splits.js';
import { startCluster } from '../support/command-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';

const MIB = 1024 * 1024;
const keys = Array.from({ length: 12 }, (_, at) => `key${at}`);
const LOW = keys.find((key) => slotOfKey(key) < 512);
const HIGH = keys.find((key) => slotOfKey(key) >= 512);

afterEach(() => jest.restoreAllMocks());

async function start(options = {}) {
  const sim = await startCluster({ config: { splitAfterMs: 500 }, ...options });
  await sim.waitForLeader();
  return sim;
}

const cancel = async (sim) => admin(sim, await sim.waitForLeader(), { kind: 'cancelReshard' });

/** Lets this many ranges of 64 slots move, and no more until the migration is cancelled. */
function stallAfter(sim, ranges: number): () => boolean {
  let left = ranges;
  controlMoves(() => (groupsOf(sim).split?.cancelId !== undefined || left-- > 0 ? 64 : 0));
  return () => left < 0;
}

/** Every group is idle, and has the slots and the memory that the meta group lists for it. */
async function expectSettled(sim) {
  const { count, slots } = groupsOf(sim);
  for (let group = 0; group < count; group++) {
    const { store } = replicaOf(await leaderOf(sim, group), group);
    checkInvariants(store);
    const room = slots.filter((owner) => owner === group).length;
    const idle = { taking: undefined, giving: undefined, hasStrays: false, grant: undefined };
    expect([group, store.slots.count]).toEqual([group, room]);
    expect(store.slots.state).toMatchObject({ ...idle, room });
  }
  checkSlots(sim);
}

describe('a cancellation', () => {
  const changes = {
    'the first split': { shards: 1, begin: (sim) => split(sim, sim.nodes[0], 0, 3) },
    'a later split': { shards: 2, begin: (sim) => split(sim, sim.nodes[0], 1, 3) },
    'a merge': { shards: 2, begin: (sim) => merge(sim, sim.nodes[0], 1, 2) },
  };

  describe.each(Object.keys(changes))('of %s', (name) => {
    it.each([0, 4])('returns %i ranges while all nodes crash in turn', async (ranges) => {
      const { begin, shards } = changes[name];
      const sim = await start();
      const client = new CountingClient(sim, keys);
      if (shards > 1) await split(sim, sim.nodes[0], 0, shards);
      await untilShards(sim, shards);
      await sim.time.run(300);
      const before = shardsOf(groupsOf(sim));
      const hasStalled = stallAfter(sim, ranges);
      await begin(sim);
      await sim.time.until(hasStalled, 20_000, 'the moves');
      expect(await cancel(sim)).toMatchObject({ result: 'cancelling' });
      for (const node of sim.nodes) {
        await sim.time.run(110 + 10 * ranges);
        node.crash();
        await node.start();
        await sim.waitForLeader();
        checkSlots(sim);
      }
      await untilShards(sim, shards);
      expect(shardsOf(groupsOf(sim))).toEqual(before);
      client.stop();
      await sim.time.until(() => client.isIdle, 10_000, 'the last write');
      await expectSettled(sim);
      const reader = new ShardedClient(sim);
      for (const key of keys) {
        expect(await reader.run(`GET ${key}`)).toBe(`${client.acknowledged.get(key)}`);
      }
    });
  });

  it('loses no key at whichever step it comes', async () => {
    for (let delayMs = 0; delayMs < 12; delayMs += 2) {
      const sim = await start({ nodes: 1 });
      const client = new ShardedClient(sim);
      for (const key of keys) await client.run(`SET ${key} ${key}`);
      await split(sim, sim.nodes[0], 0, 2);
      await sim.time.until(() => sim.nodes[0].replica.store.slots.count < 900, 5_000, 'a move');
      await sim.time.run(delayMs);
      expect(await cancel(sim)).toMatchObject({ result: 'cancelling', group: 0 });
      await untilShards(sim, 1);
      await expectSettled(sim);
      for (const key of keys) expect(await client.run(`GET ${key}`)).toBe(key);
    }
  });

  it('of an automatic split leaves one shard, which is split again only on request', async () => {
    const sim = await start({ joiners: 1 });
    const client = new ShardedClient(sim);
    await client.run(`SET ${LOW} 1`);
    const hasStalled = stallAfter(sim, 2);
    await sim.join(sim.nodes[3]);
    await sim.time.until(hasStalled, 20_000, 'the split');
    await cancel(sim);
    await untilShards(sim, 1);
    jest.restoreAllMocks();
    await sim.time.run(3_000);
    const { replicas, waitsFor } = await listed(sim, sim.nodes[0]);
    expect([waitsFor, replicas.filter(({ group }) => group > 0)]).toEqual([[], []]);
    expect(sim.nodes[0].replica.store.settings().slotsPerNode || SLOT_COUNT).toBe(SLOT_COUNT);
    expect(await client.run(`RENAME ${LOW} ${HIGH}`)).toBe('OK');
    expect(await cancel(sim)).toMatchObject({ code: Code.NOT_FOUND });
    await split(sim, sim.nodes[0], 0, 2);
    await untilShards(sim, 2);
    expect(await client.run(`GET ${HIGH}`)).toBe('1');
  });
});

describe('a slot that is too large to copy', () => {
  async function startFull() {
    const sim = await start({
      nodes: 1,
      hasLargeBlocks: true,
      settings: { bytesMax: MIB, valueBytesMax: 16_384 },
    });
    const client = new ShardedClient(sim);
    const fill = async (prefix) => {
      for (let at = 0; at < 10; at++) await client.run(`SETRANGE ${prefix}${at} 10000 x`);
    };
    const [node] = sim.nodes;
    const limit = () => Object.assign(node, { freeBytes: () => 32 * MIB + 50_000 });
    return { sim, node, fill, limit };
  }

  it('keeps a split from starting, and the plan says so', async () => {
    const { sim, node, fill, limit } = await startFull();
    await admin(sim, node, { kind: 'changeSettings', changes: { keyGroups: 'jobs:*' } });
    await fill('jobs:');
    limit();
    const message = expect.stringMatching(/key group jobs:\* holds about 1 MiB.* only 0 MiB free/);
    const { plan } = await admin(sim, node, { kind: 'planSplit', group: 0, into: 2 });
    expect(plan.warnings).toContainEqual(message);
    expect(await split(sim, node, 0, 2)).toMatchObject({ code: Code.RESOURCE_EXHAUSTED, message });
    expect(groupsOf(sim).split).toBeUndefined();
  });

  it('matters only if it would move', async () => {
    const { sim, node, fill, limit } = await startFull();
    await split(sim, node, 0, 2);
    await untilShards(sim, 2);
    await fill(`{${keys.find((key) => slotOfKey(key) < 256)}}`);
    limit();
    expect(await merge(sim, node, 1, 2)).toMatchObject({ code: Code.RESOURCE_EXHAUSTED });
    expect(await split(sim, node, 1, 2)).toMatchObject({ result: 'splitting' });
  });
});
