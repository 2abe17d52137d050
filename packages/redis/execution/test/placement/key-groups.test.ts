import { KeyGroups, slotOfKey } from '@cashe/codec';
import { byNode } from '@cashe/host';
import { checkInvariants } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { leaderOf, replicaOf } from '../../../../core/host/test/support/groups.js';
import {
  admin,
  groupsOf,
  merge,
  split,
  untilShards,
} from '../../../../core/host/test/support/splits.js';
import { Watcher } from '../../../../core/host/test/support/watcher.js';
import { startCluster } from '../support/command-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';

async function start(options = {}) {
  const sim = await startCluster({ config: { splitAfterMs: 500 }, ...options });
  await sim.waitForLeader();
  const call = async (request) => admin(sim, await sim.waitForLeader(), request);
  const client = new ShardedClient(sim);
  return {
    sim,
    client,
    plan: async (more = {}) => (await call({ kind: 'planSplit', group: 0, into: 2, ...more })).plan,
    regroup: (keyGroups) => call({ kind: 'changeSettings', changes: { keyGroups } }),
    /** Changes the groups without moves, as the logs of release 0.5.0 do. */
    regroupAtOnce: async (keyGroups) => {
      for (const changes of [{ nextKeyGroups: keyGroups }, { keyGroups, nextKeyGroups: '' }]) {
        const control = { kind: 'changeSettings', changes, revision: 0 };
        sim.leader().replica.proposeControl(control, Infinity, () => undefined);
      }
      await sim.time.run(1_000);
    },
    settings: () => sim.leader().replica.store.settings(),
    halve: async (more = {}) => {
      await sim.time.run(1_000);
      expect((await call({ kind: 'splitGroup', group: 0, into: 2, ...more })).result).toBe(
        'splitting',
      );
      await untilShards(sim, 2);
    },
    fill: async (prefix, count) => {
      for (let at = 0; at < count; at++) {
        expect(await client.run(`INCR ${prefix}${at}`)).toBe(1);
        await sim.time.run(100);
      }
    },
  };
}

async function keyCounts(sim) {
  const counts = [];
  for (const group of new Set(groupsOf(sim).slots)) {
    const { store } = replicaOf(await leaderOf(sim, group), group);
    checkInvariants(store);
    counts.push(store.keyCount());
  }
  return counts;
}

describe('the first split', () => {
  const suggest = async (sim, text) => {
    const { calls, nodeId, replica } = sim.leader();
    const call = { kind: 'reportBusyKeys', patterns: KeyGroups.parse(text).patterns[0] };
    calls.admin(call, byNode(nodeId), 5_000, () => undefined);
    await sim.time.until(() => replica.store.settings().suggestedKeyGroups === text, 5_000, text);
  };

  it('applies the learned key groups as its plan says', async () => {
    const { sim, plan, halve, fill, settings } = await start();
    await fill('job:', 10);
    await fill('page:', 5);
    await suggest(sim, 'job:*');
    const planned = await plan();
    expect(planned).toMatchObject({
      keyGroups: [{ patterns: 'job:*', learned: true, keys: 10, slot: slotOfKey('job:') }],
      warnings: [expect.stringMatching(/gain little: the key group job:\* holds \d\d%/)],
    });
    await halve();
    expect(settings()).toMatchObject({ keyGroups: 'job:*', keyUse: '' });
    expect(await keyCounts(sim)).toEqual(planned.shards.map(({ keys }) => keys));
  });

  it('can ignore them', async () => {
    const { sim, halve, settings } = await start({ nodes: 1 });
    await suggest(sim, 'job:*');
    await halve({ ignoreLearned: true });
    expect(settings().keyGroups).toBe('');
  });

  it('applies them if it is automatic', async () => {
    const { sim, settings } = await start({ joiners: 1, settings: { autoSplit: 'on' } });
    await suggest(sim, 'todo doing');
    await sim.join(sim.nodes[3]);
    await untilShards(sim, 4);
    expect(settings().keyGroups).toBe('todo doing');
  });

  it('leaves the number of shards to the cluster if it only ends a hold', async () => {
    const { sim, client } = await start({ joiners: 1 });
    await client.run('RPOPLPUSH todo doing');
    await sim.join(sim.nodes[3]);
    await sim.time.run(3_000);
    expect((await split(sim, sim.nodes[0], 0)).groups).toHaveLength(4);
    expect(groupsOf(sim).choice.shardsMin).toBe(1);
  });
});

describe('a change of the key groups with several shards', () => {
  const isLow = (key) => slotOfKey(key) < 512;
  /** The group `k:*` moves this key to the other half of the slots. */
  const key = [...'abcdef'].map((end) => `k:${end}`).find((one) => isLow(one) !== isLow('k:'));

  it("gives a gap only to a watcher that lags behind a regrouped key's changes", async () => {
    const { sim, client, regroupAtOnce, halve } = await start({ nodes: 1 });
    await halve();
    const [live, away] = [new Watcher(sim), new Watcher(sim)];
    for (const watcher of [live, away]) await watcher.at(sim.nodes[0]);
    away.stop();
    for (const command of ['INCR', 'DEL']) await client.run(`${command} ${key}`);
    await regroupAtOnce('k:*');
    await client.run(`SET ${key} 2`);
    await away.at(sim.nodes[0]);
    await sim.time.run(500);
    expect([live.texts, live.gaps]).toEqual([
      [`set ${key}=1`, `delete ${key}`, `set ${key}=2`],
      [],
    ]);
    expect([away.texts, away.gaps]).toEqual([[`set ${key}=2`], ['compacted']]);
    for (const watcher of [live, away]) watcher.forget();
    // The next entries persist the commit index, so that the restart replays the change.
    for (const other of 'ab') await client.run(`DEL ${other}`);
    sim.nodes[0].crash();
    await sim.nodes[0].start();
    await sim.waitForLeader();
    await away.at(sim.nodes[0]);
    await sim.time.run(500);
    expect([away.texts, away.gaps]).toEqual([[`set ${key}=2`], ['compacted', 'compacted']]);
  });

  it("gives no gap for the earlier merges of a watched key's new slot", async () => {
    const { sim, client, regroup, halve } = await start({ nodes: 1 });
    const [node] = sim.nodes;
    await halve();
    await merge(sim, node, isLow('k:') ? 1 : 2);
    await untilShards(sim, 1);
    const watcher = new Watcher(sim, { prefix: key, isKey: true });
    await watcher.at(node);
    await regroup('k:*');
    await halve();
    await client.run(`SET ${key} 1`);
    await sim.time.run(500);
    expect([watcher.texts, watcher.gaps]).toEqual([[`set ${key}=1`], []]);
  });

  it('is cancelled if release 0.5.0 has begun it, without moves', async () => {
    const { sim, client, halve, settings } = await start({ nodes: 1 });
    await halve();
    await client.run(`SET ${key} 1`);
    const control = { kind: 'changeSettings', changes: { nextKeyGroups: 'k:*' }, revision: 0 };
    sim.leader().replica.proposeControl(control, Infinity, () => undefined);
    await sim.time.until(() => settings().nextKeyGroups === 'k:*', 1_000, 'the change');
    const isOver = (group) => replicaOf(sim.nodes[0], group).store.settings().nextKeyGroups === '';
    await sim.time.until(() => [0, 1, 2].every(isOver), 5_000, 'its cancellation');
    expect([settings().keyGroups, await client.run(`INCR ${key}`)]).toEqual(['', 2]);
  });

  it('is rejected during a split', async () => {
    const { sim, regroup } = await start({ nodes: 1 });
    await split(sim, sim.nodes[0], 0, 2);
    expect((await regroup('a*')).message).toMatch(/during a split or merge/);
  });
});

describe('the memory of a key group', () => {
  const settings = { entriesMax: 400, eviction: 'noeviction', keyGroups: 'job:*' };

  it('stays with it in a split', async () => {
    const { sim, halve, fill } = await start({ nodes: 1, settings });
    await fill('job:', 330);
    await halve();
    await fill('job:more', 10);
    expect((await keyCounts(sim)).sort()).toEqual([0, 340]);
  });

  it('grows after a split, and returns when the group shrinks', async () => {
    const { sim, client, halve, fill } = await start({ nodes: 1, settings });
    await halve();
    await fill('job:', 330);
    await client.flush(0);
    await sim.time.run(5_000);
    await fill('page:', 330);
  });

  it.each([1, 4])(
    'keeps up with a burst in a cluster that began with %i shards',
    async (groups) => {
      const { sim, client, halve } = await start({ nodes: 1, groups, settings });
      if (groups === 1) await halve();
      await sim.time.run(2_000);
      for (let at = 0; at < 290; at += 5) {
        const pairs = [...'abcde'].map((name) => `job:${at}${name} 1`);
        expect(await client.run(`MSETNX ${pairs.join(' ')}`)).toBe(1);
      }
    },
  );

  it('grows to most of a node in a cluster of six', async () => {
    const { sim, fill } = await start({ joiners: 3, settings });
    for (const joiner of sim.nodes.slice(3)) await sim.join(joiner);
    await untilShards(sim, 6);
    await sim.time.run(30_000);
    await fill('page:', 60);
    await fill('job:', 280);
    await fill('page:more', 30);
  });
});
