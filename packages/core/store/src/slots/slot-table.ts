/**
 * The slots that a group owns according to its own log, and the state of any slot migration. A
 * group executes no op for a slot it does not own. The state is immutable and is replaced on
 * change, so a snapshot in progress keeps a consistent view.
 *
 *   target:  take ─► chunks of keys ─► open        source:  give ─► gone ─► clean
 *              └──────► drop ─► clean                         └──► keep
 *
 * `open` requires every chunk of its attempt. `give` names an attempt that the migrating leader has
 * seen in the target's log, and `keep` may follow only after the target's `drop`, so two groups
 * never own a slot at the same time. An attempt's leftover keys must be deleted before the next
 * attempt starts. Slots can return to a group, so it rejects the steps of a split or merge that is
 * older than its latest one. See docs/internals/sharding.md#shards-and-slots.
 */
import {
  Code,
  type ControlOp,
  initialSlots,
  isTransitSlot,
  type KeySpan,
  packSlots,
  type Settings,
  SLOT_COUNT,
  type SlotMap,
} from '@cashe/codec';
import { type ControlResponse, controlDone } from '../control-response.js';
import { Hash64 } from '../digest/hash.js';
import type { StoreGenesis } from '../types.js';
import { KeySlots } from './key-slots.js';
import type { Grant, SlotMove, SlotState, SlotsView, Usage } from './types.js';

type MoveSlots = Extract<ControlOp, { kind: 'moveSlots' }>;
type SetBudget = Extract<ControlOp, { kind: 'setBudget' }>;

export const noUsage: Usage = Object.freeze({ bytes: 0, entries: 0 });

export class SlotTable implements SlotsView {
  /** True until the first migration step is applied in this group. */
  isInitial = true;
  keys: KeySlots;
  readonly #own: number;
  readonly #isNew: boolean;
  /** Whether the cluster was created with several groups. */
  readonly #hasPeers: boolean;
  #state: SlotState;
  /** The map that `coverage` has last packed. Every invalidated tag reports it. */
  #packed: { readonly map: SlotState['map']; readonly slots: number[] } | undefined;
  #count: number;
  #hashed: { readonly state: SlotState; readonly hash: Hash64 } | undefined;

  constructor({ groupId, groupCount, settings }: StoreGenesis) {
    this.keys = new KeySlots(settings);
    this.#hasPeers = groupCount > 1;
    this.#own = groupId;
    this.#isNew = groupId >= groupCount;
    const map = initialSlots(groupCount);
    const room = countOf(map, groupId);
    const idle = { taking: undefined, giving: undefined, hasStrays: false };
    this.#state = { map, ...idle, room, grant: undefined };
    this.#count = room;
    this.#expectStrayOps();
  }

  /** Adopts the key groups of the settings. Returns true if they have changed. */
  regroup(settings: Settings): boolean {
    if (this.keys.follows(settings)) return false;
    this.keys = new KeySlots(settings, this.#state.handedOver);
    this.#expectStrayOps();
    return true;
  }

  /** Clients that do not know the key groups need redirects, as they do after a split. */
  #expectStrayOps(): void {
    if (this.#hasPeers && !this.keys.arePlain) this.isInitial = false;
  }

  get state(): SlotState {
    return this.#state;
  }

  /**
   * Whether a split created this group or has moved its slots. If not, ops skip the slot ownership
   * check.
   */
  get isPartial(): boolean {
    return !this.isInitial || this.#isNew;
  }

  get count(): number {
    return this.#count;
  }

  groupOf(key: KeySpan): number {
    return this.#state.map[this.keys.slotAt(key)]!;
  }

  owns(slot: number): boolean {
    const owner = isTransitSlot(slot) ? this.keys.ownerOfTransit(slot) : this.#state.map[slot];
    return owner === this.#own;
  }

  /**
   * The slots that this shard reports in its response to a call on all shards. While regrouped keys
   * are changing owners, the shard also claims a slot of the other shard, and the overlap makes the
   * client repeat the call. See `epochsAgree`.
   */
  get coverage(): { readonly slots: number[]; readonly keyEpoch: number } {
    const { change, isHandingOver, moves } = this.keys;
    let { map } = this.#state;
    if (isHandingOver) {
      const { source, target } = moves.move!;
      const slot = change!.firstSlotOf(source === this.#own ? target : source);
      map = this.#with(slot, slot + 1, this.#own);
    }
    if (this.#packed?.map !== map) this.#packed = { map, slots: packSlots(map) };
    return { slots: this.#packed.slots, keyEpoch: this.keys.epochOf(this.#own) };
  }

  has(key: KeySpan): boolean {
    return this.#count === SLOT_COUNT || this.groupOf(key) === this.#own;
  }

  /** Whether an op on the key may run here now. */
  serves(key: KeySpan): boolean {
    return this.has(key) && !this.keys.isChangingAt(key);
  }

  /** Whether the key's slot is being imported by this group. */
  takes(key: KeySpan): boolean {
    const { taking } = this.#state;
    const slot = this.keys.movingSlotAt(key);
    return taking !== undefined && slot >= taking.first && slot < taking.end;
  }

  /**
   * Whether this group has stopped serving the key's slot for an outgoing migration that is
   * unfinished.
   */
  gives(key: KeySpan): boolean {
    const { giving } = this.#state;
    const slot = this.keys.movingSlotAt(key);
    return giving !== undefined && slot >= giving.first && slot < giving.end;
  }

  restore(state: SlotState): void {
    const { handedOver } = state;
    if (handedOver !== this.#state.handedOver)
      this.keys = new KeySlots(this.keys.rules, handedOver);
    this.isInitial = false;
    this.#state = state;
    this.#count = countOf(state.map, this.#own);
  }

  /**
   * Counts an imported chunk. Returns false unless it is the next chunk of the migration in
   * progress.
   */
  countChunk(attempt: number, portion: number): boolean {
    const { taking } = this.#state;
    if (taking?.attempt !== attempt || taking.portions !== portion) return false;
    this.#state = { ...this.#state, taking: { ...taking, portions: portion + 1 } };
    return true;
  }

  /**
   * Aborts any import of slots, as the `drop` step does. The import's further chunks and its commit
   * (the `open` step) are then rejected.
   */
  dropImport(): void {
    if (this.#state.taking === undefined) return;
    this.#state = { ...this.#state, taking: undefined, hasStrays: true };
  }

  get budget(): number {
    return this.#state.grant?.slots ?? this.#count;
  }

  /** Sets the budget, but to no less than `keptSlots`. */
  setBudget({ slots: given, partner, pool }: Omit<SetBudget, 'kind'>, keptSlots: number): void {
    const slots = keptSlots > (given || this.#count) ? keptSlots : given;
    const imported = this.#state.grant?.imported ?? noUsage;
    const grant = slots === 0 ? undefined : { slots, imported, partner, pool };
    this.restore({ ...this.#state, grant });
  }

  /** Changes the group's grant, if it has one. */
  changeGrant(change: (grant: Grant) => Partial<Grant>): void {
    const { grant } = this.#state;
    if (grant === undefined) return;
    this.#state = { ...this.#state, grant: { ...grant, ...change(grant) } };
  }

  /** `index` is the control op's log index, and `revision` the group's current revision. */
  apply(control: MoveSlots, index: number, revision: number): ControlResponse {
    const { reshard: id = 0, step } = control;
    const latest = this.#state.reshard ?? { id: 0, revision: 0 };
    const begins = step === 'take' || step === 'give' || step === 'stop';
    const isOutdated = begins && id < latest.id;
    const state = isOutdated ? undefined : this.#after(control, index);
    if (state === undefined) {
      return { code: Code.ABORTED, message: `migration step ${control.step} is out of sequence` };
    }
    const since = step === 'take' ? Math.max(control.revision, latest.revision) : revision;
    const reshard = { id, revision: since };
    this.restore(begins && id > 0 ? { ...state, reshard } : state);
    return controlDone;
  }

  #after(control: MoveSlots, index: number): SlotState | undefined {
    const { attempt, end, first, group, portions, step } = control;
    const state = this.#state;
    const { giving, hasStrays, taking } = state;
    const isIdle = taking === undefined && giving === undefined;
    const isReady = isIdle && !hasStrays && end > first && this.#isAnnounced(control);
    switch (step) {
      case 'take': {
        if (!isReady || this.#hasAny(first, end)) return undefined;
        const begun = { attempt: index, group, first, end, portions: 0 };
        const room = this.count + (isTransitSlot(first) ? 0 : end - first);
        return { ...state, map: this.#with(first, end, group), taking: begun, room };
      }
      case 'open': {
        if (taking?.attempt !== attempt || taking.portions !== portions) return undefined;
        return { ...this.#assigned(taking, this.#own), taking: undefined };
      }
      case 'drop':
        if (taking?.attempt !== attempt) return undefined;
        return { ...state, taking: undefined, hasStrays: true };
      case 'give': {
        if (!isReady || !this.#hasAll(first, end)) return undefined;
        const given = { attempt, group, first, end };
        return { ...this.#assigned(given, group), giving: given };
      }
      case 'keep': {
        if (giving?.attempt !== attempt) return undefined;
        return { ...this.#assigned(giving, this.#own), giving: undefined };
      }
      case 'gone':
        if (giving?.attempt !== attempt) return undefined;
        return { ...state, giving: undefined, hasStrays: true };
      case 'stop':
        return isIdle && !hasStrays ? state : undefined;
      case 'clean':
        return isIdle ? { ...state, hasStrays: false, room: this.count } : undefined;
    }
  }

  /** A transit slot may begin to move only while the shard's own settings say so. */
  #isAnnounced({ first, reshard }: MoveSlots): boolean {
    if (!isTransitSlot(first)) return true;
    const { move } = this.keys.moves;
    return move?.slot === first && move.id === reshard && !move.isClosed;
  }

  #assigned({ first, end }: SlotMove, owner: number): SlotState {
    if (!isTransitSlot(first)) return { ...this.#state, map: this.#with(first, end, owner) };
    const { move } = this.keys.moves;
    return { ...this.#state, handedOver: owner === move?.target ? move.id : undefined };
  }

  /** Every entry's digest needs this, and computing it visits all slots. */
  hash(): Hash64 {
    if (this.#hashed?.state === this.#state) return this.#hashed.hash;
    const hash = new Hash64();
    hash.start(5);
    const { giving, grant, hasStrays, map, reshard, room, taking } = this.#state;
    for (const number of packSlots(map)) hash.word(number);
    for (const move of [taking, giving]) {
      hash.word(move === undefined ? 0 : 1);
      if (move === undefined) continue;
      for (const number of [move.attempt, move.group, move.first, move.end]) hash.integer(number);
    }
    hash.integer(taking?.portions ?? 0);
    hash.word(hasStrays ? 1 : 0);
    hash.word(room);
    if (grant !== undefined) for (const number of numbersOfGrant(grant)) hash.integer(number);
    for (const number of reshard ? [reshard.id, reshard.revision] : []) hash.integer(number);
    if (this.#state.handedOver !== undefined) hash.integer(this.#state.handedOver);
    hash.finish();
    this.#hashed = { state: this.#state, hash };
    return hash;
  }

  #with(first: number, end: number, group: number): SlotMap {
    return this.#state.map.slice().fill(group, first, end);
  }

  #hasAny(first: number, end: number): boolean {
    return this.owns(first) || this.#state.map.subarray(first, end).includes(this.#own);
  }

  #hasAll(first: number, end: number): boolean {
    const owners = this.#state.map.subarray(first, end);
    return this.owns(first) && owners.every((group) => group === this.#own);
  }
}

export function numbersOfGrant({ slots, partner, pool, imported }: Grant): number[] {
  return [slots, partner, pool, imported.bytes, imported.entries];
}

function countOf(map: SlotMap, own: number): number {
  return map.reduce((count, group) => count + (group === own ? 1 : 0), 0);
}
