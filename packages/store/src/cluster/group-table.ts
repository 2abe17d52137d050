/**
 * The metadata group's table of the cluster's groups and their slots. Its slot map changes only
 * when a whole split has finished; migrations in progress are recorded in the logs of the groups
 * involved. `state` is immutable, and every change replaces it.
 */
import { Code, type ControlOp, initialSlots, packSlots, SLOT_COUNT } from '@cashe/codec';
import { type ControlResponse, controlDone } from '../control-response.js';
import type { Hash64 } from '../digest/hash.js';
import { GROUPS_MAX } from '../limits.js';
import type { GroupsState, SlotPart } from '../slots/types.js';
import type { NodeRecord, PlacedReplica } from '../types.js';

type SplitGroup = Extract<ControlOp, { kind: 'splitGroup' }>;

export class GroupTable {
  state: GroupsState;
  readonly #initialCount: number;

  constructor(groupCount: number) {
    this.#initialCount = groupCount;
    const slots = initialSlots(groupCount);
    this.state = { count: groupCount, slots, later: [], split: undefined };
  }

  get isInitial(): boolean {
    return this.state.count === this.#initialCount;
  }

  /** Starts a split and returns the new groups' replicas, or an error. `index` is the log index. */
  split(
    { group, into, nodeUids }: SplitGroup,
    index: number,
    nodes: readonly NodeRecord[],
  ): readonly PlacedReplica[] | ControlResponse {
    const { count, later, slots, split } = this.state;
    if (split !== undefined) return rejected(`group ${split.group} is still being split`);
    const first = slots.indexOf(group);
    const end = slots.lastIndexOf(group) + 1;
    if (into < 2 || end - first < into) {
      return rejected(`group ${group} has ${end - first} slots, not enough for ${into} groups`);
    }
    const isThere = (uid: string): boolean =>
      nodes.some(({ leaving, nodeUid }) => nodeUid === uid && !leaving);
    if (nodeUids.length === 0 || !nodeUids.every(isThere)) {
      return rejected('a node chosen for a new group is not a member or is leaving');
    }
    // When group 0 splits it keeps no slots and becomes a pure metadata group.
    const kept = group === 0 ? 0 : 1;
    if (count + into - kept > GROUPS_MAX) {
      return rejected(`there would be more than ${GROUPS_MAX} groups`);
    }
    const edge = (part: number): number => first + Math.floor(((end - first) * part) / into);
    const parts = Array.from({ length: into - kept }, (_, at): SlotPart => {
      const part = at + kept;
      return { group: count + at, first: edge(part), end: edge(part + 1) };
    });
    const voters = nodeUids.map((_, place) => index + place);
    this.state = {
      count: count + parts.length,
      slots,
      split: { group, parts },
      later: [...later, ...parts.map((part) => ({ group: part.group, voters }))],
    };
    return parts.flatMap((part) =>
      nodeUids.map((nodeUid, place) => {
        return { group: part.group, nodeUid, replicaId: index + place, leaving: false };
      }),
    );
  }

  end(group: number): ControlResponse {
    const { slots, split } = this.state;
    if (split?.group !== group) return rejected(`group ${group} is not being split`);
    const map = slots.slice();
    for (const part of split.parts) map.fill(part.group, part.first, part.end);
    this.state = { ...this.state, slots: map, split: undefined };
    return controlDone;
  }

  addTo(hash: Hash64): void {
    if (this.isInitial) return;
    const { count, later, slots, split } = this.state;
    hash.word(count);
    for (const number of packSlots(slots)) hash.word(number);
    for (const { group, voters } of later) {
      hash.word(group);
      for (const voter of voters) hash.integer(voter);
    }
    hash.word(split === undefined ? SLOT_COUNT : split.group);
    for (const { end, first, group } of split?.parts ?? []) {
      for (const number of [group, first, end]) hash.word(number);
    }
  }
}

function rejected(message: string): ControlResponse {
  return { code: Code.INVALID_ARGUMENT, message };
}
