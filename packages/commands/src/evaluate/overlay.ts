/**
 * The overlay: the writes of the commands that are evaluated for one log entry, buffered on top of
 * the store. Reads fall through to the store. Each write also records its effect for the log, and
 * can be undone back to a savepoint.
 */
import {
  type Bytes,
  databaseOfStored,
  type KeyPage,
  type KeyView,
  type OrderedMap,
  type StoredValue,
} from '@cashe/codec';
import type { Publication } from './environment.js';

export interface Savepoint {
  readonly undoCount: number;
  readonly effectCount: number;
  readonly publicationCount: number;
  readonly outputBytes: number;
}

/** The buffered value of each written key. Null marks a deleted key. */
type Written = Map<Bytes, StoredValue | null>;

type Undo =
  | {
      readonly key: Bytes;
      readonly previous: StoredValue | null | undefined;
      readonly tagBytes: number;
    }
  | { readonly key: undefined; readonly written: Written; readonly flushed: number };

export class Overlay {
  readonly view: KeyView;
  /** Encoded effects, in order. */
  readonly effects: Bytes[] = [];
  readonly publications: Publication[] = [];
  /** The size of all effects and publications. */
  outputBytes = 0;
  #written: Written = new Map();
  /**
   * A bit set of the databases that a buffered flush has emptied. Their keys in the store are
   * hidden.
   */
  #flushed = 0;
  readonly #undo: Undo[] = [];
  /** Maps that were forked after the last savepoint, and so may be changed in place. */
  readonly #forks = new Set<OrderedMap>();

  constructor(view: KeyView) {
    this.view = view;
  }

  lookup(key: Bytes, isUse: boolean): StoredValue | undefined {
    const written = this.#written.size === 0 ? undefined : this.#written.get(key);
    if (written !== undefined) return written ?? undefined;
    return this.#isFlushed(databaseOfStored(key)) ? undefined : this.view.lookup(key, isUse);
  }

  /** Whether a buffered write or flush has changed the key. */
  hasChanged(key: Bytes): boolean {
    if (this.#written.has(key)) return true;
    return this.#isFlushed(databaseOfStored(key)) && this.view.lookup(key, false) !== undefined;
  }

  /**
   * Replaces the key's value, or deletes the key if it is null. The caller records the effect.
   * `tagBytes` is the memory for any tags that the write adds.
   */
  set(key: Bytes, value: StoredValue | null, tagBytes: number = 0): void {
    this.#undo.push({ key, previous: this.#written.get(key), tagBytes });
    this.#written.set(key, value);
  }

  /** Returns the elements of the key's collection `value`, in a form that may be changed. */
  editable(key: Bytes, value: StoredValue): OrderedMap {
    const elements = value.elements!;
    if (this.#forks.has(elements)) return elements;
    const fork = elements.fork();
    this.#forks.add(fork);
    this.set(key, new CollectionValue(value.type, fork, value.expireAtMs));
    return fork;
  }

  record(effect: Bytes): void {
    this.effects.push(effect);
    this.outputBytes += effect.length;
  }

  publish(publication: Publication): void {
    this.publications.push(publication);
    if (publication.kind !== 'message') return;
    this.outputBytes += publication.channel.length + publication.message.length;
  }

  flush(database: number): void {
    this.#undo.push({ key: undefined, written: this.#written, flushed: this.#flushed });
    // The database's buffered keys stay in the map, marked as deleted, so that a WATCH of them
    // still sees a change.
    const kept: Written = new Map();
    for (const [key, value] of this.#written) {
      kept.set(key, databaseOfStored(key) === database ? null : value);
    }
    this.#written = kept;
    this.#flushed |= 1 << database;
  }

  /** The number of keys with buffered writes, which `flush`, `size` and `scan` iterate over. */
  get writtenCount(): number {
    return this.#written.size;
  }

  size(database: number): number {
    const isFlushed = this.#isFlushed(database);
    let size = isFlushed ? 0 : this.view.size(database);
    for (const [key, value] of this.#written) {
      if (databaseOfStored(key) !== database) continue;
      if (value !== null) size++;
      if (!isFlushed && this.view.lookup(key, false) !== undefined) size--;
    }
    return size;
  }

  /** Keys that exist only in the overlay are returned with the last page. */
  scan(database: number, cursor: number, count: number): KeyPage {
    const isFlushed = this.#isFlushed(database);
    const page = isFlushed ? { keys: [], cursor: 0 } : this.view.scan(database, cursor, count);
    if (this.#written.size === 0) return page;
    const keys = page.keys.filter((key) => this.#written.get(key) !== null);
    if (page.cursor !== 0) return { keys, cursor: page.cursor };
    for (const [key, value] of this.#written) {
      if (value === null || databaseOfStored(key) !== database) continue;
      if (isFlushed || this.view.lookup(key, false) === undefined) keys.push(key);
    }
    return { keys, cursor: 0 };
  }

  savepoint(): Savepoint {
    if (this.#forks.size > 0) this.#forks.clear();
    return {
      undoCount: this.#undo.length,
      effectCount: this.effects.length,
      publicationCount: this.publications.length,
      outputBytes: this.outputBytes,
    };
  }

  rollBack(savepoint: Savepoint): void {
    while (this.#undo.length > savepoint.undoCount) {
      const undo = this.#undo.pop()!;
      if (undo.key === undefined) {
        this.#written = undo.written;
        this.#flushed = undo.flushed;
      } else if (undo.previous === undefined) this.#written.delete(undo.key);
      else this.#written.set(undo.key, undo.previous);
    }
    this.#forks.clear();
    this.effects.length = savepoint.effectCount;
    this.publications.length = savepoint.publicationCount;
    this.outputBytes = savepoint.outputBytes;
  }

  /**
   * Visits each key that was written since the savepoint, with its value then and now. Returns the
   * memory for the tags that those writes add.
   */
  forEachChange(
    savepoint: Savepoint,
    visit: (key: Bytes, before: StoredValue | undefined, after: StoredValue | undefined) => void,
  ): number {
    const seen = new Set<Bytes>();
    let tagBytes = 0;
    for (let at = savepoint.undoCount; at < this.#undo.length; at++) {
      const undo = this.#undo[at]!;
      if (undo.key === undefined) continue;
      tagBytes += undo.tagBytes;
      if (seen.has(undo.key)) continue;
      const { key, previous } = undo;
      seen.add(key);
      const before = previous === undefined ? this.view.lookup(key, false) : previous;
      visit(key, before ?? undefined, this.#written.get(key) ?? undefined);
    }
    return tagBytes;
  }

  #isFlushed(database: number): boolean {
    return (this.#flushed & (1 << database)) !== 0;
  }
}

export function stringValue(value: Bytes, expireAtMs: number): StoredValue {
  return { type: 'string', value, elements: undefined, dataBytes: value.length, expireAtMs };
}

export class CollectionValue implements StoredValue {
  readonly type: StoredValue['type'];
  readonly value: Bytes = '';
  readonly elements: OrderedMap;
  readonly expireAtMs: number;

  constructor(type: StoredValue['type'], elements: OrderedMap, expireAtMs: number) {
    this.type = type;
    this.elements = elements;
    this.expireAtMs = expireAtMs;
  }

  get dataBytes(): number {
    return this.elements.bytes;
  }
}

/** Returns an independent copy of the value with another expiry. */
export function withExpiry(stored: StoredValue, expireAtMs: number): StoredValue {
  if (stored.type === 'string') return stringValue(stored.value, expireAtMs);
  return new CollectionValue(stored.type, stored.elements!.fork(), expireAtMs);
}
