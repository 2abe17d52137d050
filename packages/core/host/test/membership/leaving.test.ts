// Removing a member just after another has failed. Timeouts have not detected the failure yet, and
// a configuration that depends on the failed member could never commit again.
import { Code } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { anonymous } from '../../../../server/test/support/origins.js';
import { leaderProbe } from '../../src/requests/leader-calls.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

const WAIT_MS = 600_000;

/** Sets up a cluster and returns its leader, a member that is about to fail, and the others. */
async function about(founders: number, joiners = 0) {
  const sim = await HostCluster.start({ nodes: founders, joiners });
  for (const node of sim.nodes.slice(founders)) await sim.join(node);
  const leader = await sim.waitForLeader();
  await sim.converge();
  // Wait until the learners have caught up and membership is stable.
  await sim.time.run(500);
  const others = sim.nodes.filter((node) => node !== leader);
  return { sim, leader, lost: others[0] as SimNode, other: others[1] as SimNode };
}

function requestLeave(through: SimNode, node: SimNode, replace = false): unknown[] {
  const responses: unknown[] = [];
  const call = { kind: 'removeMember', nodeId: node.nodeId, replace } as const;
  through.calls?.admin(call, anonymous, WAIT_MS, (response) => responses.push(response));
  return responses;
}

/** Checks that a write is acknowledged, as it must be while a quorum survives. */
async function serves(sim: HostCluster): Promise<void> {
  const client = new HostClient(sim);
  const leader = await sim.waitForLeader();
  await client.open(leader);
  expect(await client.write(leader, [set('a', '1')])).toMatchObject({ code: Code.OK });
}

describe('a member removed just after another has failed', () => {
  it.each([
    ['crash', 0, false],
    ['crash', 90, true],
    ['pause', 0, false],
    ['pause', 150, true],
  ] as const)('stays until the other is back (%s, %i ms before)', async (how, ms, replace) => {
    const { sim, leader, lost, other } = await about(3);
    lost[how]();
    await sim.time.run(ms);
    const responses = requestLeave(leader, other, replace);
    await sim.time.run(2_000);
    await serves(sim);
    expect([leader.leads, other.removed, responses]).toEqual([true, false, []]);
    if (how === 'crash') await lost.start();
    else lost.resume();
    await sim.time.until(() => other.removed, 2_000, 'its removal');
    await serves(sim);
  });

  it('also stays if it was the leader, and if the others leave too', async () => {
    const { sim, leader, lost, other } = await about(3);
    lost.crash();
    requestLeave(leader, leader);
    requestLeave(leader, other);
    await sim.time.run(2_000);
    await serves(sim);
    expect([leader.removed, other.removed]).toEqual([false, false]);
  });

  it('stays if its only possible replacement has failed', async () => {
    const { sim, leader, lost } = await about(1, 1);
    lost.crash();
    requestLeave(leader, leader);
    await sim.time.run(2_000);
    await serves(sim);
    await lost.start();
    await sim.time.until(() => leader.removed, 2_000, 'its removal');
    await sim.waitForLeader();
  });

  it('leaves immediately if the failed member is not needed', async () => {
    const { sim, leader, lost, other } = await about(5);
    lost.crash();
    requestLeave(leader, other);
    await sim.time.until(() => other.removed, 500, 'its removal');
    await serves(sim);
  });
});

describe('a call from a removed node', () => {
  /** Checks that the call is rejected, and returns whether the leader audited that. */
  function isAudited(leader: SimNode, { nodeId, nodeUid }: Pick<SimNode, 'nodeId' | 'nodeUid'>) {
    const responses: unknown[] = [];
    leader.audited.splice(0);
    leader.calls?.forwarded(leaderProbe(0), { nodeId, nodeUid }, (one) => responses.push(one));
    expect(responses).toMatchObject([{ code: Code.UNAVAILABLE }]);
    return leader.audited.some(({ outcome }) => outcome === 'denied');
  }

  async function remove(sim: HostCluster, leader: SimNode, node: SimNode): Promise<void> {
    const responses = requestLeave(leader, node);
    await sim.time.until(() => responses.length > 0, 10_000, 'the removal');
  }

  it('is not audited just after an ordinary leave, but later and from other nodes', async () => {
    const { sim, leader, other } = await about(3);
    await remove(sim, leader, other);
    expect(isAudited(leader, other)).toBe(false);
    expect(isAudited(leader, { nodeId: other.nodeId, nodeUid: 'e'.repeat(32) })).toBe(true);
    await sim.time.run(31_000);
    expect(isAudited(leader, other)).toBe(true);
  });

  it('is audited at once if the node was removed while unreachable', async () => {
    const { sim, leader, lost } = await about(3);
    lost.pause();
    await sim.time.run(3_000);
    await remove(sim, leader, lost);
    expect(isAudited(leader, lost)).toBe(true);
  });
});
