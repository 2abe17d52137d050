/**
 * Restores the LRU order of a shard whose keys arrived range by range. It divides the keys into
 * classes of age and lists one class after the other, oldest first, in chunks that move their keys
 * to the end of the order. See docs/internals/sharding.md#lru-order.
 */
import { type KeySpan, MovedKeysWriter } from '@cashe/codec';
import type { Engine } from '../engine/engine.js';
import { Counter, NONE } from '../engine/records.js';
import { StateMachineError } from '../error.js';
import { KEYS_PER_CHUNK_MAX, MIGRATION_CHUNK_BYTES, VISITS_PER_STEP_MAX } from '../limits.js';
import type { KeyAges } from './key-ages.js';
import { sampleRecords } from './key-sample.js';
import type { KeyReorder, KeyWatcher } from './types.js';

/** Each class takes one pass over all keys. */
const CLASSES = 16;
const SAMPLES_MAX = 1024;

export class ReorderWalk implements KeyReorder, KeyWatcher {
  isBroken = false;
  readonly #engine: Engine;
  readonly #ages: KeyAges;
  /** The present pass lists the keys that were used after the first time, up to the second. */
  readonly #boundsMs: number[];
  /** A pass ends here, so that clients cannot prolong it. */
  #stampMax = 0;
  #writer: MovedKeysWriter = new MovedKeysWriter(0);
  #keys: KeySpan[] = [];
  #bytes = 0;
  #hasEnded = false;

  constructor(engine: Engine, ages: KeyAges) {
    if (engine.walk !== undefined) throw new StateMachineError('a key walk is already in progress');
    this.#engine = engine;
    this.#ages = ages;
    const times: number[] = [];
    sampleRecords(engine, SAMPLES_MAX, (record) => times.push(ages.usedAtMs(engine, record)));
    const step = Math.ceil(times.length / CLASSES);
    const bounds = times.sort((a, b) => a - b).filter((_, at) => at % step === 0);
    // The last class has the keys that clients use meanwhile.
    this.#boundsMs = [...new Set([...bounds, engine.nowMs, Number.POSITIVE_INFINITY])];
    engine.walk = this;
    this.#startPass();
  }

  next(nowMs: number): Uint8Array | 'more' | 'end' {
    if (this.#hasEnded) return 'end';
    const { list, records } = this.#engine;
    for (let visits = 0; visits < VISITS_PER_STEP_MAX; visits++) {
      const isFull = this.#keys.length >= KEYS_PER_CHUNK_MAX || this.#bytes > MIGRATION_CHUNK_BYTES;
      if (isFull || this.#boundsMs.length === 1) return this.#finishChunk(nowMs);
      const record = list.nextCopied();
      if (record === NONE || records.counter(record, Counter.stamp) > this.#stampMax) {
        this.#boundsMs.shift();
        this.#startPass();
      } else if (!records.isIdempotency(record)) this.#visit(record);
    }
    return 'more';
  }

  removed(): void {
    // A chunk may list keys that no longer exist.
  }

  stop(): void {
    if (this.#engine.walk !== this) return;
    this.#engine.walk = undefined;
    this.#engine.list.endCopy();
  }

  #startPass(): void {
    this.#stampMax = this.#engine.list.moves;
    this.#engine.list.startCopy();
  }

  #visit(record: number): void {
    const usedAtMs = this.#ages.usedAtMs(this.#engine, record);
    if (usedAtMs <= this.#boundsMs[0]! || usedAtMs > this.#boundsMs[1]!) return;
    const { bytes, keyEnd, keyStart } = this.#engine.pages.peek(record);
    const copy = new Uint8Array(bytes.subarray(keyStart, keyEnd));
    this.#keys.push({ bytes: copy, keyStart: 0, keyEnd: copy.length });
    this.#bytes += copy.length;
    this.#writer.usedAtMs.push(usedAtMs);
  }

  /** The last chunk is empty, which shows every replica that the order is restored. */
  #finishChunk(nowMs: number): Uint8Array {
    const chunk = this.#writer.finish(nowMs, this.#keys);
    this.#hasEnded = this.#keys.length === 0;
    this.#writer = new MovedKeysWriter(0);
    this.#keys = [];
    this.#bytes = 0;
    return chunk;
  }
}
