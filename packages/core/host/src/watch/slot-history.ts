/**
 * Which groups have owned a watch's keys, and in what order. A slot can leave a group and return,
 * so a group's revisions are divided into stages: each move into the group starts one, after the
 * move's `revision`. See docs/internals/events.md#watches.
 *
 * The meta group keeps the latest moves of slot ranges, each with a revision that its target had
 * beforehand. A response never spans two stages and waits only for earlier ones, so a slot that
 * returns to a shard causes no deadlock.
 *
 * The watch of one key follows the slot that the key had at each move. So the meta group also keeps
 * the key groups and the slot hash from before their last nine changes.
 */
import {
  GroupChange,
  initialSlots,
  isTransitSlot,
  type RecordedChange,
  SLOT_COUNT,
} from '@cashe/codec';
import { type GroupsState, type RangeMove, rangeMoves } from '@cashe/store';

/**
 * Changes of `group` that must be sent first: those up to the end of the stage that it was in at
 * `id`.
 */
export interface Prerequisite {
  readonly group: number;
  readonly id: number;
}

export class SlotHistory {
  /** Oldest first. */
  readonly moves: readonly RangeMove[];
  /** The id of the split or merge in progress, or 0. */
  readonly runningId: number;
  readonly groups: GroupsState;
  /** The latest changes of the key groups or the slot hash, oldest first. */
  readonly recorded: readonly RecordedChange[];
  readonly #changes: readonly GroupChange[];

  constructor(
    groups: GroupsState,
    moves: readonly RangeMove[] = rangeMoves(groups),
    changes: readonly RecordedChange[] = [],
  ) {
    this.#changes = changes.map((change) => new GroupChange(change));
    this.recorded = changes;
    this.groups = groups;
    this.moves = moves;
    this.runningId = groups.split === undefined ? 0 : this.lastId;
  }

  static unsplit(): SlotHistory {
    return new SlotHistory({ count: 1, slots: initialSlots(1), later: [], split: undefined });
  }

  /** Whether shards report the ids of moves, which they do from the first merge on. */
  get hasMerged(): boolean {
    return this.groups.moves !== undefined;
  }

  /** The id of the latest split or merge that this node has applied, of any slots. */
  get lastId(): number {
    return this.groups.moves?.at(-1)?.id ?? this.groups.later.at(-1)?.voters[0] ?? 0;
  }

  /** The moves of the slots that the key had at their time. */
  ofKey(key: string, presentSlot: number): SlotHistory {
    const changes = this.#changes;
    const moves = this.moves.filter(({ end, first, id }) => {
      const slot = isTransitSlot(first)
        ? changes.findLast(({ firstId }) => firstId <= id)?.slotOfText(key)
        : (changes.find(({ firstId }) => firstId > id)?.from.slotOfText(key) ?? presentSlot);
      return slot !== undefined && first <= slot && slot < end;
    });
    return new SlotHistory(this.groups, moves);
  }

  /** The two shards between which a change of the key groups is moving watched keys. */
  get regrouping(): readonly number[] {
    const move = this.moves.at(-1);
    const isRunning = move?.id === this.runningId && isTransitSlot(move.first);
    return isRunning ? [move.source, move.target] : [];
  }

  /** False if this node has not applied the split that created the group. */
  knows(group: number): boolean {
    return group < this.groups.count;
  }

  /** The id of the split that created the group, or 0. */
  createdBy(group: number): number {
    return this.groups.later.find((one) => one.group === group)?.voters[0] ?? 0;
  }

  /** The id of the move that took the slots that the group began with, or else `createdBy`. */
  firstEmptied(group: number): number {
    const created = this.createdBy(group);
    const next = this.moves.find(
      ({ id, source, target }) => id > created && (source === group || target === group),
    );
    return next?.source === group ? next.id : created;
  }

  /** Whether more slots may arrive in the group. */
  isReceiving(group: number): boolean {
    return !this.knows(group) || this.lastInto(group)?.id === this.runningId;
  }

  lastInto(group: number): RangeMove | undefined {
    return this.moves.findLast(({ target }) => target === group);
  }

  /** The id of the move that started the stage of the group's `revision`, or 0. */
  stageOf(group: number, revision: number): number {
    return this.moves.findLast((one) => one.target === group && one.revision < revision)?.id ?? 0;
  }

  /** The last revision in the group's stage. */
  endOf(group: number, stage: number): number {
    return (
      this.moves.find(({ id, target }) => target === group && id > stage)?.revision ?? Infinity
    );
  }

  /**
   * The changes that can precede those of the group's stage on the same key. They all belong to
   * earlier stages, so no two groups wait for each other.
   */
  before(group: number, stage: number): readonly Prerequisite[] {
    if (!this.knows(group)) {
      return Array.from({ length: group }, (_, source) => ({ group: source, id: Infinity }));
    }
    const ids = new Map([[group, stage]]);
    for (const { id, source, target } of this.moves.toReversed()) {
      if (id <= stage && ids.has(target) && !ids.has(source)) ids.set(source, id);
    }
    ids.delete(group);
    return Array.from(ids, ([source, id]) => ({ group: source, id }));
  }
}

/**
 * The groups that may own `slot` (any slot, if undefined), also while slots migrate. Includes
 * shards that leaders have reported (`reportedCount`) but that are not in the local slot table yet.
 */
export function groupsWith(
  { count, slots, split }: Pick<GroupsState, 'count' | 'slots' | 'split'>,
  reportedCount: number,
  slot: number | undefined,
): readonly number[] {
  const first = slot ?? 0;
  const end = slot === undefined ? SLOT_COUNT : first + 1;
  const groups = new Set(slots.subarray(first, end));
  for (const part of split?.parts ?? []) {
    if (part.first < end && part.end > first) groups.add(part.group);
  }
  for (let group = count; group < reportedCount; group++) groups.add(group);
  return [...groups];
}
