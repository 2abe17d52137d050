// A removal that times out names the nodes that block it, and ends once its advice is followed.
import { describe, expect, it } from '@jest/globals';
import { leaderOf } from '../support/groups.js';
import { HostCluster } from '../support/host-cluster.js';
import { groupsAt, leave, untilBalanced } from '../support/moves.js';
import type { SimNode } from '../support/sim-node.js';

const config = { splitAfterMs: Infinity };

async function blockerOf(sim: HostCluster, through: SimNode, node: SimNode, waitMs: number) {
  const responses = leave(through, node, waitMs);
  await sim.time.until(() => responses.length > 0, waitMs + 1_000, 'the deadline');
  expect(responses).toMatchObject([{ result: 'rejected' }]);
  return (responses[0] as { message: string }).message;
}

function untilGone(sim: HostCluster, { nodeId }: SimNode): Promise<void> {
  const hasLeft = ({ cluster, leads }: SimNode) =>
    leads && cluster.topology().members.every((one) => one.nodeId !== nodeId);
  return sim.time.until(() => sim.nodes.some(hasLeft), 60_000, 'its removal');
}

// The shard's last report is still recent at first.
it.each([4, 5])('blames the lost majority of group %i, and not memory', async (group) => {
  const sim = await HostCluster.start({ nodes: 5, groups: 5, config });
  await untilBalanced(sim, sim.nodes, 5);
  const leader = await leaderOf(sim, 0);
  await sim.time.until(() => leader.cluster?.condition().placementWaits === 0, 60_000, 'balance');
  const dead = sim.nodes.filter((node) => node !== leader && groupsAt(node).includes(group));
  for (const node of dead.slice(0, 2)) node.crash();
  const names = dead.slice(0, 2).map(({ nodeId }) => nodeId);
  for (const waitMs of [2_000, 8_000]) {
    const message = await blockerOf(sim, leader, dead[0], waitMs);
    expect(message).not.toMatch(/shrink|free space|not fit/);
    expect(message).toContain(`has no majority: no response from ${names.sort().join(', ')}`);
  }
  await dead[1].start();
  await untilGone(sim, dead[0]);
});

describe.each([1, 2])('with groups=%i, a learner that is down is named', (groups) => {
  it.each(['start', 'leave'])('and its %s ends the wait', async (remedy) => {
    const sim = await HostCluster.start({ groups, joiners: 1, config });
    const learner = sim.nodes[3];
    await sim.join(learner);
    await sim.time.run(5_000);
    const leader = await leaderOf(sim, 0);
    learner.crash();
    await sim.time.run(1_000);
    const { nodeId } = learner;
    const voter = sim.nodes.find((node) => node !== leader);
    expect(await blockerOf(sim, leader, voter, 8_000)).toContain(
      `${nodeId} is down or still catching up (start it, or run cashe leave ${nodeId})`,
    );
    if (remedy === 'start') await learner.start();
    else leave(leader, learner);
    await untilGone(sim, voter);
  });
});
