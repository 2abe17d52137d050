/**
 * A simple, independent model of slot ownership and migration. Checks across groups that no slot
 * has two owners and that migrated keys arrive unchanged.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  Code,
  type ControlOp,
  decodeKeyMoves,
  encodeScanPage,
  initialSlots,
  type KeyMoves,
  packSlots,
  type Settings,
  SLOT_COUNT,
} from '@cashe/codec';
import { fail } from '../run/failure.js';
import type { ReferenceRecord } from './reference-cache.js';
import { ReferenceChange, slotsUnder } from './reference-key-groups.js';

type MoveSlots = Extract<ControlOp, { kind: 'moveSlots' }>;
type Records = ReadonlyMap<string, ReferenceRecord>;

interface Move {
  readonly attempt: number;
  readonly group: number;
  readonly first: number;
  readonly end: number;
}

/**
 * State shared by all groups: the owner of each hash slot, and the keys in transit. Keys are in
 * transit after the source has released their slots and before the target serves them.
 */
export class SlotsBetween {
  /** Whether the source was flushed since it last released slots, which deletes their keys too. */
  wasFlushed = false;
  /** Whether any group has begun to import slots. */
  hasMoved = false;
  /** The keys in transit that the source has evicted or expired. The target drops them too. */
  readonly removedAtSource: Set<string> = new Set();
  readonly #owners: Map<number, number> = new Map();
  readonly #given: Map<string, Records> = new Map();

  has(group: number, slot: number): void {
    const other = this.#owners.get(slot) ?? group;
    if (other !== group) fail(`groups ${other} and ${group} both have slot ${slot}`);
    this.#owners.set(slot, group);
  }

  give(from: number, { attempt, first, end, group }: Move, records: Records): void {
    for (let slot = first; slot < end; slot += 1) this.#owners.delete(slot);
    this.wasFlushed = false;
    for (const key of records.keys()) this.removedAtSource.delete(key);
    this.#given.set(`${from}>${group}/${attempt}`, records);
  }

  open(into: number, { attempt, group }: Move): Records {
    const records = this.#given.get(`${group}>${into}/${attempt}`);
    if (records !== undefined) return records;
    return fail(`group ${into} opens slots that group ${group} has not released`);
  }
}

export class ReferenceSlots {
  readonly #group: number;
  readonly #between: SlotsBetween;
  readonly #map: Uint16Array;
  readonly #hasPeers: boolean;
  #groupedSlotOf = slotsUnder('');
  #moves: KeyMoves = decodeKeyMoves('');
  #change: ReferenceChange | undefined;
  #taking: (Move & { portions: number }) | undefined;
  #giving: Move | undefined;
  #hasStrays = false;
  /** The id of the latest split or merge in which the group took or gave slots. */
  #reshard = 0;
  hasInitialSlots = true;
  /**
   * Number of hash slots that determine the group's share of the cache limits. It includes the
   * slots that the group is importing.
   */
  room: number;

  constructor(group: number, groupCount: number, between: SlotsBetween) {
    this.#group = group;
    this.#between = between;
    this.#hasPeers = groupCount > 1;
    this.#map = initialSlots(groupCount);
    this.room = this.count();
    if (group >= groupCount) this.hasInitialSlots = false;
    for (const [slot, owner] of this.#map.entries()) if (owner === group) between.has(group, slot);
  }

  /** Adopts the key groups, which must leave the group all the records that it serves. */
  regroup(
    { keyGroups, keyMoves, nextKeyGroups, slotHash }: Settings,
    records: Records = new Map(),
  ): void {
    const served = [...records.keys()].filter((key) => this.has(key));
    this.#groupedSlotOf = slotsUnder(keyGroups, slotHash);
    this.#moves = decodeKeyMoves(keyMoves);
    const change = this.#moves.stage === 'over' ? undefined : this.#moves.changes.at(-1);
    if (change?.firstId !== this.#change?.firstId)
      this.#change = change && new ReferenceChange(change);
    const arePlain = keyGroups + keyMoves + nextKeyGroups === '' && slotHash !== 'redis';
    if (this.#hasPeers && !arePlain) this.hasInitialSlots = false;
    const stranded = served.find((key) => !this.has(key));
    if (stranded !== undefined) fail(`new key groups strand ${stranded} in group ${this.#group}`);
  }

  has(key: string): boolean {
    return this.#owns(this.slotOf(key));
  }

  /** The key's transit slot, if it has one. */
  slotOf(key: string): number {
    return this.#change?.transitSlotOf(key) ?? this.#groupedSlotOf(key);
  }

  #owns(slot: number): boolean {
    return (this.#map[slot] ?? this.#change?.ownerOf(slot)) === this.#group;
  }

  takes(key: string): boolean {
    return this.#taking !== undefined && this.#isIn(this.#taking, key);
  }

  /** The slots that the group is importing, if any. */
  get taking(): Pick<Move, 'first' | 'end'> | undefined {
    return this.#taking;
  }

  flushed(): void {
    if (this.#giving !== undefined) this.#between.wasFlushed = true;
  }

  /** Notes the removal of a key that the group does not serve. Returns whether it is in transit. */
  removed(key: string): boolean {
    if (this.#giving === undefined || !this.#isIn(this.#giving, key)) return false;
    this.#between.removedAtSource.add(key);
    return true;
  }

  get mayDrop(): boolean {
    return this.#hasStrays;
  }

  /**
   * Counts a chunk of migrated keys. Returns false unless it is the next chunk of the migration in
   * progress.
   */
  counts(attempt: number, portion: number): boolean {
    if (this.#taking?.attempt !== attempt || this.#taking.portions !== portion) return false;
    this.#taking.portions += 1;
    return true;
  }

  /**
   * Abandons the slot import in progress, because some of the keys copied so far are incomplete.
   */
  dropImport(): void {
    this.#taking = undefined;
    this.#hasStrays = true;
  }

  /**
   * Applies one step of a slot migration. Returns ABORTED if the step does not fit the current
   * state. `records` are the group's current keys.
   */
  apply(control: MoveSlots, index: number, records: Records): Code {
    if (!this.#move(control, index, records)) return Code.ABORTED;
    this.hasInitialSlots = false;
    return Code.OK;
  }

  #move(control: MoveSlots, index: number, records: Records): boolean {
    const { attempt, end, first, group, reshard = 0, step } = control;
    const [taking, giving] = [this.#taking, this.#giving];
    const isFree = taking === undefined && giving === undefined;
    const slots = Array.from({ length: end - first }, (_, at) => first + at);
    const owned = slots.filter((slot) => this.#owns(slot)).length;
    const { move } = this.#moves;
    const isWanted = first < SLOT_COUNT ? end > first : move?.id === reshard && !move.isClosed;
    const isReady = isFree && !this.#hasStrays && isWanted && reshard >= this.#reshard;
    if (step === 'take' && isReady && owned === 0) {
      this.#reshard = reshard;
      this.#between.hasMoved = true;
      this.#taking = { attempt: index, group, first, end, portions: 0 };
      this.#map.fill(group, first, end);
      this.room = this.count() + this.#map.slice(first, end).length;
    } else if (step === 'give' && isReady && owned === end - first) {
      this.#reshard = reshard;
      this.#giving = { attempt, group, first, end };
      const given = [...records].filter(([key]) => this.#isIn(control, key));
      this.#between.give(this.#group, this.#giving, new Map(given));
      this.#change?.owners.set(first, group);
      this.#map.fill(group, first, end);
    } else if (step === 'open' && taking?.attempt === attempt) {
      if (taking.portions !== control.portions) return false;
      this.#arrived(taking, records);
      this.#own(taking);
      this.#taking = undefined;
    } else if (step === 'drop' && taking?.attempt === attempt) {
      this.dropImport();
    } else if (step === 'keep' && giving?.attempt === attempt) {
      this.#own(giving);
      this.#giving = undefined;
    } else if (step === 'gone' && giving?.attempt === attempt) {
      this.#giving = undefined;
      this.#hasStrays = true;
    } else if (step === 'stop' && isFree && !this.#hasStrays && reshard >= this.#reshard) {
      this.#reshard = reshard;
    } else if (step === 'clean' && isFree) {
      this.#hasStrays = false;
      this.room = this.count();
    } else return false;
    return true;
  }

  #own({ first, end }: Move): void {
    this.#map.fill(this.#group, first, end);
    this.#change?.owners.set(first, this.#group);
    for (let slot = first; slot < end; slot += 1) this.#between.has(this.#group, slot);
  }

  /**
   * Checks that each imported key matches the source. Keys may be missing due to eviction or TTL.
   */
  #arrived(move: Move, records: Records): void {
    const given = this.#between.open(this.#group, move);
    for (const [key, record] of records) {
      if (!this.#isIn(move, key)) continue;
      const was = given.get(key);
      const isSame = was?.revision === record.revision && was.version === record.version;
      if (!isDeepStrictEqual(was?.elements, record.elements) && was !== undefined) {
        fail(`${key} arrives with other elements than it had at the source`);
      }
      if (was?.value === record.value && isSame) continue;
      const text = `${key} arrives as ${record.value} @${record.revision}`;
      fail(`${text}, and was ${was?.value ?? 'none'} @${was?.revision ?? 0} at the source`);
    }
  }

  /**
   * The keys that the source shard had when it released the migrating slots, but that this group
   * lacks now. Empty unless this step completes the migration on the target or cancels it on the
   * source.
   */
  lost({ attempt, step }: MoveSlots, records: Records): readonly string[] {
    const [taking, giving] = [this.#taking, this.#giving];
    let given: Records = new Map();
    if (step === 'open' && taking?.attempt === attempt) {
      given = this.#between.open(this.#group, taking);
    } else if (step === 'keep' && giving?.attempt === attempt) {
      given = this.#between.open(giving.group, { ...giving, group: this.#group });
    }
    return [...given.keys()].filter((key) => !records.has(key));
  }

  /**
   * Encodes the map from hash slot to group. It is returned with the result of an op that is sent
   * to all shards.
   */
  reported(): Uint8Array {
    const { count, frontier, move } = this.#moves;
    const map = this.#map.slice();
    let keyEpoch = 2 * count;
    if (move !== undefined && move.frontier !== frontier) {
      const [other = 0, third] = [move.source, move.target].filter((one) => one !== this.#group);
      if (third !== undefined) keyEpoch += 1;
      else if (this.#change?.ownerOf(move.slot) === move.target) {
        map[this.#change.map.indexOf(other)] = this.#group;
      }
    }
    return encodeScanPage({ keys: [], cursor: undefined, slots: packSlots(map), keyEpoch });
  }

  #isIn({ end, first }: Pick<Move, 'first' | 'end'>, key: string): boolean {
    const slot = this.slotOf(key);
    return slot >= first && slot < end;
  }

  count(): number {
    return this.#map.filter((owner) => owner === this.#group).length;
  }
}
