import { COORDINATOR_KEY, groupOfKey } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { leaderOf } from '../../../../core/host/test/support/groups.js';
import { HostClient, set } from '../../../../core/host/test/support/host-client.js';
import { admin, untilShards } from '../../../../core/host/test/support/splits.js';
import { originOf } from '../../../../server/test/support/origins.js';
import { execute, multi, query } from '../support/command-client.js';
import { grouped, startCluster } from '../support/command-cluster.js';

const options = { hasLargeBlocks: true, settings: { entriesMax: 200 } };
const names = (prefix, length) => Array.from({ length }, (_, at) => `${prefix}${at}`);
const often = (op) => new Array(110).fill(op);
const settingsOf = (sim) => sim.leader().replica.store.settings();

describe('with one shard', () => {
  async function start() {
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
    const { sim, client, write, fill, call } = await start();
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
    expect(settingsOf(sim)).toMatchObject({ keyGroups: 'job:*, new old', suggestedKeyGroups: '' });
  });

  it('the plan leaves out a group that has grown, and names what would fail', async () => {
    const { write, fill, call } = await start();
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
