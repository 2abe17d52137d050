/**
 * Which replica of which group of keys is on which node, as group 0 records it (R43, R44). A
 * replica's id is the index of the entry that placed it, so none is ever used twice; a record ends
 * only when its group has let the replica go for ever, and only then may the node delete its data.
 * The list is replaced, never changed, so whoever holds it (a seal) keeps what it was.
 */
import { Code, type EntryCommand } from '@cashe/codec';
import { type CommandResponse, commandDone } from '../command-answer.js';
import type { Hash64 } from '../digest/hash.js';
import type { GroupsState } from '../slots/types.js';
import type { NodeRecord, PlacedReplica, StoreGenesis } from '../types.js';

type PlacementCommand = Extract<EntryCommand, { kind: 'placeReplica' | 'dropReplica' }>;
type PlaceReplica = Extract<EntryCommand, { kind: 'placeReplica' }>;
type DropReplica = Extract<EntryCommand, { kind: 'dropReplica' }>;

/** What else group 0 records. */
interface Cluster {
  readonly records: readonly NodeRecord[];
  readonly groups: { readonly state: GroupsState };
}

export class PlacementTable {
  replicas: readonly PlacedReplica[];

  constructor({ groupId, groupCount, nodes }: StoreGenesis) {
    // Founders begin with every group.
    const groups = groupId === 0 ? Array.from({ length: groupCount - 1 }, (_, i) => i + 1) : [];
    this.replicas = groups.flatMap((group) =>
      nodes.map(({ nodeUid, replicaId }) => ({ group, nodeUid, replicaId, leaving: false })),
    );
  }

  /** `index` is the entry's. */
  apply(command: PlacementCommand, index: number, cluster: Cluster): CommandResponse {
    return command.kind === 'dropReplica'
      ? this.drop(command)
      : this.place(command, index, cluster);
  }

  addTo(hash: Hash64): void {
    for (const { group, nodeUid, replicaId, leaving } of this.replicas) {
      hash.integer(group);
      hash.text(nodeUid);
      hash.integer(replicaId);
      hash.word(leaving ? 1 : 0);
    }
  }

  private place(
    { group, nodeUid, leaves }: PlaceReplica,
    index: number,
    { groups, records: nodes }: Cluster,
  ): CommandResponse {
    const { count, later } = groups.state;
    if (group < 1 || group >= count) return refused(`there is no group ${group} of keys`);
    if (nodeUid === '' && leaves === 0) return refused('nothing is to be placed or to leave');
    const inGroup = this.replicas.filter((one) => one.group === group);
    const leaving = inGroup.find((one) => one.replicaId === leaves);
    if (leaves !== 0 && leaving === undefined) return unknownReplica(group, leaves);
    const others = this.replicas.map((one) => (one === leaving ? { ...one, leaving: true } : one));
    if (nodeUid === '') {
      this.replicas = others;
      return commandDone;
    }
    const node = nodes.find((one) => one.nodeUid === nodeUid);
    if (node === undefined)
      return { code: Code.NOT_FOUND, message: `no node has the uid ${nodeUid}` };
    if (node.leaving) return refused(`node ${node.nodeId} is leaving`);
    if (inGroup.some((one) => one.nodeUid === nodeUid)) {
      return refused(`node ${node.nodeId} has a replica of group ${group}`);
    }
    // Founders' ids are 1 to n; the leader sees to it that the log is longer than that. The first
    // replicas of a later group have the index of their entry and those after it.
    const voters = later.find((one) => one.group === group)?.voters ?? [];
    if ([...voters, ...inGroup.map(({ replicaId }) => replicaId)].some((id) => id >= index)) {
      return { code: Code.BUSY, message: `${index} is already a replica id: ask again` };
    }
    this.replicas = [...others, { group, nodeUid, replicaId: index, leaving: false }];
    return commandDone;
  }

  /** Only what was asked to leave: nobody is removed for lack of information (R42). */
  private drop({ group, replicaId }: DropReplica): CommandResponse {
    const known = this.replicas.find((one) => one.group === group && one.replicaId === replicaId);
    if (known === undefined) return unknownReplica(group, replicaId);
    if (!known.leaving) return refused(`replica ${replicaId} of group ${group} is not leaving`);
    this.replicas = this.replicas.filter((one) => one !== known);
    return commandDone;
  }
}

function refused(message: string): CommandResponse {
  return { code: Code.INVALID_ARGUMENT, message };
}

function unknownReplica(group: number, replicaId: number): CommandResponse {
  return { code: Code.NOT_FOUND, message: `group ${group} has no replica ${replicaId}` };
}
