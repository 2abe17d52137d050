/** The largest keys that the scan has found. */
import type { Bytes, KeyView, ValueType } from '@cashe/codec';

export interface KeySize {
  /** The key as the store holds it, which also encodes its Redis database. */
  readonly key: Bytes;
  readonly type: ValueType;
  readonly bytes: number;
}

/** The keys of each shard that this node leads, by group. Use the views only synchronously. */
export type ShardViews = ReadonlyMap<number, ShardView>;

export interface ShardView {
  readonly keys: Pick<KeyView, 'chargeOf' | 'lookup' | 'scan' | 'size'>;
  readonly bytes: number;
}

interface Candidate {
  readonly group: number;
  readonly bytes: number;
}

/** When this many candidates are known, all but the `CANDIDATES_KEPT` largest are forgotten. */
const CANDIDATES_MAX = 256;
const CANDIDATES_KEPT = 128;

export class LargestKeys {
  #candidates = new Map<Bytes, Candidate>();
  /** A key becomes a candidate for the largest keys only if it is larger than this. */
  #thresholdBytes = -1;

  /** The largest keys may have been deleted, so the next pass considers smaller ones again. */
  endPass(): void {
    this.#thresholdBytes = -1;
  }

  /** Returns the candidates with their current sizes, largest first. */
  all(views: ShardViews): KeySize[] {
    const sizes: KeySize[] = [];
    for (const [key, { group }] of this.#candidates) {
      const value = views.get(group)?.keys.lookup(key, false);
      if (value === undefined) {
        this.#candidates.delete(key);
        continue;
      }
      this.#candidates.set(key, { group, bytes: value.dataBytes });
      sizes.push({ key, type: value.type, bytes: value.dataBytes });
    }
    return sizes.sort((a, b) => b.bytes - a.bytes);
  }

  offer(key: Bytes, group: number, bytes: number): void {
    if (bytes <= this.#thresholdBytes) return;
    this.#candidates.set(key, { group, bytes });
    if (this.#candidates.size < CANDIDATES_MAX) return;
    const ranked = [...this.#candidates].sort(([, a], [, b]) => b.bytes - a.bytes);
    this.#thresholdBytes = ranked[CANDIDATES_KEPT - 1]![1].bytes;
    this.#candidates = new Map(ranked.slice(0, CANDIDATES_KEPT));
  }
}
