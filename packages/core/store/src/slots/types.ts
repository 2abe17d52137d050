/** Public types for slot ownership, slot migration, splits and merges. */
import type { Bytes, KeySpan, ShardChoice, SlotMap } from '@cashe/codec';
import type { KeySlots } from './key-slots.js';

/** A migration of the slots from `first` up to `end`. `group` is the other group involved. */
export interface SlotMove {
  readonly attempt: number;
  readonly group: number;
  readonly first: number;
  readonly end: number;
}

export interface SlotState {
  /**
   * The owner of each slot. For slots of other groups, it is the last known owner and may be stale.
   */
  readonly map: SlotMap;
  readonly taking: (SlotMove & { readonly portions: number }) | undefined;
  readonly giving: SlotMove | undefined;
  /** The group may still hold keys in slots that it does not own. */
  readonly hasStrays: boolean;
  /**
   * The number of slots that the group's share of the cache limits is based on, unless it has a
   * `grant`. During a migration it includes the slots that are moving in or out.
   */
  readonly room: number;
  readonly grant: Grant | undefined;
  /**
   * Absent until the group takes part in the cluster's first merge, or in a later split or merge.
   */
  readonly reshard?: LatestReshard | undefined;
  /** The id of the latest `KeyMove` whose keys the shard has given up or opened. */
  readonly handedOver?: number | undefined;
}

/** The latest split or merge that a shard took part in. */
export interface LatestReshard {
  /** See `Split.id`. */
  readonly id: number;
  /** After this revision, the shard has served no slot other than those that it owns now. */
  readonly revision: number;
}

/** Memory use, in the units of `cache.max_bytes` and `cache.capacity`. */
export interface Usage {
  readonly bytes: number;
  readonly entries: number;
}

/**
 * A share of the cache limits that follows a group's data instead of its slots. See
 * docs/internals/sharding.md#memory.
 */
export interface Grant {
  /** The group gets the limits of a shard with this many slots. */
  readonly slots: number;
  /**
   * What the import in progress has added. The source's share still covers these keys, so this
   * group's limits are raised by as much.
   */
  readonly imported: Usage;
  /** In the source of a split or merge, the shard that slots are migrating to. Otherwise 0. */
  readonly partner: number;
  /** The share that this group and `partner` divide between them, in slots. */
  readonly pool: number;
}

/** A read-only view of a group's slots and migration state. */
export interface SlotsView {
  readonly state: SlotState;
  readonly keys: KeySlots;
  readonly count: number;
  /** The shard's part of the cache limits, in slots. */
  readonly budget: number;
  /**
   * Whether a split created this group or has moved its slots, so ops may arrive for slots it does
   * not own.
   */
  readonly isPartial: boolean;
  /** Whether the group serves the slot, which may be a transit slot. */
  owns(slot: number): boolean;
}

export interface KeyWalkOptions {
  readonly isWanted: (slot: number) => boolean;
  /** List only the keys, without values, in order to delete them. */
  readonly keysOnly: boolean;
  readonly withAges?: boolean;
}

/** Produces the chunks that restore a shard's LRU order after an import. */
export interface KeyReorder {
  /** `isApplied` says whether all earlier chunks have been applied, which `wait` asks for. */
  next(nowMs: number, isApplied: boolean): Uint8Array | 'more' | 'wait' | 'end';
  stop(): void;
}

/** Reads the keys of some slots for a migration while writes continue. */
export interface KeyWalk {
  /** How many keys have been written or used since the last call. Each needs a visit. */
  takeArrivals(): number;
  /** True if the walk has missed changes and must be restarted. */
  readonly isBroken: boolean;
  /** Whether the walk has caught up with all writes so far. */
  readonly isAtEnd: boolean;
  /**
   * Returns the next encoded chunk of keys, 'more' if it should be called again, or 'end' if caught
   * up.
   */
  next(nowMs: number, visitsMax?: number): Uint8Array | 'more' | 'end';
  stop(): void;
}

/**
 * How the engine notifies a slot migration: it reports removed keys, and sets `isBroken` when it
 * resets all TTLs, which makes the migration start over.
 */
export interface KeyWatcher {
  isBroken: boolean;
  removed(key: KeySpan): void;
}

/** A group created by a split, with the ids of its initial replicas. */
export interface NewGroup {
  readonly group: number;
  readonly voters: readonly number[];
}

/** A range of slots that a split or merge assigns to another group. */
export interface SlotPart {
  readonly group: number;
  readonly first: number;
  readonly end: number;
}

/**
 * A split in progress. The only part of a merge has all slots of `group`, and that of a `KeyMove`
 * has its transit slot.
 */
export interface Split {
  /** The group that gives up slots. */
  readonly group: number;
  readonly parts: readonly SlotPart[];
  /** From the cluster's first merge on: the index of the meta group's entry that started it. */
  readonly id?: number;
  /** The index of the entry that cancelled it. That becomes its `id` once the slots may return. */
  readonly cancelId?: number;
}

/** A range of slots that a split or merge has moved, or is moving. */
export interface RangeMove {
  /** The index of the meta group's entry that started the split or merge. */
  readonly id: number;
  readonly source: number;
  readonly target: number;
  readonly first: number;
  readonly end: number;
  /**
   * A revision that the target had after its previous split or merge. It serves these slots only at
   * higher revisions.
   */
  readonly revision: number;
}

export interface GroupsState {
  /** The number of groups, including group 0. */
  readonly count: number;
  readonly slots: SlotMap;
  readonly later: readonly NewGroup[];
  readonly split: Split | undefined;
  /** Oldest first. Absent before the first merge, when `rangeMoves` can infer them. */
  readonly moves?: readonly RangeMove[];
  /** Absent unless a release with merges has recorded it. */
  readonly choice?: ShardChoice;
}

/** A key in its stored form, and the keys and bytes that it stands for. */
export type SampleVisitor = (key: Bytes, keys: number, bytes: number) => void;
