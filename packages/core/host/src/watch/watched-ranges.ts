/**
 * An index that finds the watchers of a key. Watched prefixes are kept sorted, and each links to
 * its longest proper prefix in the index. The last prefix that sorts at or before a key is either
 * the key's longest match or links to it. So a change costs one binary search, however many other
 * ranges are watched.
 */
import { type KeySpan, utf8Bytes, type WatchedRange, writeUtf8 } from '@cashe/codec';

interface RangeWatcher {
  readonly range: WatchedRange & { readonly prefix: string };
}

interface Place<W> {
  readonly prefix: Uint8Array;
  /** The longest other indexed prefix that this prefix starts with. */
  parent: Place<W> | undefined;
  readonly watchers: Watching<W>[];
}

interface Watching<W> {
  readonly watcher: W;
  readonly isKey: boolean;
  /** The range's bounds. Empty means unbounded. */
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

export class WatchedRanges<W extends RangeWatcher> {
  readonly #places: Place<W>[] = [];

  add(watcher: W): void {
    const { end = '', isKey = false, prefix, start = '' } = watcher.range;
    const place = this.#placeOf(bytesOf(prefix));
    place.watchers.push({ watcher, isKey, start: bytesOf(start), end: bytesOf(end) });
  }

  remove(watcher: W): void {
    const prefix = bytesOf(watcher.range.prefix);
    const at = this.#lastNotBehind(spanOf(prefix));
    const place = this.#places[at];
    const index = place?.watchers.findIndex((one) => one.watcher === watcher) ?? -1;
    if (place === undefined || index < 0)
      throw new Error('the watcher to remove is not in the index');
    place.watchers.splice(index, 1);
    if (place.watchers.length > 0) return;
    this.#places.splice(at, 1);
    this.#adopt(at, prefix, place, place.parent);
  }

  /** Appends the key's watchers to `found`. */
  find(key: KeySpan, found: W[]): void {
    let place = this.#places[this.#lastNotBehind(key)];
    while (place !== undefined && !beginsWith(key, place.prefix)) place = place.parent;
    for (; place !== undefined; place = place.parent) {
      for (const { end, isKey, start, watcher } of place.watchers) {
        if (isKey && key.keyEnd - key.keyStart !== place.prefix.length) continue;
        if (compare(key, start) < 0 || (end.length > 0 && compare(key, end) >= 0)) continue;
        found.push(watcher);
      }
    }
  }

  #placeOf(prefix: Uint8Array): Place<W> {
    const before = this.#lastNotBehind(spanOf(prefix));
    const known = this.#places[before];
    if (known !== undefined && compare(spanOf(prefix), known.prefix) === 0) return known;
    let parent = known;
    while (parent !== undefined && !beginsWith(spanOf(prefix), parent.prefix)) {
      parent = parent.parent;
    }
    const place: Place<W> = { prefix, parent, watchers: [] };
    this.#places.splice(before + 1, 0, place);
    this.#adopt(before + 2, prefix, parent, place);
    return place;
  }

  /**
   * Changes the parent from `from` to `to` for the indexed prefixes, from index `at` on, that start
   * with `prefix`.
   */
  #adopt(
    at: number,
    prefix: Uint8Array,
    from: Place<W> | undefined,
    to: Place<W> | undefined,
  ): void {
    for (let index = at; index < this.#places.length; index++) {
      const place = this.#places[index]!;
      if (!beginsWith(spanOf(place.prefix), prefix)) return;
      if (place.parent === from) place.parent = to;
    }
  }

  /** The index of the last prefix that sorts at or before the key, or -1. */
  #lastNotBehind(key: KeySpan): number {
    let [low, high] = [0, this.#places.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compare(key, this.#places[middle]!.prefix) >= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}

function beginsWith({ bytes, keyEnd, keyStart }: KeySpan, prefix: Uint8Array): boolean {
  if (prefix.length > keyEnd - keyStart) return false;
  for (let at = 0; at < prefix.length; at++) if (bytes[keyStart + at] !== prefix[at]) return false;
  return true;
}

/** Negative if the key sorts before `other`. */
function compare({ bytes, keyEnd, keyStart }: KeySpan, other: Uint8Array): number {
  const length = keyEnd - keyStart;
  const common = Math.min(length, other.length);
  for (let at = 0; at < common; at++) {
    const difference = bytes[keyStart + at]! - other[at]!;
    if (difference !== 0) return difference;
  }
  return length - other.length;
}

function spanOf(bytes: Uint8Array): KeySpan {
  return { bytes, keyStart: 0, keyEnd: bytes.length };
}

function bytesOf(text: string): Uint8Array {
  const bytes = new Uint8Array(utf8Bytes(text));
  writeUtf8(text, bytes, 0);
  return bytes;
}
