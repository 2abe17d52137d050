// Nodes starved of CPU still elect a leader. Each simulated node repeatedly runs briefly and then
// pauses for a hundred times as long.
import { expect, it } from '@jest/globals';
import { randomNumbers } from '../../../wal/test/support/wal.js';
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
