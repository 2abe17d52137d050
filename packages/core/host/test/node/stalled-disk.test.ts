import { Code } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { grouped, IN_1, leaderOf, replicaOf } from '../support/groups.js';
import { set } from '../support/host-client.js';

it('a node whose disk stalls also hands over the groups that are idle', async () => {
  const { sim, one } = await grouped();
  await sim.time.run(3_000);
  const stalled = await leaderOf(sim, 0);
  stalled.syncMs = 60_000;
  await one.write(await leaderOf(sim, 1), [set(IN_1, 'x')]);
  await sim.time.run(1_500);
  expect((await leaderOf(sim, 0)).nodeId).not.toBe(stalled.nodeId);
});

it('disks that are all slow take every write', async () => {
  const { sim, one } = await grouped();
  await sim.time.run(3_000);
  for (const node of sim.nodes) node.syncMs = 1_200;
  const write = async () => one.write(await leaderOf(sim, 1), [set(IN_1, 'x')]);
  for (let count = 0; count < 8; count++) await write();
  const leader = await leaderOf(sim, 1);
  const first = write();
  await sim.time.run(1_100);
  expect(leader.cluster.host.stalled).toBe(true);
  const responses = await Promise.all([first, write()]);
  expect(responses.map(({ code }) => code)).toEqual([Code.OK, Code.OK]);
});

it('a slow leader keeps its shard if the other disks are hardly faster', async () => {
  const { sim, one } = await grouped();
  await sim.time.run(3_000);
  const leader = await leaderOf(sim, 1);
  const { term } = replicaOf(leader, 1);
  for (const node of sim.nodes) node.syncMs = 900;
  for (let count = 0; count < 8; count++) await one.write(leader, [set(IN_1, 'x')]);
  leader.syncMs = 1_400;
  await one.write(leader, [set(IN_1, 'x')]);
  await sim.time.run(5_000);
  expect(leader.cluster.host.stallCount).toBeGreaterThan(0);
  expect(replicaOf(leader, 1)).toMatchObject({ leads: true, term });
});
