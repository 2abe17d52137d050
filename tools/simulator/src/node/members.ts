/** Helpers that give checks and faults the cluster's current leaders and members. */
import { type Cluster, hostsOf } from '@cashe/host';
import type { SimulatedNode } from './simulated-node.js';

export type NodeRecord = ReturnType<Cluster['members']>[number];

/** The leader with the highest term among those that have committed an entry in their own term. */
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

/** Formats a replica's name, such as `n2/1` for group 1 on node n2, or `n2` for the meta group. */
export function replicaName(nodeId: string, group: number): string {
  return group === 0 ? nodeId : `${nodeId}/${group}`;
}

export function recordsAt(node: SimulatedNode): readonly NodeRecord[] {
  return node.replica?.store.nodes() ?? [];
}

/** The nodes that should host the group, with their replica ids, according to `node`. */
export function hostsAt(node: SimulatedNode, group: number): readonly NodeRecord[] {
  return node.replica === undefined ? [] : hostsOf(node.replica.store, group);
}

/** The id of the node's replica in the group, or 0 if it has none. */
export function replicaIdIn(node: SimulatedNode, group: number): number {
  return group === 0 ? node.replicaId : (node.replicaOf(group)?.replicaId ?? 0);
}

/**
 * The node that has the data directory named in this member record, or undefined if that directory
 * was lost.
 */
export function nodeOf(
  record: NodeRecord,
  nodes: readonly SimulatedNode[],
): SimulatedNode | undefined {
  return nodes.find(({ nodeUid }) => nodeUid === record.nodeUid);
}

/** The members that are currently up. Empty if there is no leader. */
export function runningMembers<Node extends SimulatedNode>(nodes: readonly Node[]): Node[] {
  const leader = currentLeader(nodes);
  if (leader === undefined) return [];
  const replicaIds = new Set(recordsAt(leader).map(({ replicaId }) => replicaId));
  return nodes.filter(({ isUp, replicaId }) => isUp && replicaIds.has(replicaId));
}
