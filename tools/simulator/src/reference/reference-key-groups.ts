/** A simple, independent model of key groups with names, prefixes and parts that do not overlap. */
import {
  hashTag,
  type KeyMoves,
  keyOfStored,
  redisSlotOf,
  SLOT_COUNT,
  type SlotHash,
  slotOfKey,
  unpackSlots,
} from '@cashe/codec';

/** Returns the function from a stored key to its slot under this value of `cluster.key_groups`. */
export function slotsUnder(keyGroups: string, hash?: SlotHash): (stored: string) => number {
  const groups = (keyGroups === '' ? [] : keyGroups.split(', ')).map((group) => ({
    pattern: new RegExp(`^(${group.replaceAll('*', '.*').replaceAll(' ', '|')})$`),
    name: group.replaceAll('*', '').split(' ')[0],
  }));
  return (stored) => {
    const key = keyOfStored(stored);
    const hashed = groups.find(({ pattern }) => pattern.test(hashTag(key)))?.name ?? key;
    return hash === 'redis' ? Math.floor(redisSlotOf(hashed) / 16) : slotOfKey(hashed);
  };
}

/**
 * One shard's view of a change of the key groups. Only its own migration steps decide which transit
 * slots it serves, so the model notices if the meta group records anything else.
 */
export class ReferenceChange {
  readonly firstId: number;
  readonly map: Uint16Array;
  /** The transit slots that the shard has given up, opened or taken back. */
  readonly owners: Map<number, number> = new Map();
  readonly #shards: readonly number[];
  readonly #slotsOf: readonly ((key: string) => number)[];

  constructor({ firstId, from, hash, slots, to }: KeyMoves['changes'][number]) {
    this.firstId = firstId;
    this.map = unpackSlots(slots);
    this.#shards = slots.filter((_, at) => at % 2 === 1);
    this.#slotsOf = [from, to].map((groups) => slotsUnder(groups, hash));
  }

  transitSlotOf(key: string): number | undefined {
    const [from = 0, to = 0] = this.#slotsOf.map((of) => this.#shards.indexOf(this.map[of(key)]!));
    return from === to ? undefined : SLOT_COUNT + from * this.#shards.length + to;
  }

  ownerOf(slot: number): number | undefined {
    const first = this.#shards[Math.floor((slot - SLOT_COUNT) / this.#shards.length)];
    return this.owners.get(slot) ?? first;
  }
}
