/** Records client calls and results: the history for the checkers, and counts for the report. */
import {
  History,
  type HistoryKind,
  type HistoryOutcome,
  type HistoryResult,
} from '@cashe/simulator';
import type { Availability } from './availability.js';
import { RedisHistory } from './redis-history.js';

export interface Call {
  readonly client: string;
  readonly kind: HistoryKind;
  readonly key: string;
  readonly value?: string | undefined;
  readonly ttlMs?: number | undefined;
}

export interface Counts {
  readonly reads: Record<HistoryOutcome, number>;
  readonly writes: Record<HistoryOutcome, number>;
  /** Failed calls by code. */
  readonly codes: Map<string, number>;
}

/**
 * A key may expire this much before its TTL, because the log's timestamps are rounded and are taken
 * before the write executes.
 */
const ttlRoundingMs = 5;
const anomaliesMax = 100;
const finalOpsMax = 50_000;

export class Recorder {
  readonly history: History;
  readonly redis: RedisHistory = new RedisHistory();
  readonly counts: Counts = {
    reads: { ok: 0, notCommitted: 0, unknown: 0 },
    writes: { ok: 0, notCommitted: 0, unknown: 0 },
    codes: new Map(),
  };
  /**
   * Problems that injected faults do not explain: unexpected error codes and calls that overran
   * their deadline.
   */
  readonly anomalies: string[] = [];
  readonly keys: Set<string> = new Set();
  readonly #availability: Availability;
  readonly #isWrite: Map<number, boolean> = new Map();

  readonly #opsMax: number;

  constructor(availability: Availability, opsMax: number) {
    this.#availability = availability;
    this.#opsMax = opsMax;
    this.history = new History(opsMax);
  }

  /** False once the workload must stop to leave space in the history for the final reads. */
  get hasRoom(): boolean {
    return this.history.ops.length < this.#opsMax - finalOpsMax;
  }

  /** Records a call and returns the id to pass to `settle`. */
  begin({ client, kind, key, value, ttlMs }: Call): number {
    this.keys.add(key);
    // The latest possible expiry is computed after the run (see ttl-bounds.ts).
    const ttl =
      ttlMs === undefined
        ? undefined
        : { minMs: Math.max(0, ttlMs - ttlRoundingMs), maxMs: Number.POSITIVE_INFINITY };
    const id = this.history.begin({ client, kind, key, value, ttl, ms: performance.now() });
    this.#isWrite.set(id, kind === 'set' || kind === 'delete');
    return id;
  }

  settle(id: number, outcome: HistoryOutcome, result?: HistoryResult): void {
    const ms = performance.now();
    this.history.end(id, { ms, outcome, result });
    const isWrite = this.#isWrite.get(id) === true;
    this.#isWrite.delete(id);
    this.counts[isWrite ? 'writes' : 'reads'][outcome] += 1;
    if (isWrite && outcome === 'ok') this.#availability.acknowledged(ms);
  }

  failed(code: string): void {
    this.counts.codes.set(code, (this.counts.codes.get(code) ?? 0) + 1);
  }

  anomaly(what: string): void {
    if (this.anomalies.length < anomaliesMax) this.anomalies.push(what);
  }
}
