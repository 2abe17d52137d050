/** Explains what still blocks a leaving node after its shard replicas have been drained. */
import type { NodeRecord } from '@cashe/store';
import type { Replica } from '../replica/replica.js';

/** Returns one human-readable sentence per node. `meta` must be the meta group's leader. */
export function leavingNodeBlockers(
  meta: Pick<Replica, 'raft' | 'replicaId' | 'store'>,
  isHost: (node: NodeRecord) => boolean,
): readonly string[] {
  const { raft, replicaId: self, store } = meta;
  const { voters } = raft.status().configurationCommitted;
  const able = new Set([self, ...raft.ablePeers().map(({ replicaId }) => replicaId)]);
  const leaving = store.nodes().filter((node) => node.leaving && !isHost(node));
  return leaving.map(({ nodeId, replicaId }) => {
    const others = voters.filter((id) => id !== replicaId);
    const silent = others.filter((id) => !able.has(id));
    const isNeeded = voters.includes(replicaId) && silent.length >= others.length / 2;
    if (!isNeeded || silent.length === 0) return `group 0 has not removed ${nodeId} yet`;
    const names = store.nodes().filter((node) => silent.includes(node.replicaId));
    const who = names.map((node) => node.nodeId).join(', ');
    return `${nodeId} cannot leave until there is a majority without it: no response from ${who}`;
  });
}
