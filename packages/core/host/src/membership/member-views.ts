/** Lists the cluster's members as seen by one replica of the meta group. */
import type { Configuration, ReplicaId } from '@cashe/raft';
import type { NodeRecord } from '@cashe/store';
import type { ReplicaView } from '../context/replica-context.js';
import type { MemberPart, MemberView } from '../ports.js';

export function memberViews(
  replica: ReplicaView<never, 'nodes'>,
  nodes: readonly NodeRecord[] = replica.store.nodes(),
): MemberView[] {
  const { configuration, configurationCommitted, progress, persistedIndex } = replica.raft.status();
  const matched = new Map(progress.map((peer) => [peer.replicaId, peer.matchIndex]));
  if (replica.leads) matched.set(replica.replicaId, persistedIndex);
  const views = nodes.map((node): MemberView => {
    const { replicaId } = node;
    const role = partNow(configurationCommitted, replicaId);
    const next = partNext(configuration, replicaId);
    return {
      nodeId: node.nodeId,
      nodeUid: node.nodeUid,
      clientAddress: node.clientAddress,
      raftAddress: node.raftAddress,
      replicaId,
      role,
      becomes: next === role ? undefined : next,
      leaving: node.leaving,
      cordoned: node.cordoned,
      zone: node.zone,
      leader: replica.leaderId === replicaId,
      matchIndex: matched.get(replicaId) ?? 0,
    };
  });
  return views.sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
}

/**
 * The member's current role. In a joint configuration, only the outgoing voters are shown as
 * voters.
 */
export function partNow(committed: Configuration, id: ReplicaId): MemberPart {
  const { voters, votersOutgoing, learners } = committed;
  if (votersOutgoing.length === 0) return partNext(committed, id);
  if (votersOutgoing.includes(id)) return 'voter';
  return voters.includes(id) || learners.includes(id) ? 'learner' : 'none';
}

/** The member's role once the change that produced this configuration has finished. */
function partNext({ voters, learners }: Configuration, id: ReplicaId): MemberPart {
  if (voters.includes(id)) return 'voter';
  return learners.includes(id) ? 'learner' : 'none';
}
