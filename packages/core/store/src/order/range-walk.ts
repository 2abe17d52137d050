/** Iterates over the live keys of a range in order, with a work limit and a resumable cursor. */
import { EXTENDED_KEY_MARK, type KeySpan } from '@cashe/codec';
import type { Engine } from '../engine/engine.js';
import { NONE } from '../engine/records.js';
import { EXAMINED_PER_PAGE_MAX } from '../limits.js';
import type { KeyRange } from '../types.js';
import type { KeyTree, Place } from './key-tree.js';

/** One tree search costs about as much as visiting this many consecutive keys. */
const KEYS_PER_JUMP = 4;

export class RangeWalk {
  private readonly engine: Engine;
  private readonly tree: KeyTree;
  /** Keys that have expired by this time are skipped. */
  private readonly atMs: number;
  /**
   * The exclusive upper bound. It always excludes the keys with the 0xff prefix, which sort last
   * and which only Redis commands can name.
   */
  private readonly end: KeySpan;
  private place: Place;
  /** Keys left to examine under the client's `limit`. */
  private left: number;
  /**
   * Work left for this page, in keys. Skipping all keys with a prefix counts as KEYS_PER_JUMP keys.
   */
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
    const isSpecified = end.length > 0 && (behind.length === 0 || isBefore(end, behind));
    const first = isSpecified ? end : behind;
    const isBounded = first.length > 0 && first[0] !== EXTENDED_KEY_MARK;
    this.end = spanOf(isBounded ? first : Uint8Array.of(EXTENDED_KEY_MARK));
    this.place = tree.placeOf(spanOf(isBefore(start, prefix) ? prefix : start));
    this.left = limit || examinedMax;
    this.budget = examinedMax;
  }

  /** Returns the current live record, or NONE at the end of the range or of the page's budget. */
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

  /** Advances to the next key. */
  pass(): void {
    this.place.at++;
    this.left--;
    this.budget--;
  }

  /** Skips all keys with this prefix. */
  passAll(prefix: Uint8Array): void {
    this.place = this.tree.placeOf(spanOf(beyond(prefix)));
    this.left--;
    this.budget -= KEYS_PER_JUMP;
  }

  /** Returns the current key, even if it has expired, or undefined at the end of the range. */
  cursor(): Uint8Array | undefined {
    const record = this.here();
    if (record === NONE) return undefined;
    const { bytes, keyEnd, keyStart } = this.engine.pages.peek(record);
    return new Uint8Array(bytes.subarray(keyStart, keyEnd));
  }

  private here(): number {
    const record = this.tree.recordAt(this.place);
    if (record === NONE) return record;
    return this.engine.pages.compareKey(record, this.end) < 0 ? record : NONE;
  }
}

/**
 * Returns the exclusive upper bound of the keys with this prefix, by incrementing its last byte.
 * That cannot overflow, because UTF-8 has no 0xff byte.
 */
function beyond(prefix: Uint8Array): Uint8Array {
  // Copy with the constructor, because `slice` on a Buffer returns a view.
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
