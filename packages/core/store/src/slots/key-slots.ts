/** The slot of each key, under one group's copy of `cluster.key_groups` and `cluster.key_moves`. */
import {
  type Bytes,
  ChangingGroups,
  decodeKeyMoves,
  GroupChange,
  KeyGroups,
  type KeyMoves,
  type KeySpan,
  type Settings,
} from '@cashe/codec';

type KeyRules = Pick<Settings, 'keyGroups' | 'keyMoves' | 'nextKeyGroups' | 'slotHash'>;

export class KeySlots {
  readonly rules: KeyRules;
  readonly groups: KeyGroups;
  /** Whether every key has the slot of its default hash, and no client can think otherwise. */
  readonly arePlain: boolean;
  readonly moves: KeyMoves;
  /** The change of the key groups that is moving keys. */
  readonly change: GroupChange | undefined;
  /** This shard has given up or opened the moving keys, which its settings do not say yet. */
  readonly isHandingOver: boolean;
  readonly #frontier: number;
  /** The groups that are being checked, while a member's release cannot move keys. */
  readonly #next: KeyGroups | undefined;

  /** See `SlotState.handedOver`. */
  constructor(rules: KeyRules, handedOver?: number) {
    this.rules = rules;
    this.moves = decodeKeyMoves(rules.keyMoves);
    const { changes, frontier, move, stage } = this.moves;
    const change = stage === 'over' ? undefined : new GroupChange(changes.at(-1)!);
    this.change = change;
    this.#frontier = move !== undefined && move.id === handedOver ? move.frontier : frontier;
    this.isHandingOver = this.#frontier !== frontier;
    this.groups = change
      ? new ChangingGroups(change, this.#frontier)
      : KeyGroups.parse(rules.keyGroups).withHash(rules.slotHash);
    const isChecking = change === undefined && rules.nextKeyGroups !== '';
    this.#next = isChecking ? KeyGroups.parse(rules.nextKeyGroups) : undefined;
    this.arePlain = this.groups.isPlain && !isChecking && changes.length === 0;
  }

  get hasNext(): boolean {
    return this.#next !== undefined;
  }

  follows({ keyGroups, keyMoves, nextKeyGroups, slotHash }: KeyRules): boolean {
    const { rules } = this;
    const isSame = keyGroups === rules.keyGroups && nextKeyGroups === rules.nextKeyGroups;
    return isSame && keyMoves === rules.keyMoves && slotHash === rules.slotHash;
  }

  slotAt({ bytes, keyStart, keyEnd }: KeySpan): number {
    return this.groups.slotAt(bytes, keyStart, keyEnd);
  }

  /** The slot in which the key is counted and migrates: its transit slot, if it has one. */
  movingSlotAt({ bytes, keyStart, keyEnd }: KeySpan): number {
    const { change } = this;
    if (change === undefined) return this.groups.slotAt(bytes, keyStart, keyEnd);
    const oldSlot = change.from.slotAt(bytes, keyStart, keyEnd);
    return change.between(oldSlot, change.to.slotAt(bytes, keyStart, keyEnd));
  }

  ownerOfTransit(slot: number): number | undefined {
    return this.change?.shardsOf(slot)[slot < this.#frontier ? 1 : 0];
  }

  /** See `epochsAgree`. */
  epochOf(shard: number): number {
    const { count, frontier, move } = this.moves;
    const isPending = move !== undefined && move.frontier !== frontier;
    return 2 * count + (isPending && shard !== move.source && shard !== move.target ? 1 : 0);
  }

  /** Whether the groups being checked give the key another slot. No shard serves it meanwhile. */
  isChangingAt(key: KeySpan): boolean {
    if (this.#next === undefined) return false;
    return this.#next.slotAt(key.bytes, key.keyStart, key.keyEnd) !== this.slotAt(key);
  }

  /** Like `isChangingAt`, for a command's key. */
  isChanging(key: Bytes, database: number): boolean {
    if (this.#next === undefined) return false;
    return this.#next.slotOf(key, database) !== this.groups.slotOf(key, database);
  }
}
