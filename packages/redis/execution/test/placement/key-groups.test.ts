import { COORDINATOR_KEY, groupOfKey, KeyGroups, slotOfKey } from '@cashe/codec';
import { byNode } from '@cashe/host';
import { checkInvariants } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { leaderOf, replicaOf } from '../../../../core/host/test/support/groups.js';
import { HostClient, set } from '../../../../core/host/test/support/host-client.js';
import {
  admin,
  groupsOf,
  merge,
  split,
  untilShards,
} from '../../../../core/host/test/support/splits.js';
import { Watcher } from '../../../../core/host/test/support/watcher.js';
import { originOf } from '../../../../server/test/support/origins.js';
import { execute, multi, query } from '../support/command-client.js';
import { grouped, startCluster } from '../support/command-cluster.js';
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

describe('learning', () => {
  const options = { hasLargeBlocks: true, settings: { entriesMax: 200 } };
  const names = (prefix, length) => Array.from({ length }, (_, at) => `${prefix}${at}`);
  const often = (op) => new Array(110).fill(op);
  const settingsOf = (sim) => sim.leader().replica.store.settings();

  describe('with one shard', () => {
    async function startWriting() {
      const sim = await startCluster(options);
      const client = new HostClient(sim);
      await client.open(await sim.waitForLeader());
      const write = async (ops) => {
        await client.write(sim.leader(), ops);
        await sim.time.run(6_000);
      };
      const fill = (prefix, count) => write(names(prefix, count).map((key) => set(key, 'v')));
      const call = async (kind) => admin(sim, await leaderOf(sim, 0), { kind, group: 0, into: 2 });
      return { sim, client, write, fill, call };
    }

    it('a split applies the groups that are busy and fit, also after a restart', async () => {
      const { sim, client, write, fill, call } = await startWriting();
      await fill('page:', 120);
      await write([execute('COPY rare:1 rare:2'), execute('COPY job:1 page:1')]);
      await write(often(execute('COPY page:1 page:2')));
      await write(often(execute('COPY job:1 job:2')));
      const follower = sim.nodes.find((node) => node !== sim.leader());
      await client.read(follower, often(query('SUNION new old')));
      await sim.time.run(2_000);
      expect(settingsOf(sim).keyUse).not.toContain('rare');
      for (const node of sim.nodes) node.crash();
      await Promise.all(sim.nodes.map((node) => node.start()));
      await sim.time.run(5_000);
      await call('splitGroup');
      await untilShards(sim, 2);
      await sim.time.run(1_000);
      expect(settingsOf(sim)).toMatchObject({
        keyGroups: 'job:*, new old',
        suggestedKeyGroups: '',
      });
    });

    it('the plan leaves out a group that has grown, and names what would fail', async () => {
      const { write, fill, call } = await startWriting();
      await write(often(execute('COPY job:1 job:2')));
      await write([execute(multi(['FLUSHDB']))]);
      expect((await call('planSplit')).plan).toMatchObject({
        keyGroups: [{ patterns: 'job:*', learned: true }],
        failures: [expect.stringMatching(/^flushdb/)],
      });
      await fill('job:', 120);
      expect((await call('planSplit')).plan.keyGroups).toEqual([]);
    });
  });

  it('with several shards, a group is suggested for commands that often span them', async () => {
    const { sim, one, two } = await grouped(options);
    const client = new HostClient(sim, originOf('admin/a'), 0);
    const leader = await leaderOf(sim, 0);
    await client.open(leader);
    const keysIn = (group, prefix) =>
      names(prefix, 120).filter((key) => groupOfKey(key, 3) === group);
    for (const [group, writer] of [
      [1, one],
      [2, two],
    ]) {
      await writer.write(
        await leaderOf(sim, group),
        keysIn(group, 'page:').map((key) => set(key, 'v')),
      );
    }
    const across = (name, prefix) => {
      const command = `${name} ${keysIn(1, prefix)[0]} ${keysIn(2, prefix)[0]}`;
      return { ...execute(command), key: COORDINATOR_KEY };
    };
    for (const op of [across('COPY', 'page:'), across('DEL', 'own:'), across('COPY', 'job:')]) {
      await client.write(leader, [across('COPY', 'rare:'), ...often(op)]);
      await sim.time.run(6_000);
    }
    expect(settingsOf(sim).suggestedKeyGroups).toBe('job:*');
    expect(leader.warnings).toContain('commands often span shards');
    await admin(sim, leader, { kind: 'changeSettings', changes: { keyGroups: 'job:*' } });
    await sim.time.until(() => settingsOf(sim).suggestedKeyGroups === '', 5_000, 'its removal');
  });
});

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
