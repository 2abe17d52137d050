/** Finds the largest keys by walking the shards that this node leads, in short steps. */
import { type Bytes, DATABASE_COUNT, type KeyView, type ValueType } from '@cashe/codec';

export interface KeySize {
  /** The key as the store holds it, which also encodes its Redis database. */
  readonly key: Bytes;
  readonly type: ValueType;
  readonly bytes: number;
}

/** The keys of each shard that this node leads, by group. Use the views only synchronously. */
export type ShardViews = ReadonlyMap<number, Pick<KeyView, 'scan' | 'lookup'>>;

interface Candidate {
  readonly group: number;
  readonly bytes: number;
}

/** When this many candidates are known, all but the `CANDIDATES_KEPT` largest are forgotten. */
const CANDIDATES_MAX = 256;
const CANDIDATES_KEPT = 128;
const PAGE_KEYS = 64;

export class LargestKeys {
  /** Keys examined by the last complete scan, or by the current one if it has examined more. */
  examinedCount = 0;
  #candidates = new Map<Bytes, Candidate>();
  /** A key becomes a candidate for the largest keys only if it is larger than this. */
  #thresholdBytes = -1;
  #group = 0;
  #database = 0;
  #cursor = 0;
  #walkedCount = 0;

  /** Continues the walk until `isOverdue`. Returns true if the walk is complete. */
  step(views: ShardViews, isOverdue: () => boolean): boolean {
    const groups = [...views.keys()].filter((group) => group >= this.#group).sort((a, b) => a - b);
    for (const group of groups) {
      if (group !== this.#group) this.#moveTo(group);
      const view = views.get(group)!;
      while (this.#database < DATABASE_COUNT) {
        const { keys, cursor } = view.scan(this.#database, this.#cursor, PAGE_KEYS);
        for (const key of keys) this.#offer(key, group, view.lookup(key, false)?.dataBytes ?? 0);
        this.#walkedCount += keys.length;
        this.examinedCount = Math.max(this.examinedCount, this.#walkedCount);
        this.#cursor = cursor;
        if (cursor === 0) this.#database += 1;
        else if (isOverdue()) return false;
      }
    }
    this.examinedCount = this.#walkedCount;
    this.#walkedCount = 0;
    // The largest keys may have been deleted, so the next walk considers smaller ones again.
    this.#thresholdBytes = -1;
    this.#moveTo(0);
    return true;
  }

  /** Returns the candidates with their current sizes, largest first. */
  all(views: ShardViews): KeySize[] {
    const sizes: KeySize[] = [];
    for (const [key, { group }] of this.#candidates) {
      const value = views.get(group)?.lookup(key, false);
      if (value === undefined) {
        this.#candidates.delete(key);
        continue;
      }
      this.#candidates.set(key, { group, bytes: value.dataBytes });
      sizes.push({ key, type: value.type, bytes: value.dataBytes });
    }
    return sizes.sort((a, b) => b.bytes - a.bytes);
  }

  #moveTo(group: number): void {
    this.#group = group;
    this.#database = 0;
    this.#cursor = 0;
  }

  #offer(key: Bytes, group: number, bytes: number): void {
    if (bytes <= this.#thresholdBytes) return;
    this.#candidates.set(key, { group, bytes });
    if (this.#candidates.size < CANDIDATES_MAX) return;
    const ranked = [...this.#candidates].sort(([, a], [, b]) => b.bytes - a.bytes);
    this.#thresholdBytes = ranked[CANDIDATES_KEPT - 1]![1].bytes;
    this.#candidates = new Map(ranked.slice(0, CANDIDATES_KEPT));
  }
}
