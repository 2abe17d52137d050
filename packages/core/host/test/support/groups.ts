/** Test clusters with two shards besides the meta group, initially on every node. */
import { groupOfKey } from '@cashe/codec';
import { originOf } from '../../../../server/test/support/origins.js';
import type { Replica } from '../../src/replica/replica.js';
import { HostClient } from './host-client.js';
import { HostCluster, type HostClusterOptions } from './host-cluster.js';
import type { SimNode } from './sim-node.js';

interface Grouped {
  readonly sim: HostCluster;
  /** Clients of group 1 and group 2. */
  readonly one: HostClient;
  readonly two: HostClient;
}

export async function grouped(options: HostClusterOptions = {}): Promise<Grouped> {
  // Disable automatic splits, so that there are always two shards.
  const config = { splitAfterMs: Infinity, ...options.config };
  const sim = await HostCluster.start({ groups: 2, ...options, config });
  const admin = originOf('admin/a');
  const [one, two] = [new HostClient(sim, admin, 1), new HostClient(sim, admin, 2)];
  await one.open(await leaderOf(sim, 1));
  await two.open(await leaderOf(sim, 2));
  return { sim, one, two };
}

export async function leaderOf(
  sim: HostCluster,
  group: number,
  except?: SimNode,
): Promise<SimNode> {
  const settled = (node: SimNode): boolean =>
    node !== except && node.cluster?.host.replicas.get(group)?.isSettled === true;
  await sim.time.until(() => sim.nodes.some(settled), 5_000, `a leader of group ${group}`);
  return sim.nodes.find(settled) as SimNode;
}

export function replicaOf(node: SimNode, group: number): Replica {
  return node.cluster?.host.replicas.get(group) as Replica;
}

/** Keys that belong to group 1 and to group 2. */
export const [IN_1, IN_2] = [1, 2].map((group) => {
  return ['a', 'b', 'c', 'd'].find((key) => groupOfKey(key, 3) === group) ?? '';
}) as [string, string];
