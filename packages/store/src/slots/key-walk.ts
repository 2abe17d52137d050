/**
 * A way through the keys of some slots, from the one that was not used for the longest time, which
 * meets each as it is in the end (R41): what is written or used meanwhile is met again, since it
 * is the hottest then, and what goes is noted. It belongs to this replica; no entry knows of it.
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

  /** The engine has one at a time. */
  constructor(engine: Engine, options: KeyWalkOptions) {
    this.#engine = engine;
    this.#options = options;
    if (engine.walk !== undefined) throw new StateMachineError('keys are walked already');
    engine.walk = this;
    engine.list.startCopy();
  }

  get isAtEnd(): boolean {
    return this.#gone.length === 0 && !this.#awaitsTags && this.#engine.list.isCopied;
  }

  /** Keys that were let go by a tag are told of when they give their memory back. */
  get #awaitsTags(): boolean {
    return this.#engine.tags.areInvalid && !this.#options.keysOnly;
  }

  stop(): void {
    const engine = this.#engine;
    if (engine.walk !== this) return;
    engine.walk = undefined;
    engine.list.endCopy();
  }

  /** A key is deleted, or expired, or was evicted. */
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
   * One bounded step. What went since the last one ends the portion, and the next begins with it:
   * so a key that came again is behind its end. `nowMs`: cluster time.
   */
  next(nowMs: number, visitsMax: number = VISITS_PER_STEP_MAX): Uint8Array | 'more' | 'end' {
    if (this.#gone.length > 0 && this.#writer !== undefined)
      return this.#finish(this.#writer, nowMs);
    const writer = this.#writer ?? new MovedKeysWriter(MIGRATION_CHUNK_BYTES);
    this.#writer = writer;
    // All of them go before a key is looked at: it may be one that came again.
    let told = 0;
    while (told < this.#gone.length && writer.length < MIGRATION_CHUNK_BYTES) {
      writer.gone(this.#gone[told++]!);
    }
    this.#gone = this.#gone.slice(told);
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
    const { leases, locks, pages, records, tags } = this.#engine;
    const item = pages.peek(record);
    if (!this.#options.isWanted(slotOfKeyAt(item.bytes, item.keyStart, item.keyEnd))) return;
    if (this.#options.keysOnly) {
      writer.gone(item);
      return;
    }
    if (tags.isInvalid(record)) return;
    const { bytes, keyEnd, keyStart, valueEnd, valueStart } = item;
    const lease = records.leaseOf(record);
    writer.key({
      bytes,
      keyEnd,
      keyStart,
      valueEnd,
      valueStart,
      revision: records.counter(record, Counter.revision),
      version: records.counter(record, Counter.version),
      ttlMs: lease === NONE ? 0 : leases.ttlMs(lease),
      expireAtMs: lease === NONE ? 0 : this.#engine.expiryOf(record),
      tags: tags.namesOf(record),
      lock: locks.has(record),
    });
  }
}
