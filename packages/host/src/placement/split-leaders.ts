/** Who should lead while a group is split (R41): slots move on a node that leads both groups. */
import type { ReplicaId } from '@cashe/raft';
import type { PlacedReplica, SlotPart, SlotState, Split } from '@cashe/store';

interface Voter {
  readonly nodeUid: string;
  readonly replicaId: ReplicaId;
}

interface Leadership {
  readonly split: Split;
  readonly placement: readonly PlacedReplica[];
  /** As the group's leader told last; undefined: none has yet. */
  readonly votersOf: (group: number) => readonly ReplicaId[] | undefined;
  /** This node. */
  readonly selfUid: string;
  /** Where the group leads that is split; undefined: nobody is known to. */
  readonly leaderUid: string | undefined;
  /** Of that group, if it is led here: what it has, and who could take over. */
  readonly source: { readonly slots: SlotState; readonly able: readonly Voter[] } | undefined;
}

interface HandedOver {
  readonly group: number;
  readonly to: ReplicaId;
}

/** The next part that is to come about; undefined: all have. */
export function partUnderWay(split: Split, slots: SlotState): SlotPart | undefined {
  const { giving, hasStrays, map } = slots;
  return split.parts.find(({ end, first, group }) => {
    const isUnderWay = giving?.group === group || hasStrays;
    return isUnderWay || map.subarray(first, end).includes(split.group);
  });
}

/**
 * What this node hands over, if it leads it. The new groups follow the one that is split, which
 * itself goes to where the next of them has a voter: a learner may never become one, as the second
 * of two replicas does not.
 */
export function handedOver(input: Leadership): readonly HandedOver[] {
  const { leaderUid, placement, selfUid, source, split, votersOf } = input;
  const part = source && partUnderWay(split, source.slots);
  const hosts = placement.filter(({ group, leaving, replicaId }) => {
    return group === part?.group && !leaving && votersOf(group)?.includes(replicaId) !== false;
  });
  const uids = new Set(hosts.map(({ nodeUid }) => nodeUid));
  if (source !== undefined && part !== undefined && !uids.has(selfUid)) {
    const next = source.able.find(({ nodeUid }) => uids.has(nodeUid));
    return next === undefined ? [] : [{ group: split.group, to: next.replicaId }];
  }
  if (leaderUid === undefined || leaderUid === selfUid) return [];
  const groups = split.parts.map(({ group }) => group);
  return placement
    .filter((one) => one.nodeUid === leaderUid && groups.includes(one.group))
    .map(({ group, replicaId }) => ({ group, to: replicaId }));
}
