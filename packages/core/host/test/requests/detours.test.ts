import { Code, Outcome } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import { admin } from '../support/splits.js';

/** Returns once a follower has found out that its link to the leader drops packets. */
async function start(options = {}) {
  const sim = await HostCluster.start(options);
  sim.hidesCuts = true;
  const leader = await sim.waitForLeader();
  const [follower, ...others] = sim.nodes.filter((node) => node !== leader);
  const client = new HostClient(sim);
  await client.open(follower);
  sim.cut(follower, leader, true);
  await sim.time.run(1_000);
  return { sim, leader, follower, others, client };
}

it('serves every kind of call through a third node while the leader is cut off', async () => {
  const { sim, follower, client } = await start();
  await new HostClient(sim).open(follower);
  expect((await client.write(follower, [set('k', 'v')])).code).toBe(Code.OK);
  expect(await client.text(follower, 'k')).toBe('v');
  expect((await admin(sim, follower, { kind: 'listMembers' })).result).toBe('members');
});

it('moves to the only node that still reaches both ends', async () => {
  const { sim, leader, follower, others, client } = await start({ nodes: 5 });
  for (const relay of others) {
    for (const node of others) sim.cut(follower, node, node !== relay);
    await sim.time.run(2_000);
    expect((await client.write(follower, [set('k', relay.nodeId)])).code).toBe(Code.OK);
  }
  expect(sim.leader()).toBe(leader);
});

it('rejects a write with a known outcome once no detour is left', async () => {
  const { sim, follower, client } = await start();
  sim.isolate(follower, true);
  await sim.time.run(1_500);
  const { code, outcome } = await client.write(follower, [set('k', 'v')]);
  expect([code, outcome]).toEqual([Code.NOT_LEADER, Outcome.NOT_COMMITTED]);
});

it('reports the loss of a leader once, so that calls on a detour are not given up', async () => {
  const sim = await HostCluster.start();
  const leader = await sim.waitForLeader();
  const follower = sim.nodes.find((node) => node !== leader);
  await new HostClient(sim).open(follower);
  const reports = [];
  follower.calls.onLeader(({ nodeId }) => reports.push(nodeId));
  sim.cut(follower, leader, true);
  await sim.time.run(5_000);
  expect(reports).toEqual(['']);
  sim.cut(follower, leader, false);
  await sim.time.run(1_000);
  expect(reports).toEqual(['', leader.nodeId]);
});
