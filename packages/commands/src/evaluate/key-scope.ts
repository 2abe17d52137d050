/**
 * Follows the keys that each command or script uses. With several shards they must share a slot.
 * With one shard, those that would not are reported, so that a split can keep them together. See
 * docs/internals/sharding.md#key-groups.
 */
import {
  type Bytes,
  databasesOf,
  familyOf,
  groupText,
  hashTag,
  type KeyGroups,
  maskedKey,
  noKeyGroups,
  type UsedKey,
} from '@cashe/codec';
import { CROSS_SLOT, LimitError } from '../errors.js';
import type { Environment, KeyObserver } from './environment.js';
import { otherShardsError } from './owned-slots.js';

/**
 * Thrown if the first key of a command or transaction is in a slot that another group owns. The
 * caller then sends it to that group.
 */
export class ForeignSlot {}

/** A command's further keys are learned from its next call. */
const APART_KEYS_MAX = 128;
const REGROUPING = 'TRYAGAIN the key is joining or leaving a key group';

export class KeyScope {
  /** Whether the last command or transaction was atomic across several slots. */
  spansSlots = false;
  readonly #environment: Environment;
  readonly #groups: KeyGroups;
  /** The first key of the unit, and its database. */
  #unitKey: Bytes | undefined;
  #unitDatabase = 0;
  #isAtomic = true;
  #name = '';
  /** The command's keys may be in different slots, as those of MGET may. */
  #fansOut = false;
  #isUnrouted = false;
  /** The first key of the command, its database, and with several shards its slot. */
  #key: Bytes | undefined;
  #database = 0;
  #slot = -1;
  /** The latest key, which commands often use several times in a row. */
  #lastKey: Bytes | undefined;
  #lastDatabase = 0;
  /** The first key through its hash tag, or else its group's prefix, once a second key needs it. */
  #prefix: Bytes | undefined;
  #prefixHasTag = false;
  #hasHashTag = false;
  /** The keys that are not together with the command's first. */
  #apart: UsedKey[] | undefined;
  /** Those of them that the script can do without; see `tryKey`. */
  #optional: UsedKey[] | undefined;

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#groups = environment.keySlots?.groups ?? noKeyGroups;
  }

  /** `isAtomic` is false for a command that callers split by shard. */
  beginUnit(isAtomic: boolean): void {
    this.#unitKey = undefined;
    this.#isAtomic = isAtomic;
    this.spansSlots = false;
  }

  beginCommand(name: string, fansOut: boolean): void {
    this.#name = name;
    this.#fansOut = fansOut;
    this.#key = undefined;
    this.#lastKey = undefined;
    this.#isUnrouted = false;
    this.#prefix = undefined;
    this.#hasHashTag = false;
    this.#apart = undefined;
    this.#optional = undefined;
  }

  /** Uses the keys that a command lists, before it runs. Throws if they are in several slots. */
  declare(keys: readonly Bytes[], database: number, isScript: boolean): void {
    // Scripts get an empty string in place of a key that they will not need.
    for (const key of keys) {
      if (key !== '' || !isScript || this.#key === undefined) this.#add(key, database);
    }
    if (isScript) this.#isUnrouted = keys.length === 0;
    this.#check();
  }

  use(key: Bytes, database: number): void {
    this.#add(key, database);
    this.#check();
  }

  /**
   * For a key that a script deletes under `pcall`. Returns false if it is in another slot. Scripts
   * that are written for Redis Cluster, such as Symfony's, leave such keys to their client. They
   * are recognized by a key whose hash tag is their first key. Any other script fails at its end.
   */
  tryKey(key: Bytes, database: number): boolean {
    const apart = this.#apart;
    this.#apart = this.#optional;
    this.#add(key, database);
    this.#optional = this.#apart;
    this.#apart = apart;
    if (this.#environment.ownsSlot === undefined) return true;
    this.#lastKey = undefined;
    return this.#groups.slotOf(key, database) === this.#slot;
  }

  /** Notes that no group can help the command, so that its further keys do not create one. */
  needsOneShard(failure: string): void {
    this.#environment.keyObserver?.needsOneShard(failure);
    this.#fansOut = true;
  }

  endCommand(): void {
    if (this.#optional !== undefined && !this.#hasHashTag) {
      this.#apart = [...(this.#apart ?? []), ...this.#optional];
      this.#check();
    }
    const { keyObserver } = this.#environment;
    if (keyObserver === undefined || this.#key === undefined) return;
    if (this.#apart !== undefined) keyObserver.usedTogether(this.#name, this.#spanned());
    if (this.#isUnrouted) {
      const key = maskedKey(this.#key);
      keyObserver.needsOneShard(`${this.#name} lists no key in KEYS: it used ${key}`);
    }
  }

  #add(key: Bytes, database: number): void {
    if (key === this.#lastKey && database === this.#lastDatabase) return;
    this.#lastKey = key;
    this.#lastDatabase = database;
    const { keyObserver, onSpannedSlots, ownsSlot } = this.#environment;
    if (ownsSlot !== undefined) this.#place(key, database, ownsSlot);
    else if (this.#unitKey !== undefined) {
      if (keyObserver !== undefined) this.#observe(key, database, keyObserver);
      if (onSpannedSlots !== undefined && this.#isAtomic && !this.spansSlots) {
        const slot = this.#groups.slotOf(this.#unitKey, this.#unitDatabase);
        this.spansSlots = slot !== this.#groups.slotOf(key, database);
      }
    }
    if (this.#key !== undefined) return;
    this.#key = key;
    this.#database = database;
    if (this.#unitKey !== undefined) return;
    this.#unitKey = key;
    this.#unitDatabase = database;
  }

  #place(key: Bytes, database: number, ownsSlot: (slot: number) => boolean): void {
    if (this.#environment.keySlots?.isChanging(key, database)) throw new LimitError(REGROUPING);
    const slot = this.#groups.slotOf(key, database);
    if (this.#key === undefined || this.#fansOut) {
      this.#slot = slot;
      if (ownsSlot(slot)) return;
      if (this.#unitKey === undefined) throw new ForeignSlot();
      throw otherShardsError(this.#environment.group ?? 0, ownsSlot);
    }
    // Two slots of this shard fail too, or programs would work by luck until the next split.
    if (slot !== this.#slot) this.#setApart(hashTag(key), database);
    else this.#hasHashTag ||= hashTag(key) === this.#key && key !== this.#key;
  }

  #observe(key: Bytes, database: number, { groups }: KeyObserver): void {
    if (this.#key === undefined || this.#fansOut) return;
    if (database === this.#database && this.#hasPrefix(key)) return;
    const first = hashTag(this.#key);
    const rule = groups.ruleOf(first, this.#database);
    if (this.#prefix === undefined) {
      this.#notePrefix(this.#key, first, rule);
      if (database === this.#database && this.#hasPrefix(key)) return;
    }
    const tag = hashTag(key);
    this.#hasHashTag ||= tag === this.#key && key !== tag;
    const group = groups.ruleOf(tag, database)?.group;
    const isTogether = (group !== undefined || tag === first) && group === rule?.group;
    if (!isTogether) this.#setApart(tag, database);
  }

  #notePrefix(key: Bytes, tag: Bytes, rule: ReturnType<KeyGroups['ruleOf']>): void {
    this.#prefixHasTag = tag.length < key.length;
    if (this.#prefixHasTag) this.#prefix = key.slice(0, key.indexOf('{') + tag.length + 2);
    else if (rule?.kind === 'prefix') this.#prefix = rule.text;
  }

  /** Keys are slices of their request, on which `indexOf` is much faster than a loop. */
  #hasPrefix(key: Bytes): boolean {
    if (this.#prefix === undefined || key.indexOf(this.#prefix) !== 0) return false;
    return this.#prefixHasTag || !key.includes('{');
  }

  #setApart(tag: Bytes, database: number): void {
    this.#apart ??= [];
    if (this.#apart.length < APART_KEYS_MAX) this.#apart.push({ tag, database });
  }

  #spanned(): UsedKey[] {
    return [{ tag: hashTag(this.#key ?? ''), database: this.#database }, ...(this.#apart ?? [])];
  }

  #check(): void {
    if (this.#apart === undefined || this.#environment.ownsSlot === undefined) return;
    this.#environment.onCrossSlot?.();
    const family = familyOf(this.#spanned(), this.#groups);
    const group = family === undefined ? databasesOf(this.#spanned()) : groupText(family);
    throw new LimitError(`${CROSS_SLOT}: add the key group '${group}' to cluster.key_groups`);
  }
}
