/** Who the members are, as one replica of group 0 sees it. */
import type { Configuration, ReplicaId } from '@cashe/raft';
import type { NodeRecord } from '@cashe/store';
import type { MemberPart, MemberView } from '../ports.js';
import type { ReplicaView } from '../replica/replica-context.js';

export function memberViews(
  replica: ReplicaView,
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

/** While a joint configuration is in force its old voters still decide: they are the voters. */
export function partNow(committed: Configuration, id: ReplicaId): MemberPart {
  const { voters, votersOutgoing, learners } = committed;
  if (votersOutgoing.length === 0) return partNext(committed, id);
  if (votersOutgoing.includes(id)) return 'voter';
  return voters.includes(id) || learners.includes(id) ? 'learner' : 'none';
}

/** Once the change that led to this configuration is over. */
function partNext({ voters, learners }: Configuration, id: ReplicaId): MemberPart {
  if (voters.includes(id)) return 'voter';
  return learners.includes(id) ? 'learner' : 'none';
}
