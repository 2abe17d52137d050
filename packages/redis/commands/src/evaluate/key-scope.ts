/**
 * Follows the keys that each command or script uses. With several shards, it stops a unit that
 * needs another shard's. With one shard, it reports those in different slots, so that a split can
 * keep them together. See docs/internals/sharding.md#key-groups.
 */
import {
  type Bytes,
  databasesOf,
  familyOf,
  groupText,
  hashTag,
  type KeyGroups,
  noKeyGroups,
  type UsedKey,
} from '@cashe/codec';
import { CROSS_SLOT, LimitError } from '../errors.js';
import type { Environment, KeyObserver } from './environment.js';
import { ForeignKey, misrouted, otherShardsError } from './owned-slots.js';

/** Limit on the keys that are recorded per call. Further keys are learned from later calls. */
const APART_KEYS_MAX = 128;
export const REGROUPING = 'TRYAGAIN the key is joining or leaving a key group';

export class KeyScope {
  /** Whether the last command or transaction was atomic across several slots. */
  spansSlots = false;
  readonly #environment: Environment;
  readonly #groups: KeyGroups;
  /** The first key of the unit, and its database. */
  #unitKey: Bytes | undefined;
  #unitDatabase = 0;
  #isAtomic = true;
  /** The command's keys may be in different slots, as those of MGET may. */
  #fansOut = false;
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
  /** Whether one of them is in another shard. */
  #hasForeignKey = false;
  /** Those of them that the script can do without; see `tryKey`. */
  #optional: UsedKey[] | undefined;
  #hasSkippedKey = false;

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

  beginCommand(fansOut: boolean): void {
    this.#fansOut = fansOut;
    this.#key = undefined;
    this.#lastKey = undefined;
    this.#prefix = undefined;
    this.#hasHashTag = false;
    this.#apart = undefined;
    this.#hasForeignKey = false;
    this.#optional = undefined;
    this.#hasSkippedKey = false;
  }

  /** Uses the keys that a command lists, before it runs. Throws if one is in another shard. */
  declare(keys: readonly Bytes[], database: number, isScript: boolean): void {
    // Scripts get an empty string in place of a key that they will not need.
    for (const key of keys) {
      if (key !== '' || !isScript || this.#key === undefined) this.#add(key, database);
    }
    this.#check();
  }

  use(key: Bytes, database: number): void {
    this.#add(key, database);
    this.#check();
  }

  /**
   * For a key that a script deletes under `pcall`. Returns false if it is in another shard. Scripts
   * that are written for Redis Cluster, such as Symfony's, leave such keys to their client. They
   * are recognized by a key whose hash tag is their first key. Any other script stops at its end.
   */
  tryKey(key: Bytes, database: number): boolean {
    const apart = this.#apart;
    this.#apart = this.#optional;
    this.#add(key, database);
    this.#optional = this.#apart;
    this.#apart = apart;
    if (!this.#hasForeignKey) return true;
    this.#lastKey = undefined;
    this.#hasForeignKey = false;
    this.#hasSkippedKey = true;
    return false;
  }

  /**
   * Notes that no group can help the command, so that its further keys do not create one. `failure`
   * is set if it cannot run across shards either.
   */
  coversAllShards(failure?: string): void {
    if (failure !== undefined) this.#environment.keyObserver?.needsOneShard(failure);
    this.#fansOut = true;
  }

  endCommand(): void {
    if (this.#optional !== undefined && !this.#hasHashTag) {
      this.#apart = [...(this.#apart ?? []), ...this.#optional];
      this.#hasForeignKey = this.#hasSkippedKey;
      this.#check();
    }
    const { keyObserver } = this.#environment;
    if (keyObserver === undefined || this.#key === undefined) return;
    if (this.#apart !== undefined) keyObserver.usedTogether(this.#spanned());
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
      if (this.#unitKey === undefined) throw misrouted;
      throw otherShardsError(this.#environment.group ?? 0, ownsSlot);
    }
    if (slot === this.#slot) {
      this.#hasHashTag ||= hashTag(key) === this.#key && key !== this.#key;
      return;
    }
    this.#setApart(hashTag(key), database);
    this.#hasForeignKey ||= !ownsSlot(slot);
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
    if (!this.#hasForeignKey) return;
    this.#environment.onCrossSlot?.();
    throw new ForeignKey(`${CROSS_SLOT}: ${groupAdvice(this.#spanned(), this.#groups)}`);
  }
}

/** Tells a user how to keep these keys in one shard. */
export function groupAdvice(keys: readonly UsedKey[], groups: KeyGroups): Bytes {
  const family = familyOf(keys, groups);
  const group = family === undefined ? databasesOf(keys) : groupText(family);
  return `add the key group '${group}' to cluster.key_groups`;
}
