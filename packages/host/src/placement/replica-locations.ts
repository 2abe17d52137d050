/** Lists each group's replicas and their nodes, as far as this node knows. */
import type { Configuration, ReplicaId } from '@cashe/raft';
import type { StateMachine } from '@cashe/store';
import { partNow } from '../membership/member-views.js';
import type { ReplicaPlace } from '../ports.js';
import { hostsOf } from './replica-hosts.js';

interface KnownGroup {
  readonly group: number;
  /** 0 if no leader is known. */
  readonly leaderId: ReplicaId;
  /** The committed configuration, or undefined if there is neither a report nor a local replica. */
  readonly configuration: Configuration | undefined;
}

/** `meta` is the meta group's state machine. */
export function replicaPlaces(
  meta: Pick<StateMachine, 'nodes' | 'placement'>,
  groups: readonly KnownGroup[],
): ReplicaPlace[] {
  return groups.flatMap(({ group, leaderId, configuration }) => {
    const places = hostsOf(meta, group).map(({ nodeId, replicaId, leaving }): ReplicaPlace => {
      const role = configuration === undefined ? 'none' : partNow(configuration, replicaId);
      return { group, nodeId, replicaId, role, leaving, leader: replicaId === leaderId };
    });
    return places.sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  });
}
