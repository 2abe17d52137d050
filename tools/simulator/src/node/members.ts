/** Who the members are, as a run's checks and faults see it: by the leader's records. */
import { type Cluster, hostsOf } from '@cashe/host';
import type { SimulatedNode } from './simulated-node.js';

export type NodeRecord = ReturnType<Cluster['members']>[number];

/** The node that leads the group's newest term and has committed in it. */
export function currentLeader(
  nodes: readonly SimulatedNode[],
  group: number = 0,
): SimulatedNode | undefined {
  let newest: SimulatedNode | undefined;
  let newestTerm = 0;
  for (const node of nodes) {
    const replica = node.replicaOf(group);
    if (replica?.leads !== true || !replica.raft.status().ownTermCommitted) continue;
    if (replica.term <= newestTerm) continue;
    newest = node;
    newestTerm = replica.term;
  }
  return newest;
}

/** Says which replica of a node is meant, where it is not that of group 0: `n2/1`. */
export function replicaName(nodeId: string, group: number): string {
  return group === 0 ? nodeId : `${nodeId}/${group}`;
}

export function recordsAt(node: SimulatedNode): readonly NodeRecord[] {
  return node.replica?.store.nodes() ?? [];
}

/** Who is to have a replica of the group, as the node knows it, under the id it has there. */
export function hostsAt(node: SimulatedNode, group: number): readonly NodeRecord[] {
  return node.replica === undefined ? [] : hostsOf(node.replica.store, group);
}

/** The id of the node's replica in the group; 0: it has none. */
export function replicaIdIn(node: SimulatedNode, group: number): number {
  return group === 0 ? node.replicaId : (node.replicaOf(group)?.replicaId ?? 0);
}

/** The node whose data directory the record is about; undefined: that directory is lost. */
export function nodeOf(
  record: NodeRecord,
  nodes: readonly SimulatedNode[],
): SimulatedNode | undefined {
  return nodes.find(({ nodeUid }) => nodeUid === record.nodeUid);
}

/** Members that take part now; empty without a leader. */
export function runningMembers<Node extends SimulatedNode>(nodes: readonly Node[]): Node[] {
  const leader = currentLeader(nodes);
  if (leader === undefined) return [];
  const replicaIds = new Set(recordsAt(leader).map(({ replicaId }) => replicaId));
  return nodes.filter(({ isUp, replicaId }) => isUp && replicaIds.has(replicaId));
}
