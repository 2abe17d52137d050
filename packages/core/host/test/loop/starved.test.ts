// Nodes starved of CPU still elect a leader. Each simulated node repeatedly runs briefly and then
// pauses for a hundred times as long.
import { Code } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { randomNumbers } from '../../../wal/test/support/wal.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

function starve({ time }: HostCluster, node: SimNode, random: () => number): void {
  const run = (): void => {
    node.resume();
    time.at(time.nowMs + 0.5 + 2 * random(), () => {
      node.pause();
      time.at(time.nowMs + 150 + 250 * random(), run);
    });
  };
  run();
}

it.each([1, 2, 3])('CPU-starved nodes elect a leader, seed %i', async (seed) => {
  const sim = await HostCluster.start({ seed });
  const leader = await sim.waitForLeader();
  await sim.converge();
  const random = randomNumbers(seed);
  leader.crash();
  const others = sim.nodes.filter((node) => node !== leader);
  for (const node of others) starve(sim, node, random);
  // About a dozen run-and-pause cycles.
  await sim.time.until(() => others.some(({ replica }) => replica.leads), 5_000, 'a leader');
  expect(others.filter(({ replica }) => replica.leads)).toHaveLength(1);
});

it.each([
  { count: 1, pauseMs: 2_000, runMs: 250 },
  { count: 2, pauseMs: 1_000, runMs: 100 },
])('pauses do not multiply an extended timeout: %j', async ({ count, pauseMs, runMs }) => {
  const sim = await HostCluster.start();
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(leader);
  for (let round = 0; round < 10; round++) {
    leader.block(170);
    await sim.time.run(250);
  }
  const others = sim.nodes.filter((node) => node !== leader);
  expect(others.map(({ replica }) => replica.raft.status().patienceTicks > 150)).toEqual([
    true,
    true,
  ]);
  leader.pause();
  const stall = (node: SimNode): void => {
    const ms = pauseMs * (0.8 + 0.4 * sim.random());
    node.block(ms);
    sim.time.after(ms + runMs, () => stall(node));
  };
  await sim.time.run(10);
  others.slice(0, count).forEach(stall);
  const next = () => others.find(({ leads }) => leads);
  await sim.time.until(() => next() !== undefined, (2 + 3 * count) * (pauseMs + runMs), 'a leader');
  for (let round = 0; round < 10; round++) {
    expect(await client.write(next()!, [set('a', '1')])).toMatchObject({ code: Code.OK });
  }
});
