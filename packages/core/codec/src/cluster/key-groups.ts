/**
 * Key groups: patterns whose keys share one slot, as if they had the same hash tag. A pattern is
 * matched against the hashed part of a key, so keys with equal hash tags never separate. See
 * docs/internals/sharding.md#key-groups.
 */
import { type Bytes, binaryOf, binaryOfText, bytesOfBinary } from '../commands/binary.js';
import { REDIS_SLOT_SHIFT, redisSlotOf, redisSlotOfTagAt } from '../commands/redis-slot.js';
import { CodecError } from '../errors.js';
import {
  covers,
  groupText,
  type KeyPattern,
  matchesTag,
  NO_KEY_GROUPS,
  parsePattern,
} from './key-patterns.js';
import {
  EXTENDED_KEY_MARK,
  hashTag,
  IDEMPOTENCY_DATABASE,
  IDEMPOTENCY_PREFIX_BYTES,
  murmur3,
  SLOT_COUNT,
  slotOfBinary,
  slotOfKey,
  slotOfKeyAt,
} from './slot.js';

/**
 * The values of `cluster.slot_hash`. With `redis`, a slot is 16 adjacent slots of Redis, so a shard
 * is one range there too. Routing keys and the anchors of idempotency records without a key always
 * use MurmurHash3, so that a call which is retried across a change of the hash keeps its meaning.
 */
export type SlotHash = 'murmur3' | 'redis';

interface KeyGroup {
  readonly patterns: readonly KeyPattern[];
  /** The hash of the first pattern's text, so that a group keeps its slot when it gains others. */
  readonly slot: number;
}

interface Rule extends KeyPattern {
  readonly group: KeyGroup;
}

/** Begins a `layout` with the hash of Redis. No pattern has a tab. */
export const REDIS_LAYOUT = 'redis\t';
const TEXT_LENGTH_MAX = 16_384;
const PATTERNS_MAX = 512;
const noRules: readonly Rule[] = [];

/** The function from keys to slots: the groups, and the hash for all other keys. */
export class KeyGroups {
  readonly groups: readonly KeyGroup[];
  readonly isEmpty: boolean;
  readonly hash: SlotHash;
  /** Whether every key has the slot that it would have as a routing key: that of `slotOfKey`. */
  readonly isPlain: boolean;
  readonly text: string;
  readonly #byDatabase: (Rule | undefined)[] = [];
  /** Names and prefixes, by their first byte. */
  readonly #byFirstByte = new Array<readonly Rule[]>(256).fill(noRules);
  readonly #parts: Rule[] = [];

  /** Groups are united if a pattern of one covers a pattern of the other. */
  constructor(listed: readonly (readonly KeyPattern[])[], hash: SlotHash = 'murmur3') {
    this.hash = hash;
    this.groups = united(listed).map((patterns) => {
      const name = bytesOfBinary(patterns[0]!.text);
      return { patterns, slot: this.#hashAt(name, 0, name.length) };
    });
    this.isEmpty = this.groups.length === 0;
    this.isPlain = this.isEmpty && hash === 'murmur3';
    this.text = this.patterns.map(groupText).join(', ');
    for (const group of this.groups) {
      for (const { kind, text } of group.patterns) {
        const rule = { kind, text, group };
        const first = text.charCodeAt(0);
        if (kind === 'database') this.#byDatabase[Number(text)] = rule;
        else if (kind === 'part') this.#parts.push(rule);
        else this.#byFirstByte[first] = [...this.#byFirstByte[first]!, rule];
      }
    }
  }

  /** Commas separate groups, and spaces the patterns of a group. Throws a CodecError. */
  static parse(text: string): KeyGroups {
    if (text === '' || text === NO_KEY_GROUPS) return noKeyGroups;
    if (text.length > TEXT_LENGTH_MAX) {
      throw new CodecError(`has more than ${TEXT_LENGTH_MAX} characters`);
    }
    if (/[^ -~]/.test(text)) {
      throw new CodecError('must be printable ASCII: write other bytes of a key as %XX');
    }
    const words = text.split(',').map((group) => group.split(' ').filter(Boolean));
    if (words.flat().length > PATTERNS_MAX) {
      throw new CodecError(`has more than ${PATTERNS_MAX} patterns`);
    }
    return new KeyGroups(words.map((group) => group.map(parsePattern)));
  }

  withHash(hash: SlotHash = 'murmur3'): KeyGroups {
    return hash === this.hash ? this : new KeyGroups(this.patterns, hash);
  }

  /** A text that determines the slot of every key, also while the groups change. */
  get layout(): string {
    return this.hash === 'redis' ? REDIS_LAYOUT + this.text : this.text;
  }

  /**
   * The text of the groups by which clients route and order their calls. Clients learn of a removed
   * pattern when a change begins, and of a new one when it ends. They have one route per slot, so a
   * busy key group in several shards would get one write per round trip.
   */
  get routingText(): string {
    return this.text;
  }

  get patterns(): readonly (readonly KeyPattern[])[] {
    return this.groups.map(({ patterns }) => patterns);
  }

  /** Whether one group has all keys of these patterns. */
  keepsTogether(patterns: readonly KeyPattern[]): boolean {
    return this.patterns.some((group) =>
      patterns.every((narrow) => group.some((wide) => covers(wide, narrow))),
    );
  }

  /** The pattern for a key's hashed part: its database, else a name or prefix, else a part. */
  ruleOf(tag: Bytes, database: number): Rule | undefined {
    const whole = this.#byDatabase[database];
    if (whole !== undefined || tag === '') return whole;
    for (const rule of this.#byFirstByte[tag.charCodeAt(0)] ?? noRules) {
      if (matchesTag(rule, tag)) return rule;
    }
    for (const rule of this.#parts) if (tag.includes(rule.text)) return rule;
    return undefined;
  }

  /** The slot of a command's key. */
  slotOf(key: Bytes, database: number): number {
    if (this.isPlain) return slotOfBinary(key);
    const rule = this.isEmpty ? undefined : this.ruleOf(hashTag(key), database);
    if (rule !== undefined) return rule.group.slot;
    const isRedis = this.hash === 'redis' && !isFixedAnchor(database);
    return isRedis ? redisSlotOf(key) >> REDIS_SLOT_SHIFT : slotOfBinary(key);
  }

  /** The slot of an op's key. */
  slotOfText(key: string): number {
    if (this.isPlain) return slotOfKey(key);
    if (this.hash === 'redis') return this.slotOf(binaryOfText(key), 0);
    return this.ruleOf(binaryOfText(hashTag(key)), 0)?.group.slot ?? slotOfKey(key);
  }

  /** The slot of a key in its stored form. */
  slotAt(bytes: Uint8Array, start: number, end: number): number {
    if (this.isPlain) return slotOfKeyAt(bytes, start, end);
    const database = bytes[start] === EXTENDED_KEY_MARK ? bytes[start + 1]! : 0;
    if (database === IDEMPOTENCY_DATABASE) {
      return this.slotAt(bytes, start + IDEMPOTENCY_PREFIX_BYTES, end);
    }
    if (isFixedAnchor(database)) return this.slotOf(binaryOf(bytes, start + 2, end), database);
    return this.#byDatabase[database]?.group.slot ?? slotOfKeyAt(bytes, start, end, this);
  }

  /** The slot of a key's hashed part. */
  slotOfTagAt(bytes: Uint8Array, start: number, end: number): number {
    if (start === end) return this.#hashAt(bytes, start, end);
    for (const { kind, text, group } of this.#byFirstByte[bytes[start]!]!) {
      const fits = kind === 'name' ? text.length === end - start : text.length <= end - start;
      if (fits && hasAt(bytes, start, text)) return group.slot;
    }
    for (const { text, group } of this.#parts) {
      const first = text.charCodeAt(0);
      for (let at = start, last = end - text.length; at <= last; at++) {
        if (bytes[at] === first && hasAt(bytes, at, text)) return group.slot;
      }
    }
    return this.#hashAt(bytes, start, end);
  }

  #hashAt(bytes: Uint8Array, start: number, end: number): number {
    if (this.hash === 'redis') return redisSlotOfTagAt(bytes, start, end) >> REDIS_SLOT_SHIFT;
    return murmur3(bytes, 0, start, end) & (SLOT_COUNT - 1);
  }
}

export const noKeyGroups: KeyGroups = new KeyGroups([]);

/** See `fixedAnchor`. These keep their slots, so that a retry finds its record under any hash. */
function isFixedAnchor(database: number): boolean {
  return database > IDEMPOTENCY_DATABASE;
}

function hasAt(bytes: Uint8Array, start: number, text: Bytes): boolean {
  for (let at = 0; at < text.length; at++) {
    if (bytes[start + at] !== text.charCodeAt(at)) return false;
  }
  return true;
}

function united(listed: readonly (readonly KeyPattern[])[]): (readonly KeyPattern[])[] {
  let groups: (readonly KeyPattern[])[] = [];
  for (const added of listed) {
    if (added.length === 0) continue;
    const met = groups.filter((group) =>
      group.some((one) => added.some((other) => covers(one, other) || covers(other, one))),
    );
    const place = met[0] === undefined ? groups.length : groups.indexOf(met[0]);
    groups = groups.filter((group) => !met.includes(group));
    groups.splice(place, 0, [...met.flat(), ...added]);
  }
  return groups;
}
