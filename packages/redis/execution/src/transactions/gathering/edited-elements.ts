/**
 * A collection in another shard, with the edits of the commands so far. An edit needs only its
 * position, so that pushing to a long list, or trimming it, fetches none of its elements.
 */
import type { Bytes, OrderedMap } from '@cashe/codec';
import { type FetchedElements, firstWhere, partition } from './fetched-elements.js';

/** A deleted range of the fetched elements, and the size of those before it. */
interface Gap {
  readonly start: number;
  readonly end: number;
  readonly before: number;
}

type Base = Pick<FetchedElements, 'bytes' | 'read' | 'seek' | 'size'>;

export class EditedElements implements OrderedMap {
  readonly #base: Base;
  readonly #added: OrderedMap;
  /** The original ranks of the single elements that are deleted or replaced, outside all gaps. */
  readonly #holes: OrderedMap;
  /** Ascending, and never adjacent. Forks share the array, so it is replaced on change. */
  #gaps: readonly Gap[];
  /** The last result of `rank`, which commands pass to `deleteRange` to delete that element. */
  #ranked: { readonly element: Bytes; readonly rank: number } | undefined;

  /** The maps must be empty unless this is a fork. */
  constructor(base: Base, added: OrderedMap, holes: OrderedMap, gaps: readonly Gap[] = []) {
    this.#base = base;
    this.#added = added;
    this.#holes = holes;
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
    return value !== undefined && this.#isKept(rank) ? value : undefined;
  }

  rank(element: Bytes): number {
    const rank = this.#keptBefore(this.#base.seek(element).rank) + this.#added.rank(element);
    this.#ranked = { element, rank };
    return rank;
  }

  range(start: number, end: number): Bytes[] {
    const [first, last] = [this.#addedBefore(start), this.#addedBefore(end)];
    const kept: Bytes[] = [];
    if (end - last > start - first) {
      let from = this.#baseRankOf(start - first);
      const to = this.#baseRankOf(end - last - 1) + 1;
      const gaps = this.#gaps;
      for (let at = partition(gaps, (gap) => gap.end <= from); from < to; at++) {
        this.#readKept(from, Math.min(to, gaps[at]?.start ?? to), kept);
        from = gaps[at]?.end ?? to;
      }
    }
    return first === last ? kept : merged(kept, this.#added.range(first, last));
  }

  put(element: Bytes, value: Bytes): boolean {
    const replaces = this.#removeFetched(element);
    this.#ranked = undefined;
    return this.#added.put(element, value) && !replaces;
  }

  deleteRange(start: number, end: number): void {
    const ranked = this.#ranked;
    this.#ranked = undefined;
    if (end === start + 1 && ranked?.rank === start && this.#delete(ranked.element)) return;
    const [first, last] = [this.#addedBefore(start), this.#addedBefore(end)];
    this.#added.deleteRange(first, last);
    if (end - last <= start - first) return;
    this.#addGap(this.#baseRankOf(start - first), this.#baseRankOf(end - last - 1) + 1);
  }

  fork(): OrderedMap {
    return new EditedElements(this.#base, this.#added.fork(), this.#holes.fork(), this.#gaps);
  }

  /** Returns false if there is no such element. */
  #delete(element: Bytes): boolean {
    if (this.#added.get(element) === undefined) return this.#removeFetched(element);
    const rank = this.#added.rank(element);
    this.#added.deleteRange(rank, rank + 1);
    return true;
  }

  #removeFetched(element: Bytes): boolean {
    const { rank, value } = this.#base.seek(element);
    return value !== undefined && this.#isKept(rank) && this.#holes.put(holeOf(rank), '');
  }

  /** The range must be outside all gaps. */
  #readKept(start: number, end: number, items: Bytes[]): void {
    const holes = this.#holes.range(this.#holesBefore(start), this.#holesBefore(end));
    let from = start;
    for (let at = 0; at < holes.length; at += 2) {
      const hole = Number(holes[at]);
      this.#base.read(from, hole, items);
      from = hole + 1;
    }
    this.#base.read(from, end, items);
  }

  #isKept(baseRank: number): boolean {
    const isInGap = this.#gappedBefore(baseRank + 1) > this.#gappedBefore(baseRank);
    return !isInGap && this.#holes.get(holeOf(baseRank)) === undefined;
  }

  #keptBefore(baseRank: number): number {
    return baseRank - this.#gappedBefore(baseRank) - this.#holesBefore(baseRank);
  }

  #holesBefore(baseRank: number): number {
    return this.#holes.size === 0 ? 0 : this.#holes.rank(holeOf(baseRank));
  }

  #gappedBefore(baseRank: number): number {
    const gap = this.#gaps[partition(this.#gaps, ({ start }) => start < baseRank) - 1];
    return gap === undefined ? 0 : gap.before + Math.min(gap.end, baseRank) - gap.start;
  }

  /** Converts a rank among the elements that were not deleted to the rank before any edit. */
  #baseRankOf(keptRank: number): number {
    const { size } = this.#base;
    const end = keptRank + size - this.#keptBefore(size);
    return firstWhere(keptRank, end, (rank) => this.#keptBefore(rank + 1) > keptRank);
  }

  /** How many of the first `rank` elements were added. */
  #addedBefore(rank: number): number {
    return firstWhere(0, Math.min(rank, this.#added.size), (index) => {
      const [element = ''] = this.#added.range(index, index + 1);
      return index + this.#keptBefore(this.#base.seek(element).rank) >= rank;
    });
  }

  #addGap(from: number, to: number): void {
    const old = this.#gaps;
    const first = partition(old, ({ end }) => end < from);
    const last = partition(old, ({ start }) => start <= to);
    const start = first < last ? Math.min(from, old[first]!.start) : from;
    const end = first < last ? Math.max(to, old[last - 1]!.end) : to;
    const gaps = old.slice(0, first);
    let before = this.#gappedBefore(start);
    for (const gap of [{ start, end }, ...old.slice(last)]) {
      gaps.push({ start: gap.start, end: gap.end, before });
      before += gap.end - gap.start;
    }
    this.#holes.deleteRange(this.#holesBefore(from), this.#holesBefore(to));
    this.#gaps = gaps;
  }
}

/** Encodes a rank as a string that sorts in numeric order. */
function holeOf(baseRank: number): Bytes {
  return String(baseRank).padStart(10, '0');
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
