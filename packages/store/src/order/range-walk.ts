/** Goes over the keys of a range that are present, in order, and knows where it stands (R22). */
import type { KeySpan } from '@cashe/codec';
import type { Engine } from '../engine/engine.js';
import { NONE } from '../engine/records.js';
import { EXAMINED_PER_PAGE_MAX } from '../limits.js';
import type { KeyRange } from '../types.js';
import type { KeyTree, Place } from './key-tree.js';

/** A search through the tree takes as long as a look at so many keys that follow one another. */
const KEYS_PER_JUMP = 4;

export class RangeWalk {
  private readonly engine: Engine;
  private readonly tree: KeyTree;
  /** What is due then is absent. */
  private readonly atMs: number;
  /** The first key behind the range; undefined: the range has no end. */
  private readonly end: KeySpan | undefined;
  private place: Place;
  /** Keys that the caller still lets it examine. */
  private left: number;
  /** Keys that a page may still cost: to pass many at once costs as much as some. */
  private budget: number;

  constructor(
    engine: Engine,
    tree: KeyTree,
    range: KeyRange,
    atMs: number,
    examinedMax: number = EXAMINED_PER_PAGE_MAX,
  ) {
    const { end, limit, prefix, start } = range;
    this.engine = engine;
    this.tree = tree;
    this.atMs = atMs;
    const behind = beyond(prefix);
    const isStated = end.length > 0 && (behind.length === 0 || isBefore(end, behind));
    const first = isStated ? end : behind;
    this.end = first.length > 0 ? spanOf(first) : undefined;
    this.place = tree.placeOf(spanOf(isBefore(start, prefix) ? prefix : start));
    this.left = limit || examinedMax;
    this.budget = examinedMax;
  }

  /** The record where the walk stands; NONE: the range ends, or enough was examined. */
  record(): number {
    for (; this.left > 0 && this.budget > 0; this.pass()) {
      const record = this.here();
      if (record === NONE || !this.isHidden(record)) return record;
    }
    return NONE;
  }

  private isHidden(record: number): boolean {
    const { engine } = this;
    if (engine.isExpired(record, this.atMs)) return true;
    return engine.isForeign?.(engine.pages.peek(record)) === true;
  }

  /** Goes on to the next key. */
  pass(): void {
    this.place.at++;
    this.left--;
    this.budget--;
  }

  /** Goes on to the first key that does not begin like this. */
  passAll(prefix: Uint8Array): void {
    this.place = this.tree.placeOf(spanOf(beyond(prefix)));
    this.left--;
    this.budget -= KEYS_PER_JUMP;
  }

  /** The key where the walk stands, whether it is present or not; undefined: the range ends. */
  cursor(): Uint8Array | undefined {
    const record = this.here();
    if (record === NONE) return undefined;
    const { bytes, keyEnd, keyStart } = this.engine.pages.peek(record);
    return new Uint8Array(bytes.subarray(keyStart, keyEnd));
  }

  private here(): number {
    const record = this.tree.recordAt(this.place);
    if (record === NONE || this.end === undefined) return record;
    return this.engine.pages.compareKey(record, this.end) < 0 ? record : NONE;
  }
}

/** What comes right behind all keys that begin like this: no byte of UTF-8 is the largest. */
function beyond(prefix: Uint8Array): Uint8Array {
  // Not by `slice`, which for a Buffer copies nothing.
  const end = new Uint8Array(prefix);
  if (end.length > 0) end[end.length - 1]!++;
  return end;
}

function isBefore(a: Uint8Array, b: Uint8Array): boolean {
  const at = a.findIndex((byte, index) => byte !== b[index]);
  return at < 0 ? a.length < b.length : at < b.length && a[at]! < b[at]!;
}

function spanOf(bytes: Uint8Array): KeySpan {
  return { bytes, keyStart: 0, keyEnd: bytes.length };
}
