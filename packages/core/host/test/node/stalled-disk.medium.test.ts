import { expect, it } from '@jest/globals';
import { grouped, IN_1, leaderOf } from '../support/groups.js';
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
