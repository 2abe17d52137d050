/** Which replica of which group is on which node, as far as this node knows. */
import type { Configuration, ReplicaId } from '@cashe/raft';
import type { StateMachine } from '@cashe/store';
import { partNow } from '../membership/member-views.js';
import type { ReplicaPlace } from '../ports.js';
import { hostsOf } from './replica-hosts.js';

interface KnownGroup {
  readonly group: number;
  /** 0: nobody is known to lead it. */
  readonly leaderId: ReplicaId;
  /** The committed one; undefined: neither its leader nor a replica here has told. */
  readonly configuration: Configuration | undefined;
}

/** `meta` is group 0's. */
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
