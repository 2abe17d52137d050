/**
 * Estimates when keys were last used. A record has only a sequence number in the LRU order, so the
 * store notes the times that some of those numbers stand for. None of this is replicated state. See
 * docs/internals/sharding.md#lru-order.
 *
 * A replica that has started from a snapshot therefore knows only the snapshot's order.
 */
import type { EntryPayload } from '@cashe/codec';
import type { Engine } from '../engine/engine.js';
import { Counter } from '../engine/records.js';
import { sampleRecords } from './key-sample.js';
import type { Usage } from './types.js';

interface Mark {
  readonly atMs: number;
  /** Higher sequence numbers up to the next mark's were last used at about `atMs`. */
  readonly moves: number;
}

const MARK_INTERVAL_MS = 20;
/** The marks are thinned whenever their number has doubled, but not below this number. */
const MARKS_MIN = 2048;
/** Each imported chunk adds marks that differ much from their neighbours. */
const MARKS_MAX = 131_072;
/** Thinning keeps ages exact to this fraction, unless that would leave too many marks. */
const AGE_ERROR = 1 / 64;
/**
 * Reads have no time in the log, so they are spread over at most this time before their entry. The
 * leader logs them before every change of a budget or the settings, so even a shard without writes
 * has them before a plan evicts or a migration begins. Reads during a migration are lost if their
 * keys leave before the next such entry.
 */
const READS_MS_MAX = 5_000;
const SAMPLES_MAX = 1024;
/** The fraction of the evictable keys that count as cold. */
const COLD_PART = 1 / 8;

export class KeyAges {
  /** The keys that were imported since the LRU order was last restored. */
  misplaced = 0;
  #marks: Mark[] = [];
  #thinAt: number = MARKS_MIN;
  /** The time of the last entry that took the leader's reads with it. */
  #readsAtMs = 0;

  /** Notes the age of the keys that move to the end of the LRU order from now on. */
  note({ list, nowMs }: Engine, ageMs: number = 0): void {
    const atMs = nowMs - ageMs;
    const last = this.#marks[this.#marks.length - 1];
    const errorMs = Math.max(MARK_INTERVAL_MS, ageMs * AGE_ERROR);
    if (last !== undefined && Math.abs(atMs - last.atMs) < errorMs) return;
    // The first mark also dates the keys of a snapshot.
    if (last?.moves === list.moves && this.#marks.length > 1) this.#marks.pop();
    if (this.#marks.push({ atMs, moves: list.moves }) < this.#thinAt) return;
    let error = AGE_ERROR;
    do {
      this.#thin(nowMs, error);
      error *= 2;
    } while (this.#marks.length > MARKS_MAX / 2);
    this.#thinAt = Math.max(MARKS_MIN, 2 * this.#marks.length);
  }

  /**
   * Marks the keys that the leader has read as recently used, in order, so that replicas share its
   * LRU order. They get different ages, or a migration would forget that order.
   */
  useReads(engine: Engine, { batches, header }: EntryPayload): void {
    const keys = header.recencyHints;
    const elapsedMs = Math.min(engine.nowMs - this.#readsAtMs, READS_MS_MAX);
    if (keys.length + batches.length > 0) this.#readsAtMs = engine.nowMs;
    for (let at = 0, prefetched = 0; at < keys.length; at++) {
      if (at === prefetched) prefetched = engine.prefetch.next(keys, at, true);
      if (elapsedMs > MARK_INTERVAL_MS) this.note(engine, elapsedMs * (1 - (at + 1) / keys.length));
      engine.use(keys[at]!);
    }
  }

  #thin(nowMs: number, error: number): void {
    let keptMs = Number.NEGATIVE_INFINITY;
    this.#marks = this.#marks.filter(({ atMs }) => {
      if (Math.abs(atMs - keptMs) <= (nowMs - atMs + 1) * error) return false;
      keptMs = atMs;
      return true;
    });
  }

  /** The keys of a snapshot are spread over the time before it, which keeps their order. */
  usedAtMs({ list, nowMs, records }: Engine, record: number): number {
    const stamp = records.counter(record, Counter.stamp);
    const mark = this.#markOf(stamp);
    if (mark !== undefined) return mark.atMs;
    const { atMs, moves } = this.#marks[0] ?? { atMs: nowMs, moves: list.moves };
    return (atMs * stamp) / moves;
  }

  #markOf(stamp: number): Mark | undefined {
    let [low, high] = [0, this.#marks.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#marks[middle]!.moves < stamp) low = middle + 1;
      else high = middle;
    }
    return low === 0 ? undefined : this.#marks[low - 1];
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
    const mark = this.#markOf(stamp);
    if (mark !== undefined) return nowMs - mark.atMs;
    // The key came with a snapshot. Assume that keys were used at the same rate before that.
    const { atMs, moves } = this.#marks[0] ?? { atMs: 0, moves: list.moves };
    return Math.min(nowMs, ((nowMs - atMs) * (list.moves - stamp + 1)) / (list.moves - moves + 1));
  }
}
