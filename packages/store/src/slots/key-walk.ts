/**
 * Reads the keys of migrating slots in LRU order while writes continue. A key that is written or
 * used moves to the end of the list and is visited again, and deletions are recorded, so the walk
 * ends with every key's final state. The walk is local to this replica and is not replicated.
 */
import { type KeyPlace, MovedKeysWriter, slotOfKeyAt } from '@cashe/codec';
import type { Engine } from '../engine/engine.js';
import { Counter, NONE } from '../engine/records.js';
import { StateMachineError } from '../error.js';
import {
  GONE_KEYS_MAX,
  KEYS_PER_CHUNK_MAX,
  MIGRATION_CHUNK_BYTES,
  VISITS_PER_STEP_MAX,
} from '../limits.js';
import type { KeyWalk, KeyWalkOptions, KeyWatcher } from './types.js';

export class EngineWalk implements KeyWalk, KeyWatcher {
  isBroken = false;
  readonly #engine: Engine;
  readonly #options: KeyWalkOptions;
  #gone: KeyPlace[] = [];
  #writer: MovedKeysWriter | undefined;

  /** An engine supports only one walk at a time. */
  constructor(engine: Engine, options: KeyWalkOptions) {
    this.#engine = engine;
    this.#options = options;
    if (engine.walk !== undefined) throw new StateMachineError('a key walk is already in progress');
    engine.walk = this;
    engine.list.startCopy();
  }

  get isAtEnd(): boolean {
    return this.#gone.length === 0 && !this.#awaitsTags && this.#engine.list.isCopied;
  }

  /**
   * Whether keys deleted by a tag invalidation have yet to be reclaimed. The walk learns of their
   * deletion only then, so it cannot finish earlier.
   */
  get #awaitsTags(): boolean {
    return this.#engine.tags.areInvalid && !this.#options.keysOnly;
  }

  stop(): void {
    const engine = this.#engine;
    if (engine.walk !== this) return;
    engine.walk = undefined;
    engine.list.endCopy();
  }

  /** Called when a key is deleted, expires or is evicted. */
  removed(key: KeyPlace): void {
    const { isWanted, keysOnly } = this.#options;
    const { bytes, keyEnd, keyStart } = key;
    if (keysOnly || !isWanted(slotOfKeyAt(bytes, keyStart, keyEnd))) return;
    if (this.#gone.length >= GONE_KEYS_MAX) {
      this.isBroken = true;
      return;
    }
    const copy = new Uint8Array(bytes.subarray(keyStart, keyEnd));
    this.#gone.push({ bytes: copy, keyStart: 0, keyEnd: copy.length });
  }

  /**
   * Does a bounded amount of work. Returns a finished chunk, 'more' if it should be called again,
   * or 'end' if it has caught up. The target applies a chunk's deletions before its keys, so a new
   * deletion ends the current chunk and goes into the next one. `nowMs` is the group's replicated
   * clock.
   */
  next(nowMs: number, visitsMax: number = VISITS_PER_STEP_MAX): Uint8Array | 'more' | 'end' {
    if (this.#gone.length > 0 && this.#writer !== undefined)
      return this.#finish(this.#writer, nowMs);
    const writer = this.#writer ?? new MovedKeysWriter(MIGRATION_CHUNK_BYTES);
    this.#writer = writer;
    // Write all pending deletions before visiting keys, since a deleted key may have been
    // recreated.
    let written = 0;
    while (written < this.#gone.length && writer.length < MIGRATION_CHUNK_BYTES) {
      writer.gone(this.#gone[written++]!);
    }
    this.#gone = this.#gone.slice(written);
    if (this.#gone.length > 0) return this.#finish(writer, nowMs);
    for (let visits = 0; visits < visitsMax; visits++) {
      if (writer.length >= MIGRATION_CHUNK_BYTES || writer.count >= KEYS_PER_CHUNK_MAX) {
        return this.#finish(writer, nowMs);
      }
      const record = this.#engine.list.nextCopied();
      if (record === NONE) {
        if (writer.count > 0) return this.#finish(writer, nowMs);
        return this.#awaitsTags ? 'more' : 'end';
      }
      this.#visit(record, writer);
    }
    return 'more';
  }

  #finish(writer: MovedKeysWriter, nowMs: number): Uint8Array {
    this.#writer = undefined;
    return writer.finish(nowMs);
  }

  #visit(record: number, writer: MovedKeysWriter): void {
    const { ttlTable, locks, pages, records, tags } = this.#engine;
    const item = pages.peek(record);
    if (!this.#options.isWanted(slotOfKeyAt(item.bytes, item.keyStart, item.keyEnd))) return;
    if (this.#options.keysOnly) {
      writer.gone(item);
      return;
    }
    if (tags.isInvalid(record)) return;
    const { bytes, keyEnd, keyStart, valueEnd, valueStart } = item;
    const ttlId = records.ttlIdOf(record);
    writer.key({
      bytes,
      keyEnd,
      keyStart,
      valueEnd,
      valueStart,
      revision: records.counter(record, Counter.revision),
      version: records.counter(record, Counter.version),
      ttlMs: ttlId === NONE ? 0 : ttlTable.ttlMs(ttlId),
      expireAtMs: ttlId === NONE ? 0 : this.#engine.expiryOf(record),
      tags: tags.namesOf(record),
      lock: locks.has(record),
    });
  }
}
