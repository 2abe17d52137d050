/**
 * Estimates how long ago a shard's coldest keys were used. A record has only a sequence number in
 * the LRU order, so the store notes at which cluster times it reached some of those numbers. None
 * of this is replicated state. See docs/internals/sharding.md#memory.
 */
import type { Engine } from '../engine/engine.js';
import { Counter } from '../engine/records.js';
import { sampleRecords } from './key-sample.js';
import type { Usage } from './types.js';

interface Mark {
  readonly atMs: number;
  /** Higher sequence numbers were assigned at `atMs` or later. */
  readonly moves: number;
}

const MARK_INTERVAL_MS = 20;
const MARKS_MAX = 2048;
/** Thinning keeps ages exact to this fraction, with fewer than `MARKS_MAX` marks for years. */
const AGE_ERROR = 1 / 64;
const SAMPLES_MAX = 1024;
/** The fraction of the evictable keys that count as cold. */
const COLD_PART = 1 / 8;

export class KeyAges {
  #marks: Mark[] = [];

  /** Called before the ops of each log entry. */
  note({ list, nowMs }: Engine): void {
    const last = this.#marks[this.#marks.length - 1];
    if (last !== undefined && nowMs - last.atMs < MARK_INTERVAL_MS) return;
    if (this.#marks.push({ atMs: nowMs, moves: list.moves }) < MARKS_MAX) return;
    let keptMs = Number.NEGATIVE_INFINITY;
    this.#marks = this.#marks.filter(({ atMs }) => {
      if (atMs - keptMs < (nowMs - atMs) * AGE_ERROR) return false;
      keptMs = atMs;
      return true;
    });
  }

  /** The memory of the keys that eviction takes next, and the age of the youngest of them. */
  coldest(engine: Engine, nowMs: number): Usage & { readonly ageMs: number } {
    const sample: { stamp: number; bytes: number; entries: number }[] = [];
    const { capacity, locks, records } = engine;
    if (capacity.pinnedEntries < capacity.entries) {
      sampleRecords(engine, SAMPLES_MAX, (record, entries) => {
        if (locks.has(record) || (capacity.evictsOnlyTtls && !engine.hasTtl(record))) return;
        const stamp = records.counter(record, Counter.stamp);
        sample.push({ stamp, bytes: entries * engine.bytesOf(record), entries });
      });
    }
    sample.sort((a, b) => a.stamp - b.stamp);
    const cold = sample.slice(0, Math.ceil(sample.length * COLD_PART));
    const bytes = cold.reduce((sum, one) => sum + one.bytes, 0);
    return {
      // Cap the estimate, because one large collection in the sample would inflate it.
      bytes: Math.min(bytes, 2 * COLD_PART * (capacity.bytes - capacity.pinnedBytes)),
      entries: cold.reduce((sum, one) => sum + one.entries, 0),
      ageMs: cold.length === 0 ? 0 : this.#ageMs(cold.at(-1)!.stamp, engine, nowMs),
    };
  }

  #ageMs(stamp: number, { list }: Engine, nowMs: number): number {
    const mark = this.#marks.findLast(({ moves }) => moves < stamp);
    if (mark !== undefined) return nowMs - mark.atMs;
    // The key came with a snapshot. Assume that keys were used at the same rate before that.
    const { atMs, moves } = this.#marks[0] ?? { atMs: 0, moves: list.moves };
    return Math.min(nowMs, ((nowMs - atMs) * (list.moves - stamp + 1)) / (list.moves - moves + 1));
  }
}
