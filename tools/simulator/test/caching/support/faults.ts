// What happens to a deployment while its application runs.
import type { SeededRandom } from '../../../src/environment/random.js';
import { crashLeader, reshard } from '../../support/sdk-faults.js';
import type { Deployment } from './deployment.js';

export type Fault = (deployment: Deployment, random: SeededRandom) => unknown;

export const failover: Fault = ({ scenario }, random) => crashLeader(scenario, random);

export const transfer: Fault = (deployment, random) => {
  const { groups, nodes } = deployment.simulation;
  const [{ group }, { nodeId }] = [random.pick(groups.all), random.pick(nodes)];
  deployment.admin({ kind: 'transferLeadership', group, nodeId });
};

/** One instance stays on the side of a leader that has lost its majority. */
export const partition: Fault = async (deployment, random) => {
  const { groups, network, nodes } = deployment.simulation;
  const leader = deployment.leaderOf(random.pick(groups.all).group) ?? nodes[0]!;
  const others = nodes.filter((node) => node !== leader);
  const { name } = random.pick(deployment.instances);
  deployment.scenario.separate(leader, others);
  for (const { nodeId } of others) network.cut(name, nodeId);
  await deployment.sleep(random.between(100, 1_200));
  network.heal();
};

export const pause: Fault = ({ instances }, random) =>
  random.pick(instances).pause(random.below(500));

export const splitOrMerge: Fault = async (deployment, random) => {
  const before = deployment.shardCount;
  while (deployment.shardCount === before) {
    reshard(deployment.scenario, random);
    await deployment.sleep(200);
  }
};

export const regroup: Fault = async (deployment) => {
  const current = (): string => deployment.simulation.groups.meta.ledger.settings.keyGroups;
  const keyGroups = current() === '' ? 'row:*' : '';
  while (current() !== keyGroups) {
    deployment.admin({ kind: 'changeSettings', changes: { keyGroups } });
    await deployment.sleep(200);
  }
};
