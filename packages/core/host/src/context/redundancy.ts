import type { Configuration } from '@cashe/raft';
import type { ReplicaContext, ReplicaView } from './replica-context.js';

/**
 * Whether the group has fewer connected voters than its replication factor asks for. A new replica
 * then restores redundancy, and is not throttled like one that only rebalances the cluster.
 */
export function lacksRedundancy(
  { group, replicaId: self, store }: Pick<ReplicaView, 'group' | 'replicaId' | 'store'>,
  { voters }: Configuration,
  { transport }: Pick<ReplicaContext, 'transport'>,
): boolean {
  const live = voters.filter((replicaId) => {
    return replicaId === self || transport.isConnected({ group, replicaId });
  });
  return live.length < targetVoters(store.settings().replicationFactor, Infinity);
}

/** The largest odd number that exceeds neither the replication factor nor the node count. */
export function targetVoters(replicationFactor: number, nodeCount: number): number {
  const most = Math.max(1, Math.min(replicationFactor, nodeCount));
  return most % 2 === 1 ? most : most - 1;
}
