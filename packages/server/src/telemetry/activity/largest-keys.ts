/** The largest keys that the scan has found. */
import { type Bytes, type KeyView, keyOfStored, type ValueType } from '@cashe/codec';
import type { KeyScopes } from './key-scopes.js';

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

/** A ranking with twice this many candidates forgets the smaller half. */
const CANDIDATES_KEPT = 128;
/** The same for each granted prefix, of which there can be many. */
const SCOPE_CANDIDATES_KEPT = 32;

/** Each granted prefix has its own ranking, so that its readers see their largest keys too. */
export class LargestKeys {
  readonly #scopes: KeyScopes | undefined;
  readonly #rankings = new Map<Bytes, Ranking>();

  constructor(scopes?: KeyScopes) {
    this.#scopes = scopes;
  }

  endPass(): void {
    for (const [scope, ranking] of this.#rankings) {
      if (this.#scopeOf(scope) === scope) ranking.endPass();
      else this.#rankings.delete(scope);
    }
  }

  /** Returns the candidates with their current sizes, largest first. */
  all(views: ShardViews): KeySize[] {
    const sizes = [...this.#rankings.values()].flatMap((ranking) => ranking.sizes(views));
    // A key that was offered before its prefix was added is in two rankings.
    const unique = new Map(sizes.map((size) => [size.key, size]));
    return [...unique.values()].sort((a, b) => b.bytes - a.bytes);
  }

  offer(key: Bytes, group: number, bytes: number): void {
    const scope = this.#scopeOf(keyOfStored(key));
    let ranking = this.#rankings.get(scope);
    if (ranking === undefined) {
      ranking = new Ranking(scope === '' ? CANDIDATES_KEPT : SCOPE_CANDIDATES_KEPT);
      this.#rankings.set(scope, ranking);
    }
    ranking.offer(key, group, bytes);
  }

  #scopeOf(key: Bytes): Bytes {
    return this.#scopes?.of(key) ?? '';
  }
}

class Ranking {
  readonly #keptCount: number;
  #candidates = new Map<Bytes, Candidate>();
  /** A key becomes a candidate for the largest keys only if it is larger than this. */
  #thresholdBytes = -1;

  constructor(keptCount: number) {
    this.#keptCount = keptCount;
  }

  /** The largest keys may have been deleted, so the next pass considers smaller ones again. */
  endPass(): void {
    this.#thresholdBytes = -1;
  }

  sizes(views: ShardViews): KeySize[] {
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
    return sizes;
  }

  offer(key: Bytes, group: number, bytes: number): void {
    if (bytes <= this.#thresholdBytes) return;
    this.#candidates.set(key, { group, bytes });
    if (this.#candidates.size < 2 * this.#keptCount) return;
    const ranked = [...this.#candidates].sort(([, a], [, b]) => b.bytes - a.bytes);
    this.#thresholdBytes = ranked[this.#keptCount - 1]![1].bytes;
    this.#candidates = new Map(ranked.slice(0, this.#keptCount));
  }
}
