/**
 * Where keys are while the key groups change. The keys that go from one shard to another form a
 * transit slot, which is numbered above the real slots and migrates like one.
 */
import type { Bytes } from '../commands/binary.js';
import { CodecError } from '../errors.js';
import { KeyGroups, REDIS_LAYOUT } from './key-groups.js';
import { SLOT_COUNT } from './slot.js';
import { unpackSlots } from './slot-map.js';

export interface RecordedChange {
  /** Earlier splits, merges and moves have lower ids. */
  readonly firstId: number;
  /** Values of `cluster.key_groups`. */
  readonly from: string;
  readonly to: string;
  /** `cluster.slot_hash`, unless it has its default. */
  readonly hash?: 'redis' | undefined;
  /** The packed slot map, which is constant meanwhile. A shard's own map may be outdated. */
  readonly slots: readonly number[];
}

export function isTransitSlot(slot: number): boolean {
  return slot >= SLOT_COUNT;
}

export class GroupChange {
  readonly recorded: RecordedChange;
  readonly firstId: number;
  readonly from: KeyGroups;
  readonly to: KeyGroups;
  /** One past the highest transit slot. */
  readonly slotsEnd: number;
  readonly #shards: readonly number[];
  /** By slot, the index of its owner in `#shards`. */
  readonly #places: Uint16Array;

  constructor(recorded: RecordedChange) {
    const map = unpackSlots(recorded.slots);
    this.recorded = recorded;
    this.firstId = recorded.firstId;
    this.from = KeyGroups.parse(recorded.from).withHash(recorded.hash);
    this.to = KeyGroups.parse(recorded.to).withHash(recorded.hash);
    this.#shards = [...new Set(map)];
    this.#places = map.map((group) => this.#shards.indexOf(group));
    this.slotsEnd = SLOT_COUNT + this.#shards.length ** 2;
  }

  /** The transit slot of a key with these two slots, or its old slot if it stays in its shard. */
  between(oldSlot: number, newSlot: number): number {
    const from = this.#places[oldSlot]!;
    const to = this.#places[newSlot]!;
    return from === to ? oldSlot : SLOT_COUNT + from * this.#shards.length + to;
  }

  /** Like `between`, for an op's key. */
  slotOfText(key: string): number {
    return this.between(this.from.slotOfText(key), this.to.slotOfText(key));
  }

  shardsOf(transitSlot: number): readonly [from: number, to: number] {
    const [pair, { length }] = [transitSlot - SLOT_COUNT, this.#shards];
    return [this.#shards[Math.floor(pair / length)]!, this.#shards[pair % length]!];
  }

  firstSlotOf(shard: number): number {
    return this.#places.indexOf(this.#shards.indexOf(shard));
  }

  /** The transit slots that any key can have, in ascending order. */
  transitSlots(): number[] {
    const everywhere = this.#shards.map((shard) => this.firstSlotOf(shard));
    const [before, after] = [rulesOf(this.from), rulesOf(this.to)];
    const slots: number[] = [];
    for (const [rule, slot] of before) {
      if (after.get(rule) !== slot) slots.push(...everywhere.map((to) => this.between(slot, to)));
    }
    // A key can contain several parts, and then belongs to the first that is listed.
    const isReordered = commonParts(before, after) !== commonParts(after, before);
    for (const [rule, slot] of after) {
      if (before.get(rule) === slot && !(isReordered && isPart(rule))) continue;
      slots.push(...everywhere.map((from) => this.between(from, slot)));
    }
    return [...new Set(slots)].filter(isTransitSlot).sort((a, b) => a - b);
  }
}

type Rules = ReadonlyMap<string, number>;

function rulesOf({ groups }: KeyGroups): Rules {
  return new Map(
    groups.flatMap(({ patterns, slot }) =>
      patterns.map((one) => [`${one.kind} ${one.text}`, slot]),
    ),
  );
}

function isPart(rule: string): boolean {
  return rule.startsWith('part ');
}

function commonParts(rules: Rules, others: Rules): string {
  return JSON.stringify([...rules.keys()].filter((rule) => isPart(rule) && others.has(rule)));
}

/** The old groups, except that the keys of transit slots below `frontier` have their new slots. */
export class ChangingGroups extends KeyGroups {
  override readonly isEmpty = false;
  override readonly isPlain = false;
  readonly #change: GroupChange;
  readonly #frontier: number;

  constructor(change: GroupChange, frontier: number) {
    super(change.from.patterns, change.from.hash);
    this.#change = change;
    this.#frontier = frontier;
  }

  /** The inverse of `layout`. Throws a CodecError. */
  static ofLayout(text: string): KeyGroups {
    const hash = text.startsWith(REDIS_LAYOUT) ? 'redis' : undefined;
    const layout = hash ? text.slice(REDIS_LAYOUT.length) : text;
    if (!layout.includes('\n')) return KeyGroups.parse(layout).withHash(hash);
    const [from = '', to = '', numbers = ''] = layout.split('\n');
    if (!/^\d+(,\d+)+$/.test(numbers)) throw new CodecError('malformed layout of key groups');
    const [frontier = 0, ...slots] = numbers.split(',').map(Number);
    return new ChangingGroups(new GroupChange({ firstId: 0, from, to, slots, hash }), frontier);
  }

  override get layout(): string {
    const { from, hash, slots, to } = this.#change.recorded;
    return `${hash ? REDIS_LAYOUT : ''}${from}\n${to}\n${this.#frontier},${slots.join()}`;
  }

  /** Only what stays together. A client follows a slot's redirects one write at a time. */
  override get routingText(): string {
    const { to } = this.#change;
    const kept = this.patterns.map((all) => all.filter((one) => to.keepsTogether([all[0]!, one])));
    return new KeyGroups(kept).text;
  }

  override ruleOf(tag: Bytes, database: number): ReturnType<KeyGroups['ruleOf']> {
    return this.#change.to.ruleOf(tag, database) ?? super.ruleOf(tag, database);
  }

  override slotOf(key: Bytes, database: number): number {
    const { from, to } = this.#change;
    return this.#choose(from.slotOf(key, database), to.slotOf(key, database));
  }

  override slotOfText(key: string): number {
    const { from, to } = this.#change;
    return this.#choose(from.slotOfText(key), to.slotOfText(key));
  }

  override slotAt(bytes: Uint8Array, start: number, end: number): number {
    const { from, to } = this.#change;
    return this.#choose(from.slotAt(bytes, start, end), to.slotAt(bytes, start, end));
  }

  #choose(oldSlot: number, newSlot: number): number {
    const slot = this.#change.between(oldSlot, newSlot);
    return isTransitSlot(slot) && slot < this.#frontier ? newSlot : oldSlot;
  }
}
