/** The slot of each key, under one group's copy of `cluster.key_groups`. */
import { type Bytes, KeyGroups, type KeyPlace, type Settings } from '@cashe/codec';

type Rules = Pick<Settings, 'keyGroups' | 'nextKeyGroups'>;

export class KeySlots {
  readonly groups: KeyGroups;
  /** Whether every key simply has the slot of its hash. */
  readonly arePlain: boolean;
  readonly #next: KeyGroups | undefined;
  readonly #rules: Rules;

  constructor(rules: Rules) {
    this.#rules = rules;
    this.groups = KeyGroups.parse(rules.keyGroups);
    this.#next = rules.nextKeyGroups === '' ? undefined : KeyGroups.parse(rules.nextKeyGroups);
    this.arePlain = this.groups.isEmpty && this.#next === undefined;
  }

  get hasNext(): boolean {
    return this.#next !== undefined;
  }

  follows({ keyGroups, nextKeyGroups }: Rules): boolean {
    return keyGroups === this.#rules.keyGroups && nextKeyGroups === this.#rules.nextKeyGroups;
  }

  slotAt({ bytes, keyStart, keyEnd }: KeyPlace): number {
    return this.groups.slotAt(bytes, keyStart, keyEnd);
  }

  /** Whether a change in progress gives the key another slot. No shard serves it meanwhile. */
  isChangingAt(key: KeyPlace): boolean {
    if (this.#next === undefined) return false;
    return this.#next.slotAt(key.bytes, key.keyStart, key.keyEnd) !== this.slotAt(key);
  }

  /** Like `isChangingAt`, for a command's key. */
  isChanging(key: Bytes, database: number): boolean {
    if (this.#next === undefined) return false;
    return this.#next.slotOf(key, database) !== this.groups.slotOf(key, database);
  }
}
