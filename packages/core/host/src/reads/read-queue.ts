/**
 * The queue of one replica's linearizable reads. A read waits, in this order:
 *
 * 1. for a ReadIndex request that started after it arrived,
 * 2. for the state machine to apply the read index,
 * 3. for conditions of its own, such as the ordered key index that a scan needs,
 * 4. for the log to record the expiry of any of its keys whose TTL has passed, and the decision
 *    on a prepared transaction that changes one.
 *
 * Every wait ends at the read's deadline, or earlier under overload. See
 * docs/internals/consensus.md#linearizable-reads.
 */

import { Code, type Origin } from '@cashe/codec';
import type { LogIndex, ReadResult } from '@cashe/raft';
import type { RecencyHints } from '@cashe/store';
import type { AccessGuard } from '../access/access-guard.js';
import { Quotas } from '../access/quotas.js';
import type { CacheReads } from '../caching/cache-reads.js';
import type { ClientLeases } from '../caching/client-leases.js';
import { Deadlines } from '../context/deadlines.js';
import { LoadShedder, lateFromMs, OVERLOADED } from '../context/load-shedder.js';
import type { StoreView } from '../context/replica-context.js';
import type { WallOffset } from '../context/wall-offset.js';
import type { HostConfig } from '../host-config.js';
import type { Clock } from '../ports.js';
import type { LongRead } from './long-read.js';
import type { QueryExecutor } from './queries.js';
import type { Attempt } from './read-attempt.js';

type Store = StoreView<'isDue' | 'order' | 'prefetch' | 'read'>;

/** What the reads of one loop iteration may still do. */
interface ReadBudget {
  /** In single-key reads. A read subtracts what it used. */
  opsLeft: number;
  /** A part of the ordered key index has been built, and more remains. */
  isIndexing: boolean;
}

/** The replica state against which a read is served. */
export interface ReadView {
  readonly store: Store;
  readonly access: AccessGuard;
  readonly executor: QueryExecutor;
  /** The cluster time in ms against which expiry is checked. */
  readonly clusterTimeMs: number;
  readonly wallOffset: WallOffset;
  /** Collects the keys that reads find, as LRU recency hints. */
  readonly hints: RecencyHints | undefined;
  readonly caching: CacheReads;
  readonly leases: Pick<ClientLeases, 'leasedIndex'>;
  readonly config: HostConfig;
  readonly nowMs: number;
  readonly leads: boolean;
  readonly budget: ReadBudget;
  /** Counts a hit or miss of a get or getMany. */
  looked(found: boolean): void;
  /** Queues a read of the client for a long run. */
  longRead(origin: Origin): LongRead;
}

export interface PendingRead {
  readonly origin: Origin;
  readonly deadlineMs: number;
  /** The time that the read had left on arrival. Without it, the read is never shed. */
  readonly timeoutMs?: number;
  readonly opCount: number;
  readonly hasScans?: boolean;
  /** Called after the read's barrier has passed, until it returns `served`. */
  serve(view: ReadView): Attempt;
  fail(code: Code, message: string): void;
}

interface ConfirmedRead {
  readonly read: PendingRead;
  readonly index: LogIndex;
  /**
   * The cluster time by which the read judges expiry, or 0 for the current one. A follower gets it
   * from the leader. It is also fixed once the read has met an expiry that was not in the log, or
   * the read could wait forever, since among many keys one has always just expired.
   */
  timeMs: number;
  /** Whether the log must reach `timeMs` first. */
  awaitsLog: boolean;
  /** The shard was held at the last attempt, so the decision alone may be enough. */
  wasHeld?: boolean;
}

/** What the queue needs from its replica. */
interface ReadSource {
  readonly store: Store;
  /** Returns the view at `clusterTimeMs`, or at the current time if that is 0. */
  view(clusterTimeMs: number, nowMs: number): ReadView;
}

export const NOT_LEADER = 'this node does not lead the shard';
const TOO_LATE = 'deadline passed before the read was served';

export class ReadQueue {
  /** The ops that wait for a ReadIndex request to start, and those whose request is in flight. */
  queuedOps = 0;
  unconfirmedOps = 0;
  /** Reads that are served on arrival use this budget too. */
  readonly budget: ReadBudget;
  /** A late read leaves no outcome in doubt, so it needs no margin without overload. */
  readonly shedder: LoadShedder = new LoadShedder(0);
  /** The ops served since the last tick. */
  #servedOps = 0;
  readonly #config: HostConfig;
  readonly #source: ReadSource;
  #queued: PendingRead[] = [];
  /** Reads awaiting confirmation, keyed by the context of their ReadIndex request. */
  readonly #rounds: Map<number, PendingRead[]> = new Map();
  #confirmed: ConfirmedRead[] = [];
  /** Per-client quotas on waiting reads. Read barriers count too. */
  readonly #quotas: Quotas;
  readonly #deadlines = new Deadlines();

  constructor(config: HostConfig, source: ReadSource) {
    this.#config = config;
    this.#source = source;
    this.budget = { opsLeft: config.readOpsPerStepMax, isIndexing: false };
    this.#quotas = new Quotas('readBatches', () => config.readBatchesMax);
  }

  /** The error message for a read that `push` rejected. */
  get quotaMessage(): string {
    return this.#quotas.rejection;
  }

  get hasQueued(): boolean {
    return this.#queued.length > 0;
  }

  get hasUnconfirmed(): boolean {
    return this.#rounds.size > 0;
  }

  get hasConfirmed(): boolean {
    return this.#confirmed.length > 0;
  }

  /** Queues a read for the next ReadIndex request. Returns false if its client is over quota. */
  push(read: PendingRead): boolean {
    if (!this.#admit(read)) return false;
    this.#queued.push(read);
    this.queuedOps += read.opCount;
    return true;
  }

  /**
   * Serves a read whose barrier needs no messages, at once if possible. Returns false if it must
   * wait and its client is over quota.
   */
  pushConfirmed(read: PendingRead, index: LogIndex, nowMs: number): boolean {
    const confirmed = { read, index, timeMs: 0, awaitsLog: false };
    if (this.#attempt(confirmed, nowMs)) return true;
    if (!this.#admit(read)) return false;
    this.#confirmed.push(confirmed);
    return true;
  }

  #admit(read: PendingRead): boolean {
    if (!this.#quotas.take(read.origin, 1)) return false;
    this.#deadlines.note(lateFromMs(read.deadlineMs, read.timeoutMs ?? 0));
    return true;
  }

  /** Fails the reads that are too late, at whatever stage they are waiting. */
  expire(nowMs: number): void {
    this.shedder.nowMs = nowMs;
    if (this.#servedOps > 0) this.shedder.served(this.#servedOps);
    this.#servedOps = 0;
    if (!this.#deadlines.areDue(nowMs)) return;
    const late: PendingRead[] = [];
    const isAwaited = (read: PendingRead): boolean => {
      const { deadlineMs, opCount, timeoutMs = 0 } = read;
      if (!this.shedder.isLate(deadlineMs, timeoutMs)) {
        this.#deadlines.note(lateFromMs(deadlineMs, timeoutMs));
        return true;
      }
      this.shedder.missed(opCount, timeoutMs);
      late.push(read);
      return false;
    };
    this.#queued = this.#queued.filter(isAwaited);
    for (const [context, reads] of this.#rounds) {
      const awaited = reads.filter(isAwaited);
      if (awaited.length > 0) this.#rounds.set(context, awaited);
      else this.#rounds.delete(context);
    }
    this.#confirmed = this.#confirmed.filter(({ read }) => isAwaited(read));
    this.queuedOps = opsIn(this.#queued);
    this.unconfirmedOps = opsIn([...this.#rounds.values()].flat());
    this.#reject(late, Code.DEADLINE_EXCEEDED, this.shedder.isOverloaded ? OVERLOADED : TOO_LATE);
  }

  /** Assigns all queued reads to the ReadIndex request `context`, which had this result. */
  started(context: number, result: ReadResult): void {
    if (result === 'full') return;
    const reads = this.#queued;
    this.#queued = [];
    if (result === 'accepted') this.unconfirmedOps += this.queuedOps;
    this.queuedOps = 0;
    if (result === 'accepted') this.#rounds.set(context, reads);
    else this.#reject(reads, Code.NOT_LEADER, NOT_LEADER);
  }

  /** Marks the reads of ReadIndex request `context` as confirmed, and returns their count. */
  confirmed(context: number, index: LogIndex, timeMs = 0): number {
    const reads = this.#endRound(context);
    for (const read of reads) this.#confirmed.push({ read, index, timeMs, awaitsLog: false });
    return reads.length;
  }

  /** Like `confirmed`, and includes all earlier requests, whose responses may have been lost. */
  confirmedThrough(last: number, index: LogIndex, timeMs: number): number {
    let count = 0;
    for (const context of this.#rounds.keys()) {
      if (context > last) break;
      count += this.confirmed(context, index, timeMs);
    }
    return count;
  }

  aborted(context: number): void {
    this.#reject(this.#endRound(context), Code.NOT_LEADER, NOT_LEADER);
  }

  #endRound(context: number): readonly PendingRead[] {
    const reads = this.#rounds.get(context) ?? [];
    this.#rounds.delete(context);
    this.unconfirmedOps -= opsIn(reads);
    return reads;
  }

  /** Fails all reads with an error that lets their senders retry on another node. */
  abandon(): void {
    const confirmed = this.#confirmed.map(({ read }) => read);
    const reads = [...[...this.#rounds.values()].flat(), ...this.#queued, ...confirmed];
    this.#rounds.clear();
    this.#queued = [];
    this.#confirmed = [];
    this.queuedOps = 0;
    this.unconfirmedOps = 0;
    this.#reject(reads, Code.NOT_LEADER, NOT_LEADER);
  }

  /**
   * Renews the work budget and serves the reads that are ready. Returns the cluster time that the
   * log must reach before all others can be served, or 0 if none waits for that.
   */
  serve(clock: Clock): number {
    this.budget.opsLeft = this.#config.readOpsPerStepMax;
    this.budget.isIndexing = false;
    if (this.#confirmed.length === 0) return 0;
    const reads = this.#confirmed;
    this.#confirmed = [];
    const nowMs = clock.nowMs();
    let neededMs = 0;
    let hasScanned = false;
    for (const confirmed of reads) {
      if (this.#attempt(confirmed, nowMs)) {
        this.#quotas.give(confirmed.read.origin, 1);
        hasScanned ||= confirmed.read.hasScans === true;
      } else {
        this.#confirmed.push(confirmed);
        if (confirmed.awaitsLog) neededMs = Math.max(neededMs, confirmed.timeMs);
      }
    }
    // Scans take turns with other reads, which would otherwise wait for a whole burst of them.
    if (hasScanned) this.#confirmed.sort(scansLast);
    return this.#isLogged(neededMs) ? 0 : neededMs;
  }

  #attempt(confirmed: ConfirmedRead, nowMs: number): boolean {
    const { read, index, timeMs } = confirmed;
    if (this.budget.opsLeft <= 0 || index > this.#source.store.appliedIndex) return false;
    const isHeld = this.#source.store.spans.prepared !== undefined;
    if (confirmed.awaitsLog && !this.#isLogged(timeMs) && (isHeld || !confirmed.wasHeld))
      return false;
    const view = this.#source.view(timeMs, nowMs);
    const attempt = read.serve(view);
    if (attempt === 'unloggedExpiry') {
      confirmed.timeMs = view.clusterTimeMs;
      confirmed.awaitsLog = true;
      confirmed.wasHeld = isHeld;
    }
    if (attempt === 'served') this.#servedOps += read.opCount;
    return attempt === 'served';
  }

  #isLogged(clusterTimeMs: number): boolean {
    return clusterTimeMs === 0 || clusterTimeMs <= this.#source.store.stats().clusterTimeMs;
  }

  #reject(reads: readonly PendingRead[], code: Code, message: string): void {
    for (const read of reads) {
      this.#quotas.give(read.origin, 1);
      read.fail(code, message);
    }
  }
}

function opsIn(reads: readonly PendingRead[]): number {
  let count = 0;
  for (const { opCount } of reads) count += opCount;
  return count;
}

function scansLast(one: ConfirmedRead, other: ConfirmedRead): number {
  return Number(one.read.hasScans === true) - Number(other.read.hasScans === true);
}
