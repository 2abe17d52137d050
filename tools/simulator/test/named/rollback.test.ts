// Scenarios in which a node of a simulated cluster restarts from an older copy of its disk.
import { describe, expect, it } from '@jest/globals';
import { Scenario } from '../support/scenario.js';

const WAIT_MS = 10_000;

async function write(scenario, nodes, keys) {
  const client = scenario.client(nodes);
  for (const key of keys) {
    expect(await scenario.call(client, 'set', key)).toMatchObject({ outcome: 'committed' });
  }
}

/** Copies the node's disk and restarts the node. Returns a function that restores the copy. */
async function copy(scenario, node) {
  const restore = node.copyDisk();
  node.start();
  await scenario.simulation.until(() => node.isUp, WAIT_MS, 'the restart');
  return restore;
}

const statusOf = (node) => node.replica?.raft.status();

function untilNamed({ simulation }, node) {
  const isNamed = () => /rolled back/.test(node.cluster?.historyError ?? '');
  return simulation.until(isNamed, WAIT_MS, 'the detection');
}

function untilHealed({ simulation }, node) {
  return simulation.until(() => node.cluster.historyError === undefined, WAIT_MS, 'the repair');
}

describe('a node that is rolled back', () => {
  it('catches up under the leader that it had acknowledged to', async () => {
    const scenario = await Scenario.start();
    const [leader, node] = [await scenario.leader(), await scenario.follower()];
    const third = scenario.nodes.find((one) => one !== leader && one !== node);
    const restore = await copy(scenario, node);
    await write(scenario, [leader], ['a', 'b', 'c']);
    await scenario.simulation.pass(200);
    const { currentTerm } = statusOf(leader);
    restore();
    node.start();
    await untilNamed(scenario, node);
    const isRepairing = () => statusOf(leader).progress.some(({ rolledBack }) => rolledBack);
    await scenario.simulation.until(isRepairing, WAIT_MS, 'the repair');
    expect(leader.replica.raft.unconfirmedIndex()).toBeUndefined();
    await untilHealed(scenario, node);
    await scenario.simulation.pass(200);
    scenario.crash(third);
    await write(scenario, [leader], ['d']);
    expect(statusOf(leader)).toMatchObject({ role: 'leader', currentTerm });
    await scenario.finish();
  });

  it('is detected by the next leader if it was the leader', async () => {
    const scenario = await Scenario.start();
    const node = await scenario.follower();
    const restore = await copy(scenario, node);
    const transferLeaderships = async () => {
      const { cluster, replica } = await scenario.leader();
      cluster.host.wake();
      return replica.raft.transferLeadership(node.replicaId);
    };
    await scenario.simulation.pass(500);
    expect(await transferLeaderships()).toBe('started');
    await scenario.simulation.until(() => node.replica.leads, WAIT_MS, 'the transfer');
    await write(scenario, [node], ['a', 'b', 'c']);
    await scenario.simulation.pass(200);
    restore();
    await scenario.leader();
    node.start();
    await untilNamed(scenario, node);
    await untilHealed(scenario, node);
    await scenario.finish();
  });

  it('cannot form a quorum with a voter that missed writes', async () => {
    const scenario = await Scenario.start();
    const [leader, node] = [await scenario.leader(), await scenario.follower()];
    const third = scenario.nodes.find((one) => one !== leader && one !== node);
    const restore = await copy(scenario, node);
    await write(scenario, [leader], ['a']);
    await scenario.simulation.pass(200);
    scenario.separate(third, [leader]);
    await write(scenario, [leader], ['only', 'on', 'two']);
    scenario.crash(leader);
    restore();
    node.start();
    await untilNamed(scenario, node);
    await scenario.simulation.pass(3_000);
    expect([node.replica.leads, third.replica.leads]).toEqual([false, false]);
    await scenario.finish();
    await untilHealed(scenario, node);
  });

  it('may vote when all voters agree, so two of three can be rolled back', async () => {
    const scenario = await Scenario.start();
    const followers = [];
    const restores = [];
    const leader = await scenario.leader();
    for (const node of scenario.nodes.filter((one) => one !== leader)) {
      followers.push(node);
      restores.push(await copy(scenario, node));
      await scenario.simulation.pass(200);
    }
    await write(scenario, [leader], ['a', 'b', 'c']);
    await scenario.simulation.pass(200);
    for (const restore of restores) restore();
    await scenario.simulation.until(() => !leader.replica.leads, WAIT_MS, 'the step-down');
    for (const node of followers) {
      node.start();
      await untilNamed(scenario, node);
    }
    expect(await scenario.leader()).toBe(leader);
    for (const node of followers) await untilHealed(scenario, node);
    await scenario.finish();
  });
});
