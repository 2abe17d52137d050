/**
 * Slows a leader's writes just enough that a follower under repair catches up. A repair begins when
 * a follower is new to this leader, returns from silence or needs a snapshot, and ends once it has
 * caught up. A follower that merely lags does not slow the group. See
 * docs/internals/store.md#repair.
 */
import type { LogIndex, ProgressStatus, ReplicaId } from '@cashe/raft';
import type { HostConfig } from '../host-config.js';
import { retainableBytes } from '../snapshot/log-retention.js';
import type { Wal } from '../storage-ports.js';

/** The followers' speed is measured, and the write rate set, once in this time. */
const MEASURE_MS = 500;
/** Writes get this part of the speed at which the follower takes the log. */
const WRITE_SHARE = 1 / 2;
/** A repair lasts this long after the follower first caught up, so that it can be promoted. */
const SETTLE_MS = 5_000;
/** Writes do not wait for a follower that has made no progress for this long. */
const STUCK_MS = 2_000;
const NEVER = Number.NEGATIVE_INFINITY;
/** Unused write allowance is kept for this long. */
const BURST_MS = 100;

type Config = Pick<HostConfig, 'applyLagBytesMax' | 'electionTicksMax' | 'repairBytesPerSecondMin'>;

interface Followers {
  readonly progress: readonly ProgressStatus[];
  readonly commitIndex: LogIndex;
  /** Whether a snapshot is on its way to the follower, or being restored there. */
  isSentSnapshot(replicaId: ReplicaId): boolean;
  /** Whether the follower is slow on purpose, because it only rebalances the cluster. */
  isThrottled(follower: ProgressStatus): boolean;
}

interface Repair {
  step: 'waiting' | 'snapshot' | 'log';
  /** When the follower began to get its snapshot or, if it needs none, the log. */
  startedAtMs: number;
  /** When it last made progress. */
  movedAtMs: number;
  /** The log bytes that the follower had applied at the last measurement. */
  position: number;
  bytesPerSecond: number;
  caughtUpAtMs: number;
}

/**
 * Limits writes to the lower of two rates: WRITE_SHARE of the speed at which the follower applies
 * the log, so that it gains, and the rate at which the WAL can keep its log. With the second, one
 * snapshot is enough without an estimate of how long it takes. That rate is at least 1 MiB/s, and
 * writes do not wait for a follower that replays less.
 */
export class RepairBrake {
  /** The limit on writes, and the follower that causes it. */
  limit: { readonly bytesPerSecond: number; readonly replicaId: ReplicaId } | undefined;
  readonly #group: number;
  readonly #wal: Pick<Wal, 'bytesThrough' | 'status'>;
  readonly #config: Config;
  /** Has every known follower. Those that are not under repair map to undefined. */
  #repairs = new Map<ReplicaId, Repair | undefined>();
  #measuredAtMs = Number.NEGATIVE_INFINITY;
  /** The time by which the writes so far are within the limit. */
  #paidAtMs = 0;

  constructor(group: number, wal: Pick<Wal, 'bytesThrough' | 'status'>, config: Config) {
    this.#group = group;
    this.#wal = wal;
    this.#config = config;
  }

  /** Whether queued writes must wait. */
  holds(nowMs: number): boolean {
    return this.limit !== undefined && nowMs < this.#paidAtMs;
  }

  wrote(bytes: number, nowMs: number): void {
    if (this.limit === undefined) return;
    const costMs = (1000 * bytes) / this.limit.bytesPerSecond;
    this.#paidAtMs = Math.max(this.#paidAtMs, nowMs - BURST_MS) + costMs;
  }

  /** Called when the replica stops leading. */
  reset(): void {
    // A follower calls this on every tick, and `clear` allocates a new table.
    if (this.#repairs.size > 0) this.#repairs.clear();
    this.limit = undefined;
  }

  isDue(nowMs: number): boolean {
    return nowMs - this.#measuredAtMs >= MEASURE_MS;
  }

  measure(followers: Followers, nowMs: number): void {
    const before = this.limit;
    const known = this.#repairs;
    this.#repairs = new Map();
    this.limit = undefined;
    for (const follower of followers.progress) {
      const { replicaId, silentTicks } = follower;
      if (silentTicks > this.#config.electionTicksMax) continue;
      let repair = known.has(replicaId) ? known.get(replicaId) : newRepair(nowMs);
      const isSettled = repair === undefined || nowMs - repair.caughtUpAtMs >= SETTLE_MS;
      if (isSettled) repair = follower.state === 'snapshot' ? newRepair(nowMs) : undefined;
      this.#repairs.set(replicaId, repair);
      const bytesPerSecond = repair ? this.#rateFor(repair, follower, followers, nowMs) : Infinity;
      if (bytesPerSecond < this.#rate) this.limit = { bytesPerSecond, replicaId };
    }
    this.#measuredAtMs = nowMs;
    // Carry over the bytes written in excess of the old rate, and charge them at the new rate.
    const owedBytes = Math.max(0, this.#paidAtMs - nowMs) * (before?.bytesPerSecond ?? 0);
    this.#paidAtMs = nowMs + owedBytes / this.#rate;
  }

  get #rate(): number {
    return this.limit?.bytesPerSecond ?? Infinity;
  }

  /** The write rate at which the repair can finish. */
  #rateFor(repair: Repair, follower: ProgressStatus, all: Followers, nowMs: number): number {
    const { applyLagBytesMax, repairBytesPerSecondMin } = this.#config;
    const { appliedIndex = Infinity, matchIndex, replicaId, state } = follower;
    const position = this.#wal.bytesThrough(this.#group, Math.min(matchIndex, appliedIndex));
    const isReplaying = matchIndex > 0 && state !== 'snapshot';
    const step = all.isSentSnapshot(replicaId) ? 'snapshot' : isReplaying ? 'log' : 'waiting';
    const replayed = step === 'log' && repair.step === 'log' ? position - repair.position : 0;
    const speed = (1000 * replayed) / (nowMs - this.#measuredAtMs);
    const isMoving = speed >= repairBytesPerSecondMin;
    const isNewSnapshot = step === 'snapshot' && repair.step !== step;
    if (isNewSnapshot || repair.movedAtMs === NEVER) repair.startedAtMs = nowMs - MEASURE_MS;
    if (isNewSnapshot) repair.caughtUpAtMs = Infinity;
    if (isMoving || step === 'snapshot') repair.movedAtMs = nowMs;
    // One slow interval, as during a GC, should not stall the writes.
    repair.bytesPerSecond = Math.max(speed, (3 * repair.bytesPerSecond + speed) / 4);
    repair.position = position;
    repair.step = step;
    const lagBytes = this.#wal.bytesThrough(this.#group, all.commitIndex) - position;
    if (step === 'log' && lagBytes <= applyLagBytesMax / 2) {
      repair.caughtUpAtMs = Math.min(repair.caughtUpAtMs, nowMs);
      return Infinity;
    }
    if (nowMs - repair.movedAtMs > STUCK_MS) return Infinity;
    const mustGain = isMoving && !all.isThrottled(follower);
    const toGain = mustGain ? repair.bytesPerSecond * WRITE_SHARE : Infinity;
    return Math.min(toGain, this.#rateToKeepLog(repair, nowMs));
  }

  /**
   * The rate at which the WAL can keep the follower's log for as long again as the repair has
   * taken. The free space thus shrinks ever more slowly, however long the repair turns out to be.
   */
  #rateToKeepLog({ startedAtMs }: Repair, nowMs: number): number {
    const freeBytes = retainableBytes(this.#wal.status());
    if (freeBytes < 0) return Infinity;
    const rate = (1000 * freeBytes) / (nowMs - startedAtMs);
    return Math.max(rate, this.#config.repairBytesPerSecondMin);
  }
}

function newRepair(nowMs: number): Repair {
  const unmeasured = { position: 0, bytesPerSecond: 0, caughtUpAtMs: Infinity };
  return { step: 'waiting', startedAtMs: nowMs, movedAtMs: NEVER, ...unmeasured };
}
