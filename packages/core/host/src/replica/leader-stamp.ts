/**
 * Decides when a new leader may propose, and what it adds to each entry: cluster time, LRU recency
 * hints and a periodic state digest. Also decides when to propose an empty entry just to advance
 * cluster time.
 */
import type { KeySpan } from '@cashe/codec';
import type { LogIndex } from '@cashe/raft';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import type { EntryStamp } from '../writes/writes.js';
import type { LogStamp } from './log-stamp.js';
import type { ReplicaDigests } from './replica-digests.js';

/**
 * How long an expired key that nobody awaits may stay in memory, to share its entry with others.
 */
const RECLAIM_DELAY_MS = 250;

type Owner = ReplicaView<never, 'isExpiryUrgent' | 'needsClock' | 'nextExpiryMs'>;

/** Whether a client would learn that the key, or without one any key, has been reclaimed. */
type AwaitsExpiry = (key: KeySpan | undefined) => boolean;

type Context = Pick<ReplicaContext, 'clock' | 'config'>;

export class LeaderStamp {
  readonly #replica: Owner;
  readonly #context: Context;
  readonly #digests: ReplicaDigests;
  readonly #log: LogStamp;
  readonly #isAwaited: AwaitsExpiry;
  /** The index of the entry that restarts TTLs, or 0 if it has not been proposed yet. */
  #restartIndex: LogIndex = 0;
  /**
   * The index of the last entry proposed only to advance cluster time. No other is proposed until
   * it is applied.
   */
  #clockIndex: LogIndex = 0;
  #clockAtMs = 0;
  #isSettled = false;

  constructor(
    replica: Owner,
    context: Context,
    digests: ReplicaDigests,
    log: LogStamp,
    isAwaited: AwaitsExpiry,
  ) {
    this.#replica = replica;
    this.#context = context;
    this.#digests = digests;
    this.#log = log;
    this.#isAwaited = isAwaited;
  }

  get #countsDowntime(): boolean {
    return this.#replica.store.settings().ttlAfterRestart === 'continue';
  }

  /** Called on becoming leader. Cluster time continues from the highest known value. */
  lead(): void {
    const { clusterClock, store } = this.#replica;
    const { clock } = this.#context;
    const nowMs = clock.nowMs();
    const last = {
      timeMs: Math.max(this.#log.clusterTimeMs(), store.stats().clusterTimeMs),
      term: this.#log.term(),
      wallGapMs: this.#log.wallGapMs(clock.wallMs()),
      countsDowntime: this.#countsDowntime,
    };
    clusterClock.lead(last, this.#replica.term, nowMs);
    this.#isSettled = false;
    this.#restartIndex = 0;
    this.#clockIndex = 0;
    this.#clockAtMs = nowMs;
  }

  /**
   * Whether the leader has applied all entries of earlier terms. It proposes client writes only
   * after that, because an unapplied entry may change the access policy.
   */
  get isSettled(): boolean {
    return this.#isSettled;
  }

  stepDown(): void {
    this.#isSettled = false;
    this.#replica.clusterClock.stepDown();
    this.#digests.clear();
  }

  /** The header fields for the next entry, with as many LRU recency hints as fit in `roomBytes`. */
  next(roomBytes: number): EntryStamp {
    const { clusterClock, store } = this.#replica;
    return {
      clusterTimeMs: clusterClock.stamp(this.#context.clock.nowMs()),
      restartLeases: clusterClock.isProvisional && this.#restartIndex === 0,
      recencyHints: roomBytes > 0 ? store.hints.take(roomBytes) : [],
      digest: this.#digests.due(),
    };
  }

  /** Called after appending entries at `firstIndex`. Remembers the first one that restarts TTLs. */
  appended(stamps: readonly { readonly restartLeases: boolean }[], firstIndex: LogIndex): void {
    if (!this.#replica.clusterClock.isProvisional || this.#restartIndex !== 0) return;
    const place = stamps.findIndex((stamp) => stamp.restartLeases);
    if (place >= 0) this.#restartIndex = firstIndex + place;
  }

  /** Called after applying entries. Returns true if the leader has just become able to propose. */
  applied(index: LogIndex): boolean {
    const { clusterClock, raft, store } = this.#replica;
    if (clusterClock.isUnsettled && raft.status().ownTermCommitted) clusterClock.settle();
    const isLogged = this.#restartIndex !== 0 && index >= this.#restartIndex;
    // A held shard restarts its TTLs only with the decision.
    if (isLogged && !store.spans.prepared?.restartsLeases) clusterClock.confirm();
    if (this.#isSettled || !this.#replica.leads) return false;
    const { commitIndex, ownTermCommitted } = raft.status();
    this.#isSettled = ownTermCommitted && index >= commitIndex;
    return this.#isSettled;
  }

  /** Whether to propose an entry that only advances cluster time. */
  clockDue(readWaits: boolean): boolean {
    const { store, clusterClock } = this.#replica;
    if (this.#clockIndex > store.appliedIndex) return false;
    const nowMs = this.#context.clock.nowMs();
    if (readWaits || this.mustReclaim(clusterClock.stamp(nowMs))) return true;
    // TTLs count the cluster's downtime from when the last log entry was written. If that entry has
    // no cluster time (a no-op or a configuration), append one that has.
    const hasTtls = store.nextExpiryMs() !== Number.POSITIVE_INFINITY;
    if (hasTtls && this.#log.endsUnstamped && this.#countsDowntime) return true;
    const old = nowMs - this.#clockAtMs >= this.#context.config.clockEntryMs;
    const restart = clusterClock.isProvisional && this.#restartIndex === 0;
    return (old || restart) && store.needsClock();
  }

  /** Whether expired keys need an entry of their own by that time. */
  mustReclaim(clusterTimeMs: number): boolean {
    const { store } = this.#replica;
    const overdueMs = clusterTimeMs - store.nextExpiryMs();
    if (overdueMs < 0) return false;
    return overdueMs >= RECLAIM_DELAY_MS || store.isExpiryUrgent(clusterTimeMs, this.#isAwaited);
  }

  /**
   * Records the index of an entry that only advances cluster time, or 0 if it could not be
   * appended.
   */
  clockProposed(index: LogIndex): void {
    this.#clockIndex = index;
    this.#clockAtMs = this.#context.clock.nowMs();
  }
}
