/**
 * Restores the LRU order of a shard whose keys arrived range by range. It divides the keys into
 * classes of age and lists one class after the other, oldest first, in chunks that move their keys
 * to the end of the order.
 *
 * The keys that have yet to move drift to the front, where eviction takes them. So the coldest keys
 * never move, and a first pass puts the younger half behind all of them. See
 * docs/internals/sharding.md#lru-order.
 *
 * Writes can thus evict an eighth of the keys before they reach one of the younger half. A plan may
 * evict much more, so it waits for the walk.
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
/** The oldest classes, which stay at the front. */
const COLD_CLASSES = 2;
const SAMPLES_MAX = 1024;

export class ReorderWalk implements KeyReorder, KeyWatcher {
  isBroken = false;
  readonly #engine: Engine;
  readonly #ages: KeyAges;
  /** The remaining passes. Each lists the keys that were last used in its period. */
  readonly #passes: { readonly afterMs: number; readonly untilMs: number }[];
  /** A pass misses keys that move meanwhile, so sorting waits until the first one is applied. */
  #stage: 'protecting' | 'waiting' | 'sorting' | 'ended' = 'protecting';
  /** A pass ends here, so that clients cannot prolong it. */
  #stampMax = 0;
  #writer: MovedKeysWriter = new MovedKeysWriter(0);
  #keys: KeySpan[] = [];
  #bytes = 0;

  constructor(engine: Engine, ages: KeyAges) {
    if (engine.walk !== undefined) throw new StateMachineError('a key walk is already in progress');
    this.#engine = engine;
    this.#ages = ages;
    const times: number[] = [];
    const { capacity, list, nowMs } = engine;
    sampleRecords(engine, SAMPLES_MAX, (record) => {
      if (list.isEvictable(record, capacity.evictsOnlyTtls))
        times.push(ages.usedAtMs(engine, record));
    });
    times.sort((a, b) => a - b);
    const starts = Array.from(
      { length: CLASSES },
      (_, at) => times[Math.floor((at * times.length) / CLASSES)] ?? nowMs,
    );
    // The last class has the keys that clients use meanwhile.
    const bounds = [...new Set([...starts.slice(COLD_CLASSES), nowMs])];
    this.#passes = [
      { afterMs: starts[CLASSES / 2]!, untilMs: Infinity },
      ...bounds.map((afterMs, at) => ({ afterMs, untilMs: bounds[at + 1] ?? Infinity })),
    ];
    engine.walk = this;
    this.#startPass();
  }

  next(nowMs: number, isApplied: boolean): Uint8Array | 'more' | 'wait' | 'end' {
    if (this.#stage === 'ended') return isApplied ? 'end' : 'wait';
    if (this.#stage === 'waiting') {
      if (!isApplied) return 'wait';
      this.#stage = 'sorting';
      this.#startPass();
    }
    const { list, records } = this.#engine;
    for (let visits = 0; visits < VISITS_PER_STEP_MAX; visits++) {
      const isFull = this.#keys.length >= KEYS_PER_CHUNK_MAX || this.#bytes > MIGRATION_CHUNK_BYTES;
      if (isFull || this.#passes.length === 0) return this.#finishChunk(nowMs);
      const record = list.nextCopied();
      if (record === NONE || records.counter(record, Counter.stamp) > this.#stampMax) {
        this.#passes.shift();
        if (this.#stage === 'protecting') {
          this.#stage = 'waiting';
          return this.#keys.length > 0 ? this.#finishChunk(nowMs) : 'more';
        }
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
    const { afterMs, untilMs } = this.#passes[0]!;
    if (usedAtMs <= afterMs || usedAtMs > untilMs) return;
    const { bytes, keyEnd, keyStart } = this.#engine.pages.peek(record);
    const copy = new Uint8Array(bytes.subarray(keyStart, keyEnd));
    this.#keys.push({ bytes: copy, keyStart: 0, keyEnd: copy.length });
    this.#bytes += copy.length;
    this.#writer.usedAtMs.push(usedAtMs);
  }

  /** The last chunk is empty, which shows every replica that the order is restored. */
  #finishChunk(nowMs: number): Uint8Array {
    const chunk = this.#writer.finish(nowMs, this.#keys);
    if (this.#keys.length === 0) this.#stage = 'ended';
    this.#writer = new MovedKeysWriter(0);
    this.#keys = [];
    this.#bytes = 0;
    return chunk;
  }
}
