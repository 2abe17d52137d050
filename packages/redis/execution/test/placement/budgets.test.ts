// Memory follows the data across shards, and no node's shards ever have more than its limit.
import { Code, opFor, slotOfKey } from '@cashe/codec';
import { describe, expect, it, jest } from '@jest/globals';
import { announce } from '../../../../core/host/test/support/announce.js';
import { leaderOf, replicaOf } from '../../../../core/host/test/support/groups.js';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import { leave, listed } from '../../../../core/host/test/support/moves.js';
import { Budgets } from '../../../../core/host/test/support/placement-parts.js';
import { admin, groupsOf, split, untilShards } from '../../../../core/host/test/support/splits.js';
import { originOf } from '../../../../server/test/support/origins.js';
import { startCluster } from '../support/command-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';

const BYTES_MAX = 2 * 1024 * 1024;
const ITEM = 'x'.repeat(10_000);
const groupOf = (sim, key) => groupsOf(sim).slots[slotOfKey(key)];

async function start(settings, options = {}) {
  const sim = await startCluster({
    nodes: 1,
    groups: 4,
    hasLargeBlocks: true,
    config: { splitAfterMs: Infinity },
    settings: { bytesMax: BYTES_MAX, valueBytesMax: 16_384, ...settings },
    ...options,
  });
  await sim.waitForLeader();
  await balanced(sim);
  const client = new ShardedClient(sim);
  let written = 0;
  /** Writes about `fraction` of a node's memory, and returns the keys that were accepted. */
  const fill = async (prefix, fraction, { command = 'SET', rest = ITEM, pauseMs = 0 } = {}) => {
    const keys = [];
    while (keys.length * 10_100 < fraction * BYTES_MAX) {
      const key = `${prefix}${written++}`;
      if (/^OOM/.test(await client.run(`${command} ${key} ${rest}`))) break;
      keys.push(key);
      await sim.time.run(pauseMs);
    }
    return keys;
  };
  const lost = async (keys) => {
    let count = 0;
    for (const key of keys) count += 1 - (await client.run(`EXISTS ${key}`));
    return count;
  };
  return { sim, client, fill, lost, peak: watchLimits(sim) };
}

const partOf = (keys) => (keys.length * 10_100) / BYTES_MAX;

async function balanced(sim) {
  do await sim.time.run(500);
  while ((await listed(sim, await sim.waitForLeader())).waitsFor.length > 0);
}

/** Returns the highest fraction of its limit that any node's shards could use, or did. */
function watchLimits(sim) {
  let peak = 0;
  const check = () => {
    for (const { cluster } of sim.nodes) {
      const shards = [...(cluster?.host.replicas.values() ?? [])].filter(({ group }) => group > 0);
      // A new replica's store is empty until its snapshot arrives, or its log is replayed.
      const started = shards.filter(({ raft, store }) => raft.hasVote && store.appliedIndex > 0);
      const held = started.map(({ store: { engine } }) =>
        Math.max(engine.capacity.bytes, engine.capacity.settings.bytesMax),
      );
      peak = Math.max(peak, held.reduce((sum, bytes) => sum + bytes, 0) / BYTES_MAX);
    }
    sim.time.after(10, check);
  };
  check();
  return () => peak;
}

describe('data that cannot be evicted', () => {
  const settings = { eviction: 'noeviction' };

  it.each([
    ['were there from the start', 4],
    ['a split has made', 1],
  ])('fills a node in one of the shards that %s, and then in another', async (_, groups) => {
    const { sim, client, fill } = await start(settings, { groups });
    if (groups === 1) await split(sim, sim.nodes[0], 0, 4);
    await untilShards(sim, 4);
    const peak = watchLimits(sim);
    for (const tag of ['{a}', '{b}']) {
      const keys = await fill(tag, 1.1);
      expect(partOf(keys)).toBeGreaterThan(0.94);
      await client.run(`DEL ${keys.join(' ')}`);
    }
    expect(groupOf(sim, 'a')).not.toBe(groupOf(sim, 'b'));
    expect(peak()).toBeLessThanOrEqual(1);
  });

  it('fills a node although one value may take a sixteenth of it', async () => {
    const { fill } = await start({ ...settings, valueBytesMax: BYTES_MAX / 16 });
    const filled = partOf(await fill('{a}', 1.1));
    expect(filled).toBeGreaterThan(0.94);
    expect(filled + partOf(await fill('page', 0.2))).toBeLessThanOrEqual(1);
  });

  it('stays within cache.capacity although every shard may hold one key', async () => {
    const { client, fill } = await start({ ...settings, entriesMax: 128 });
    let stored = (await fill('{a}', 1, { rest: '1' })).length;
    for (const key of 'bcdefgh') stored += Number((await client.run(`SETNX ${key} 1`)) === 1);
    expect(stored).toBeGreaterThan(120);
    expect(stored).toBeLessThanOrEqual(128);
  });

  it('waits for memory if a short command adds much', async () => {
    const { client } = await start(settings);
    await client.run(`RPUSH {a}list ${Array(3).fill(ITEM).join(' ')}`);
    for (let at = 0; at < 55; at++) expect(await client.run(`COPY {a}list {a}${at}`)).toBe(1);
  });

  it('waits for memory if a burst of the key-value API exceeds the budget', async () => {
    const { sim } = await start({ ...settings, entriesMax: 200 });
    const writer = new HostClient(sim, undefined, groupOf(sim, 'a'));
    await writer.open(sim.nodes[0]);
    const responses = [];
    for (let batch = 0; batch < 50; batch++) {
      const ops = [...'xyz'].map((name) => opFor.set(`{a}${name}${batch}`, Buffer.from('1')));
      writer.send(sim.nodes[0], ops, (one) => responses.push(one), { firstOutstanding: 1 });
    }
    await sim.time.until(() => responses.length === 50, 5_000, 'the burst');
    expect(
      responses.filter(({ code, exceptions }) => code !== Code.OK || exceptions.length > 0),
    ).toEqual([]);
  });

  it('displaces the cached keys of other shards under volatile-lru', async () => {
    const { fill, peak } = await start({ eviction: 'volatile-lru' });
    await fill('page', 1.2, { rest: `${ITEM} EX 1000` });
    expect(partOf(await fill('{a}', 0.9))).toBeGreaterThanOrEqual(0.9);
    // Keys with a TTL keep their share beside the queue.
    expect(peak()).toBeLessThanOrEqual(1 + (128 * 1024) / BYTES_MAX);
  });

  it('reaches the memory of the emptier nodes', async () => {
    const { fill, peak } = await start({ ...settings, replicationFactor: 1 }, { nodes: 3 });
    let filled = 0;
    for (const tag of 'abcdefgh') filled += partOf(await fill(`{${tag}}`, 1.1));
    expect(filled).toBeGreaterThan(2.8);
    expect(peak()).toBeLessThanOrEqual(1.01);
  });

  it('keeps growing while leaders fail', async () => {
    const { sim, fill, peak } = await start(settings, { nodes: 3 });
    for (const group of [0, groupOf(sim, 'a'), 0]) {
      expect(partOf(await fill('{a}', 0.28))).toBeGreaterThanOrEqual(0.28);
      const leader = await leaderOf(sim, group);
      leader.crash();
      await sim.waitForLeader(leader);
      await leader.start();
    }
    expect(peak()).toBeLessThanOrEqual(1);
  });

  it('gets the memory of the other shards while one has no leader', async () => {
    const { sim, fill } = await start(
      { ...settings, replicationFactor: 1 },
      { nodes: 3, groups: 6 },
    );
    const leader = await sim.waitForLeader();
    const tag = [...'abcdefgh'].find((key) => replicaOf(leader, groupOf(sim, key)));
    sim.nodes.find((node) => node !== leader).crash();
    expect(partOf(await fill(`{${tag}}`, 0.9))).toBeGreaterThanOrEqual(0.9);
  });

  it.each([
    ['gets room', { kind: 'changeSettings', changes: { bytesMax: 2 * BYTES_MAX } }, 'job:*'],
    ['is cancelled', { kind: 'cancelReshard' }, ''],
  ])('holds a regrouping that would overfill a node until it %s', async (_, remedy, keyGroups) => {
    const options = { nodes: 2, groups: 2 };
    const { sim, fill } = await start({ ...settings, replicationFactor: 1 }, options);
    await fill('page', 1.4);
    const request = { kind: 'changeSettings', changes: { keyGroups: 'job:*' } };
    sim.leader().calls.admin(request, originOf('admin/a'), 60_000, () => undefined);
    await sim.time.run(5_000);
    expect((await listed(sim, sim.leader())).waitsFor.join()).toContain('no node has room');
    expect(partOf(await fill('page', 0.1))).toBeGreaterThanOrEqual(0.1);

    await admin(sim, sim.leader(), remedy);
    const current = () => sim.leader().replica.store.settings();
    await sim.time.until(() => current().nextKeyGroups === '', 20_000, 'the end');
    expect(current().keyGroups).toBe(keyGroups);
  });

  it('survives a scale-in of a cluster that never split', async () => {
    const { sim, fill, lost, peak } = await start(settings, { nodes: 5, groups: 5 });
    const keys = [...(await fill('{a}', 0.65)), ...(await fill('page', 0.2))];
    for (const node of sim.nodes.slice(3)) {
      const responses = leave(sim.nodes[0], node);
      await sim.time.until(() => responses.length > 0, 60_000, 'the removal');
      expect(responses[0].result).toBe('removed');
      node.crash();
    }
    expect([partOf(keys) > 0.85, await lost(keys)]).toEqual([true, 0]);
    expect(peak()).toBeLessThanOrEqual(1);
  });

  it('borrows although a member has an old record', async () => {
    const { sim, fill } = await start(settings, { nodes: 3 });
    await announce(new HostClient(sim), sim.leader(), sim.nodes[2], 1);
    expect(partOf(await fill('{a}', 0.5))).toBeGreaterThanOrEqual(0.5);
  });
});

it('rejects an op whose new TTL would evict its key under volatile-lru', async () => {
  const { sim, client, lost } = await start({ eviction: 'volatile-lru' }, { groups: 1 });
  const value = Buffer.from(ITEM);
  for (const key of 'abc') await client.set(key, value);
  await admin(sim, sim.nodes[0], { kind: 'changeSettings', changes: { entriesMax: 2 } });
  const writer = new HostClient(sim);
  await writer.open(sim.nodes[0]);
  const ops = [opFor.touch('a', 60_000), opFor.set('b', Buffer.from('1'), 60_000)];
  const { exceptions } = await writer.write(sim.nodes[0], ops);
  expect(exceptions.map(({ code }) => code)).toEqual(ops.map(() => Code.RESOURCE_EXHAUSTED));
  expect(await lost([...'abc'])).toBe(0);
});

describe('a cache under lru', () => {
  it('evicts nothing while other shards are empty', async () => {
    const { fill, lost } = await start({});
    expect(await lost(await fill('{a}', 0.7))).toBe(0);
  });

  it.each([{ bytesMax: BYTES_MAX / 2 }, { entriesMax: 60 }])(
    'keeps uneven data that fits the lower limit %j',
    async (changes) => {
      const { sim, fill, lost } = await start({});
      const keys = await fill('{a}', 0.2);
      await sim.time.run(3_000);
      expect(await admin(sim, sim.nodes[0], { kind: 'changeSettings', changes })).toMatchObject({
        settings: changes,
      });
      expect(await lost(keys)).toBe(0);
    },
  );

  it('evicts only what exceeds a lower limit from uneven data', async () => {
    const { sim, fill, lost } = await start({});
    const keys = await fill('{a}', 0.6, { rest: '1' });
    await admin(sim, sim.nodes[0], { kind: 'changeSettings', changes: { entriesMax: 100 } });
    const kept = keys.length - (await lost(keys));
    expect(kept).toBeGreaterThan(90);
    expect(kept).toBeLessThanOrEqual(100);
  });

  it('gets the free memory of other shards while no plans are made', async () => {
    const { sim, fill, lost } = await start({});
    const planner = jest.spyOn(Budgets.prototype, 'next').mockReturnValue('wait');
    try {
      expect(await lost(await fill('{a}', 0.6))).toBe(0);
      await sim.time.run(4_000);
      expect(watchLimits(sim)()).toBeLessThan(1.01);
    } finally {
      planner.mockRestore();
    }
  });

  it.each([1, 2, 3])(
    'takes writes while a node leaves and shard %d delays plans',
    async (group) => {
      const { sim, fill } = await start({}, { nodes: 4 });
      await fill('page', 1.8, { pauseMs: 5 });
      for (const { cluster } of sim.nodes) {
        const store = cluster.host.replicas.get(group)?.store;
        if (store) jest.spyOn(store, 'needsReorder').mockReturnValue(true);
      }
      // The shard's order is never restored, so it may hold up each of the three moves for 30 s.
      const responses = leave(sim.nodes[0], sim.nodes[3], 120_000);
      while (responses.length === 0) {
        const sinceMs = sim.time.nowMs;
        expect(await fill('new', 0.001)).toHaveLength(1);
        expect(sim.time.nowMs - sinceMs).toBeLessThan(1_000);
        await sim.time.run(100);
      }
      expect(responses[0].result).toBe('removed');
    },
  );

  it('keeps the recent keys of a full shard that gets a large value', async () => {
    const { sim, client, fill, lost } = await start({});
    await fill('page', 1.1);
    await sim.time.run(3_000);
    const recent = await fill('{a}', 0.08);
    await client.run(`RPUSH {a}large ${Array(38).fill(ITEM).join(' ')}`);
    await fill('{a}', 0.03);
    expect(await lost([...recent, '{a}large'])).toBe(0);
  });

  it('evicts the old keys of other shards before fresh keys with one tag', async () => {
    const { sim, fill, lost, peak } = await start({});
    await fill('page', 1.2);
    await sim.time.run(1_000);
    expect(await lost(await fill('{a}', 0.6, { pauseMs: 100 }))).toBe(0);
    expect(peak()).toBeLessThanOrEqual(1);
  });

  it('makes no plans under a steady, even load', async () => {
    const { sim, client } = await start({ entriesMax: 1000 });
    const tags = [1, 2, 3, 4].map((group) =>
      [...'abcdefgh'].find((key) => groupOf(sim, key) === group),
    );
    const revisionAfter = async (first, count) => {
      for (let at = first; at < first + count; at++) {
        const pairs = Array.from({ length: 10 }, (_, key) => `{${tags[at % 4]}}${at}:${key} 1`);
        await client.run(`MSET ${pairs.join(' ')}`);
        await sim.time.run(60);
      }
      return sim.leader().replica.store.settingsRevision();
    };
    const settled = await revisionAfter(0, 200);
    expect(await revisionAfter(200, 150)).toBe(settled);
  });
});
