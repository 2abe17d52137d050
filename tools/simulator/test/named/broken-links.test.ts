// The check of partial partitions must leave every node a relay that it can use.
import { expect, it } from '@jest/globals';
import { OPERATOR } from '../../src/clients/principals.js';
import { BrokenLinks } from '../../src/invariants/broken-links.js';
import { Scenario } from '../support/scenario.js';

const WAIT_MS = 10_000;

/** A cluster with one voter, and a function that adds a learner. */
async function oneVoter() {
  const scenario = await Scenario.start({ nodeCount: 1, replicationFactor: 1 });
  const { simulation } = scenario;
  const leader = await scenario.leader();
  const join = async () => {
    const node = simulation.addNode();
    node.joinThrough = leader.clientAddress;
    node.start();
    await simulation.until(() => node.cluster?.condition().isNew === false, WAIT_MS, 'a join');
    return node;
  };
  return { scenario, simulation, leader, join };
}

it('counts a relay only once the node has heard of it', async () => {
  const { scenario, simulation, leader, join } = await oneVoter();
  const lagging = await join();
  scenario.separate(lagging, [leader]);
  await join();
  expect(new BrokenLinks(simulation).isPossible).toBe(false);
  simulation.network.heal();
  await simulation.until(() => lagging.cluster?.members().length === 3, WAIT_MS, 'its catch-up');
  scenario.separate(lagging, [leader]);
  expect(new BrokenLinks(simulation).isPossible).toBe(true);
});

it('repairs the links when the only relay leaves the cluster', async () => {
  const { scenario, simulation, leader, join } = await oneVoter();
  const [cutOff, relay] = [await join(), await join()];
  await simulation.until(() => cutOff.cluster?.members().length === 3, WAIT_MS, 'all members');
  scenario.separate(cutOff, [leader]);
  await new BrokenLinks(simulation).cut(false);
  const isCut = (): boolean => simulation.network.isCut(leader.nodeId, cutOff.nodeId);
  const call = { kind: 'removeMember', nodeId: relay.nodeId, replace: false } as const;
  leader.calls?.admin(call, OPERATOR, WAIT_MS, () => undefined);
  await simulation.until(() => !isCut(), WAIT_MS, 'the repair');
  expect(relay.isUp).toBe(false);
});
