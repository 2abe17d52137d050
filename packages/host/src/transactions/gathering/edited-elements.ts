/**
 * A collection in another shard, with the edits of the commands so far. An edit needs only its
 * position, so that pushing to a long list, or trimming it, fetches none of its elements.
 */
import type { Bytes, OrderedMap } from '@cashe/codec';
import { type FetchedElements, partition } from './fetched-elements.js';

/** A range of the fetched elements that is deleted or replaced, and how many are so before it. */
interface Gap {
  readonly start: number;
  readonly end: number;
  readonly before: number;
}

type Base = Pick<FetchedElements, 'bytes' | 'read' | 'seek' | 'size'>;

export class EditedElements implements OrderedMap {
  readonly #base: Base;
  readonly #added: OrderedMap;
  /** Ascending, and never adjacent. Forks share the array, so it is replaced on change. */
  #gaps: readonly Gap[];

  /** `added` must be empty unless this is a fork. */
  constructor(base: Base, added: OrderedMap, gaps: readonly Gap[] = []) {
    this.#base = base;
    this.#added = added;
    this.#gaps = gaps;
  }

  get size(): number {
    return this.#keptBefore(this.#base.size) + this.#added.size;
  }

  /** An estimate. The shard counts the real size when it repeats the edits. */
  get bytes(): number {
    const { bytes, size } = this.#base;
    const addedBytes = this.#added.size === 0 ? 0 : this.#added.bytes;
    return Math.ceil((bytes * this.#keptBefore(size)) / size) + addedBytes;
  }

  get(element: Bytes): Bytes | undefined {
    const added = this.#added.get(element);
    if (added !== undefined) return added;
    const { rank, value } = this.#base.seek(element);
    return this.#isKept(rank) ? value : undefined;
  }

  rank(element: Bytes): number {
    return this.#keptBefore(this.#base.seek(element).rank) + this.#added.rank(element);
  }

  range(start: number, end: number): Bytes[] {
    const [first, last] = [this.#addedBefore(start), this.#addedBefore(end)];
    const kept: Bytes[] = [];
    if (end - last > start - first) {
      let from = this.#baseRankOf(start - first);
      const to = this.#baseRankOf(end - last - 1) + 1;
      const gaps = this.#gaps;
      for (let at = partition(gaps, (gap) => gap.end <= from); from < to; at++) {
        this.#base.read(from, Math.min(to, gaps[at]?.start ?? to), kept);
        from = gaps[at]?.end ?? to;
      }
    }
    return first === last ? kept : merged(kept, this.#added.range(first, last));
  }

  put(element: Bytes, value: Bytes): boolean {
    const found = this.#base.seek(element);
    const replaces = found.value !== undefined && this.#isKept(found.rank);
    if (replaces) this.#remove(found.rank, found.rank + 1);
    return this.#added.put(element, value) && !replaces;
  }

  deleteRange(start: number, end: number): void {
    const [first, last] = [this.#addedBefore(start), this.#addedBefore(end)];
    this.#added.deleteRange(first, last);
    if (end - last <= start - first) return;
    this.#remove(this.#baseRankOf(start - first), this.#baseRankOf(end - last - 1) + 1);
  }

  fork(): OrderedMap {
    return new EditedElements(this.#base, this.#added.fork(), this.#gaps);
  }

  #isKept(baseRank: number): boolean {
    return this.#keptBefore(baseRank + 1) > this.#keptBefore(baseRank);
  }

  #keptBefore(baseRank: number): number {
    const gap = this.#gaps[partition(this.#gaps, ({ start }) => start < baseRank) - 1];
    if (gap === undefined) return baseRank;
    return baseRank - gap.before - (Math.min(gap.end, baseRank) - gap.start);
  }

  /** The original rank of the kept element that has this many kept ones before it. */
  #baseRankOf(keptRank: number): number {
    const gap = this.#gaps[partition(this.#gaps, (one) => one.start - one.before <= keptRank) - 1];
    return gap === undefined ? keptRank : keptRank + gap.before + gap.end - gap.start;
  }

  /** How many of the first `rank` elements were added. */
  #addedBefore(rank: number): number {
    let [low, high] = [0, this.#added.size];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const [element = ''] = this.#added.range(middle, middle + 1);
      if (middle + this.#keptBefore(this.#base.seek(element).rank) < rank) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #remove(from: number, to: number): void {
    const old = this.#gaps;
    const first = partition(old, ({ end }) => end < from);
    const last = partition(old, ({ start }) => start <= to);
    const start = first < last ? Math.min(from, old[first]!.start) : from;
    const end = first < last ? Math.max(to, old[last - 1]!.end) : to;
    const gaps = old.slice(0, first);
    let before = start - this.#keptBefore(start);
    for (const gap of [{ start, end }, ...old.slice(last)]) {
      gaps.push({ start: gap.start, end: gap.end, before });
      before += gap.end - gap.start;
    }
    this.#gaps = gaps;
  }
}

/** Merges two sorted lists of elements, each followed by its value. */
function merged(one: readonly Bytes[], other: readonly Bytes[]): Bytes[] {
  const items: Bytes[] = [];
  for (let [at, next] = [0, 0]; at < one.length || next < other.length; ) {
    if (next === other.length || (at < one.length && one[at]! < other[next]!)) {
      items.push(one[at++]!, one[at++]!);
    } else items.push(other[next++]!, other[next++]!);
  }
  return items;
}
