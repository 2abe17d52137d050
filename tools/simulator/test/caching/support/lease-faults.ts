// What happens to the instances that hold leases. The first instance stays healthy.
import type { SeededRandom } from '../../../src/environment/random.js';
import { reshard } from '../../support/sdk-faults.js';
import type { Deployment } from './deployment.js';
import { type Fault, failover, partition } from './faults.js';
import type { Instance } from './instance.js';

/** None of these equals a suspension, which would then stop both clocks. */
const JUMPS_MS = [-3_600_000, -300, 300, 3_600_000];

function holderOf({ instances }: Deployment, random: SeededRandom): Instance {
  return random.pick(instances.slice(1));
}

export function isolate({ simulation: { network, nodes } }: Deployment, { name }: Instance): void {
  for (const { nodeId } of nodes) {
    network.cut(name, nodeId);
    network.cut(nodeId, name);
  }
}

/** Any two clocks differ by at most 9%. A slow holder with fast nodes is the dangerous case. */
export function driftClocks({ instances, simulation }: Deployment, random: SeededRandom): void {
  const rate = (likely: number): number =>
    random.chance(0.8) ? likely : random.between(0.96, 1.045);
  for (const { clock } of simulation.nodes) clock.setRate(rate(1.045));
  for (const [at, instance] of instances.entries()) instance.drift(rate(at === 0 ? 1.045 : 0.96));
}

export const jumpWall: Fault = ({ instances, simulation }, random) =>
  random.pick([...instances, ...simulation.nodes]).clock.jumpWall(random.pick(JUMPS_MS));

const pause: Fault = (deployment, random) =>
  holderOf(deployment, random).pause(random.between(100, 900));

const suspend: Fault = (deployment, random) =>
  holderOf(deployment, random).suspend(random.between(500, 900));

const hangUp: Fault = (deployment, random) =>
  holderOf(deployment, random).hangUp(random.between(400, 700));

async function delay(deployment: Deployment, random: SeededRandom, group?: number): Promise<void> {
  const holder = holderOf(deployment, random);
  holder.leaseDelay = { ms: random.between(200, 450), group };
  await deployment.sleep(400);
  holder.leaseDelay = undefined;
}

const cut: Fault = async (deployment, random) => {
  isolate(deployment, holderOf(deployment, random));
  await deployment.sleep(random.between(400, 700));
  deployment.simulation.network.heal();
};

/** With these faults, a holder goes on serving, but learns of no change. */
export const silences: readonly Fault[] = [hangUp, delay, cut];
export const holderFaults: readonly Fault[] = [pause, suspend, delay, ...silences];

const transferAll: Fault = (deployment, random) => {
  const { groups, nodes } = deployment.simulation;
  for (const { group } of groups.withKeys) {
    const { nodeId } = random.pick(nodes.filter((node) => node !== deployment.leaderOf(group)));
    deployment.admin({ kind: 'transferLeadership', group, nodeId });
  }
};

/**
 * A holder stops hearing from a shard once the first slots of a split, or the last of a merge, are
 * being copied. After a merge, the invalidations begin only when those slots have had time to move.
 */
const splitOrMerge: Fault = async (deployment, random) => {
  const { groups } = deployment.simulation;
  const isMerge = groups.withKeys.length > 1;
  const slotsOf = (group: number) => deployment.leaderOf(group)?.replicaOf(group)?.store.slots;
  const source = (): number | undefined => {
    const taking = groups.all.map(({ group }) => slotsOf(group)?.state.taking).find(Boolean);
    if (taking === undefined) return undefined;
    const isLast = slotsOf(taking.group)?.count === taking.end - taking.first;
    return isLast || !isMerge ? taking.group : undefined;
  };
  reshard(deployment.scenario, random, 2);
  for (let left = 1_000; left > 0 && source() === undefined; left--) await deployment.sleep(5);
  void delay(deployment, random, source());
  if (isMerge) await deployment.sleep(200);
};

/** Each of these resolves when the fault has begun. */
export const clusterFaults: readonly Fault[] = [
  failover,
  (deployment, random) => void partition(deployment, random),
  transferAll,
  splitOrMerge,
  splitOrMerge,
];
