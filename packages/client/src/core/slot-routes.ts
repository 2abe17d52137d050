import {
  groupOfKey,
  initialSlots,
  keyGroupCount,
  packSlots,
  SLOT_COUNT,
  type SlotMap,
  slotOfKey,
  unpackSlots,
} from '@cashe/codec';
import type { SlotRange } from './status.js';

/** What is packed as in a hello, for programs to read. */
export function slotRanges(packed: readonly number[]): SlotRange[] {
  const ranges: SlotRange[] = [];
  for (let at = 0; at < packed.length; at += 2) {
    const [end = 0, group = 0] = packed.slice(at, at + 2);
    ranges.push({ group, first: ranges.at(-1)?.end ?? 0, end });
  }
  return ranges;
}

/**
 * Which group has a key's slot, as far as this client knows. As the cluster was founded, until a
 * node or a group says something else (R41); whoever is asked in vain names the right one.
 */
export class SlotRoutes {
  readonly #groupCount: number;
  /** undefined: all as founded, and nothing has to be looked up. */
  #map: SlotMap | undefined;

  /** `groupCount`: with which the cluster was founded. */
  constructor(groupCount: number) {
    this.#groupCount = groupCount;
  }

  groupOf(key: string): number {
    if (this.#map === undefined) return groupOfKey(key, this.#groupCount);
    return this.#map[slotOfKey(key)] ?? 0;
  }

  /** All groups that have keys. */
  get withKeys(): readonly number[] {
    if (this.#map !== undefined) return [...new Set(this.#map)];
    const first = this.#groupCount === 1 ? 0 : 1;
    return Array.from({ length: keyGroupCount(this.#groupCount) }, (_, at) => first + at);
  }

  get map(): SlotMap {
    return this.#map ?? this.founded;
  }

  get founded(): SlotMap {
    return initialSlots(this.#groupCount);
  }

  /** From a hello. Groups only ever come: a map with higher numbers is newer. */
  told(packed: readonly number[]): void {
    if (packed.length === 0) return;
    const map = unpackSlots(packed);
    if (Math.max(...map) > Math.max(...this.map)) this.#map = map;
  }

  /**
   * Whose the slots are, packed, when each is in the page of one group, else undefined; of those
   * that are in none the groups say where to ask next. `told`: what each group that was asked knows
   * of them. Empty: as founded.
   */
  ownersIn(told: ReadonlyMap<number, readonly number[]>): readonly number[] | undefined {
    const isAsFounded = [...told.values()].every((slots) => slots.length === 0);
    if (isAsFounded) return this.withKeys.every((group) => told.has(group)) ? [] : undefined;
    const maps = [...told].map(([group, slots]): { group: number; map: SlotMap } => {
      return { group, map: slots.length === 0 ? this.founded : unpackSlots(slots) };
    });
    const found = this.founded;
    let areWhole = true;
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      const owners = maps.filter(({ group, map }) => map[slot] === group);
      found[slot] = owners[0]?.group ?? 0;
      if (owners.length === 1) continue;
      areWhole = false;
      const asked = maps.find(({ group }) => group === this.map[slot]);
      if (owners.length === 0 && asked !== undefined) this.learn(slot, asked.map[slot]!);
    }
    return areWhole ? packSlots(found) : undefined;
  }

  /** A group that was asked for the slot says who has it. */
  learn(slot: number, group: number): void {
    this.#map ??= this.map;
    this.#map[slot] = group;
  }
}
