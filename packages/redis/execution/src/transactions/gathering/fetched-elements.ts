/**
 * The elements of a collection in another shard, as far as they have been fetched.
 *
 * A large collection first arrives as its size and its two ends. Each further miss fetches GROWTH
 * times as much, because the passes would not converge otherwise.
 */
import type { Bytes, Reply } from '@cashe/codec';
import { CommandError } from '@cashe/commands';
import { bytesOf, countOf, listOf, malformed } from '../message-fields.js';
import { END_BYTES, FETCH_BYTES_TARGET, type FetchItem } from './fetch-items.js';

interface Element {
  readonly rank: number;
  readonly element: Bytes;
  readonly value: Bytes;
}

interface Position {
  readonly rank: number;
  /** Undefined if the collection does not have the element. */
  readonly value: Bytes | undefined;
}

export interface ElementSource {
  readonly key: Bytes;
  /** Limit on what is fetched in advance of its use. */
  readonly aheadBytesMax: number;
  want(item: FetchItem, bytes: number, done: (result: Reply) => void): void;
}

/** Ends a command in a pass that is discarded anyway. A script sees it as an ordinary error. */
const NOT_FETCHED: CommandError = Object.freeze(new CommandError('ERR not fetched yet'));
/** The factor by which the read-ahead grows with each miss. */
const GROWTH = 4;
/** What a decoded element takes in addition to its stored size. */
const ELEMENT_BYTES = 64;
/** The cost of fetching one element by itself, compared with reading this much of a range. */
const SEEK_BYTES = 1024;

export class FetchedElements {
  readonly size: number;
  readonly bytes: number;
  readonly #source: ElementSource;
  /** In ascending order once `#isSorted`. */
  #known: Element[] = [];
  #isSorted = true;
  /** The ranks of missing elements whose neighbours may not be known. */
  readonly #absent = new Map<Bytes, number>();
  readonly #sought = new Set<Bytes>();
  #aheadBytes: number = END_BYTES;
  /** The whole collection has been requested since the last result. */
  #wantsAll = false;

  constructor(size: number, bytes: number, source: ElementSource) {
    this.size = size;
    this.bytes = bytes;
    this.#source = source;
  }

  /** Adds a run; see `FetchItem`. */
  add(run: Reply | undefined): void {
    const items = listOf(run);
    const start = countOf(items[0]);
    if (start + (items.length - 1) / 2 > this.size) throw malformed();
    for (let at = 1; at < items.length; at += 2) {
      const [element, value] = [bytesOf(items[at]), bytesOf(items[at + 1])];
      this.#known.push({ rank: start + (at - 1) / 2, element, value });
    }
    this.#isSorted = false;
    this.#wantsAll = false;
  }

  /** An element that has not been fetched counts as missing, so that the pass finds more misses. */
  seek(element: Bytes): Position {
    const known = this.#sorted();
    const at = partition(known, (one) => one.element < element);
    const next = known[at];
    if (next?.element === element) return next;
    const rank = (known[at - 1]?.rank ?? -1) + 1;
    if (rank === (next?.rank ?? this.size)) return { rank, value: undefined };
    const absentRank = this.#absent.get(element);
    if (absentRank === undefined) this.#wantElement(element);
    return { rank: absentRank ?? rank, value: undefined };
  }

  /** Appends the elements and their values to `items`. Throws if one has not been fetched. */
  read(start: number, end: number, items: Bytes[]): void {
    if (start >= end) return;
    const known = this.#sorted();
    const first = partition(known, ({ rank }) => rank < start);
    if (known[first]?.rank !== start || known[first + end - start - 1]?.rank !== end - 1) {
      this.#aheadBytes = Math.min(GROWTH * this.#aheadBytes, this.#source.aheadBytesMax);
      const ahead = Math.floor(this.#aheadBytes / 2 / this.#elementBytes);
      this.#wantRange(Math.max(0, start - ahead), Math.min(this.size, end + ahead));
      throw NOT_FETCHED;
    }
    for (let at = first; at < first + end - start; at++) {
      items.push(known[at]!.element, known[at]!.value);
    }
  }

  get #elementBytes(): number {
    return this.bytes / this.size + ELEMENT_BYTES;
  }

  #wantElement(element: Bytes): void {
    const source = this.#source;
    const allBytes = this.size * this.#elementBytes;
    this.#sought.add(element);
    if (
      !this.#wantsAll &&
      allBytes <= Math.min(SEEK_BYTES * this.#sought.size, source.aheadBytesMax)
    ) {
      this.#wantRange(0, this.size);
      this.#wantsAll = true;
    }
    // Once all elements are on their way, any one item will do to report the miss. Its result
    // ends the wait even if the span has dropped the others.
    if (this.#wantsAll) {
      source.want(['range', source.key, 0, 0], 0, (run) => this.add(run));
      return;
    }
    source.want(['seek', source.key, element], this.#elementBytes, (run) => {
      this.add(run);
      this.#absent.set(element, countOf(listOf(run)[0]));
    });
  }

  /** Requests the unknown elements among these, in parts that each fit a response. */
  #wantRange(start: number, end: number): void {
    const source = this.#source;
    const known = this.#sorted();
    const partSize = Math.ceil(FETCH_BYTES_TARGET / 2 / this.#elementBytes);
    let next = partition(known, ({ rank }) => rank < start);
    for (let from = start; from < end; ) {
      if (known[next]?.rank === from) {
        from++;
        next++;
        continue;
      }
      const to = Math.min(end, from + partSize, known[next]?.rank ?? end);
      const bytes = (to - from) * this.#elementBytes;
      source.want(['range', source.key, from, to], bytes, (run) => this.add(run));
      from = to;
    }
  }

  #sorted(): readonly Element[] {
    if (this.#isSorted) return this.#known;
    this.#isSorted = true;
    this.#known = this.#known
      .sort((one, other) => one.rank - other.rank)
      .filter(({ rank }, at, all) => rank !== all[at - 1]?.rank);
    return this.#known;
  }
}

/** Returns the index of the first item for which `isBefore` is false. */
export function partition<Item>(items: readonly Item[], isBefore: (item: Item) => boolean): number {
  return firstWhere(0, items.length, (index) => !isBefore(items[index]!));
}

/** Binary search for the first number from `start` on that satisfies `holds`, or else `end`. */
export function firstWhere(start: number, end: number, holds: (number: number) => boolean): number {
  let [low, high] = [start, end];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
