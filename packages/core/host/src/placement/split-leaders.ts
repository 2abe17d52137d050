/**
 * Plans leader transfers during a split, because slot migration needs one node to lead both groups.
 *
 * That node must vote in both groups. If none does, the target shard gets a replica on a node where
 * the source shard votes, and swaps a voter for it. Known limit: a cordoned node gets no vote this
 * way, so the split may wait until a cordon is lifted.
 */
import type { ReplicaId } from '@cashe/raft';
import {
  isKeyMove,
  type PlacedReplica,
  type SlotPart,
  type SlotState,
  type Split,
} from '@cashe/store';

interface Voter {
  readonly nodeUid: string;
  readonly replicaId: ReplicaId;
  readonly leaving: boolean;
}

interface Leadership {
  readonly split: Split;
  readonly placement: readonly PlacedReplica[];
  /** The voters in the group's latest report, or undefined if there is none yet. */
  readonly votersOf: (group: number) => readonly ReplicaId[] | undefined;
  readonly selfUid: string;
  /** The node that leads the group being split, or undefined if unknown. */
  readonly leaderUid: string | undefined;
  /** If this node leads the group being split: its slots, and the voters that could take over. */
  readonly source: { readonly slots: SlotState; readonly able: readonly Voter[] } | undefined;
}

interface LeaderTransfer {
  readonly group: number;
  readonly to: ReplicaId;
}

/** The split's next slot range that is still migrating or returning, or undefined if none is. */
export function currentPart(split: Split, slots: SlotState): SlotPart | undefined {
  if (isKeyMove(split)) return split.parts[0];
  const { giving, grant, hasStrays, map } = slots;
  const partner = split.parts.find(({ group }) => group === grant?.partner);
  if (partner !== undefined) return partner;
  if (split.cancelId !== undefined) {
    const isAway = (owner: number): boolean => owner !== split.group;
    return (
      split.parts.find(({ group }) => group === giving?.group) ??
      split.parts.find(({ end, first }) => map.subarray(first, end).some(isAway))
    );
  }
  return split.parts.find(({ end, first, group }) => {
    const isInProgress = giving?.group === group || hasStrays;
    return isInProgress || map.subarray(first, end).includes(split.group);
  });
}

/**
 * The leader transfers that this node should make to bring a split's leaders onto one node. The new
 * shards' leadership moves to the node that leads the source shard. The source's leadership moves
 * to a node where the next new shard has a voter. A learner is not enough, because it may never be
 * promoted: a group of two replicas has only one voter. No leadership moves to a leaving replica,
 * which would hand it straight back, and so could never be removed.
 */
export function splitLeaderTransfers(input: Leadership): readonly LeaderTransfer[] {
  const { leaderUid, placement, selfUid, source, split, votersOf } = input;
  const part = source && currentPart(split, source.slots);
  const hosts = placement.filter(({ group, leaving, replicaId }) => {
    return group === part?.group && !leaving && votersOf(group)?.includes(replicaId) !== false;
  });
  const uids = new Set(hosts.map(({ nodeUid }) => nodeUid));
  if (source !== undefined && part !== undefined && !uids.has(selfUid)) {
    const next = source.able.find(({ leaving, nodeUid }) => !leaving && uids.has(nodeUid));
    return next === undefined ? [] : [{ group: split.group, to: next.replicaId }];
  }
  if (leaderUid === undefined || leaderUid === selfUid) return [];
  const groups = split.parts.map(({ group }) => group);
  return placement
    .filter((one) => one.nodeUid === leaderUid && !one.leaving && groups.includes(one.group))
    .map(({ group, replicaId }) => ({ group, to: replicaId }));
}
