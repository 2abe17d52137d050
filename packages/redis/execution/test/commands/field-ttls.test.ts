import { slotOfKey } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { groupsOf, merge, split, untilShards } from '../../../../core/host/test/support/splits.js';
import { multi, query, repliesOf, startCommands } from '../support/command-client.js';

/** Starts a cluster with a field that expires, but whose leader does not log that by itself. */
async function withUnloggedExpiry() {
  const started = await startCommands();
  await started.write('HSET h lasting 1', 'HSETEX h PX 200 FIELDS 1 brief 2');
  const { store } = started.leader.replica;
  const expiryMs = store.nextExpiryMs();
  store.nextExpiryMs = () => Infinity;
  return { ...started, store, expiryMs };
}

it('reports a field as expired only once the log has that time', async () => {
  const { sim, read, store, expiryMs } = await withUnloggedExpiry();
  await sim.time.run(220);
  expect(store.stats().clusterTimeMs).toBeLessThan(expiryMs);
  expect(await read('HKEYS h')).toEqual([['lasting']]);
  expect(store.stats().clusterTimeMs).toBeGreaterThanOrEqual(expiryMs);
});

it('aborts a transaction if a field of a watched hash has expired', async () => {
  const { sim, read, write } = await withUnloggedExpiry();
  const [tokens] = await read('WATCH h');
  await sim.time.run(220);
  expect(await write(multi(['SET k 1'], tokens))).toEqual(['aborted']);
});

it('lets a follower report the expiry of a field only after applying it', async () => {
  const { sim, client, leader, write } = await startCommands();
  const follower = sim.nodes.find((node) => node !== leader);
  await sim.time.until(() => follower.replica.reads.servesAsFollower, 1_000, 'follower reads');
  await write('HSET h lasting 1', 'HSETEX h PX 30 FIELDS 1 brief 2');
  const expiryMs = leader.replica.store.nextExpiryMs();
  for (const node of sim.nodes) node.syncMs = 50;
  await sim.time.run(31);
  expect(repliesOf(await client.read(follower, [query('HLEN h')]))).toEqual([1]);
  expect(follower.replica.store.stats().clusterTimeMs).toBeGreaterThanOrEqual(expiryMs);
});

it('keeps the TTL of a field through a failover, a restart, a split and a merge', async () => {
  const { sim, leader, write } = await startCommands({ settings: { ttlAfterRestart: 'continue' } });
  const keys = ['a', 'b', 'c', 'd'];
  const endMs = sim.time.nowMs + 60_000;
  for (const key of keys) await write(`HSETEX ${key} EX 60 FIELDS 1 field value`);
  leader.crash();
  await sim.waitForLeader(leader);
  await sim.time.run(1000);
  for (const node of sim.nodes) if (node !== leader) node.crash();
  await sim.time.run(5000);
  for (const node of sim.nodes) await node.start();
  await sim.time.run(2000);
  await split(sim, await sim.waitForLeader(), 0, 2);
  await untilShards(sim, 2);
  await merge(sim, await sim.waitForLeader());
  await untilShards(sim, 1);
  const group = groupsOf(sim).slots[slotOfKey('a')];
  const counts = () =>
    sim.nodes.map(({ cluster }) => cluster.host.replicas.get(group).store.keyCount());
  await sim.time.run(endMs - sim.time.nowMs - 5);
  expect(counts()).toEqual([4, 4, 4]);
  await sim.time.run(1000);
  expect(counts()).toEqual([0, 0, 0]);
}, 120_000);
