/** Decides which requests of a replica's queue are too late to start. */
import { LoadMeter, RESERVE_SHARE_MAX } from '@cashe/codec';

/** A request that had less time than this can miss its deadline on an idle node. */
const TIMEOUT_MS_MIN = 50;
/** A queue that has served nothing for this long is stalled. */
const STALLED_MS = 2_000;
/**
 * A busy node reads a request about one latency late, and so overrates its remaining time. A higher
 * latency than this is more likely due to distance or the disk.
 */
const UNSEEN_MS_MAX = 100;

export const OVERLOADED = 'the shard is overloaded, and could not respond before the deadline';

/** The earliest time at which a request that arrived with `timeoutMs` left can be late. */
export function lateFromMs(deadlineMs: number, timeoutMs: number): number {
  return deadlineMs - RESERVE_SHARE_MAX * timeoutMs;
}

export class LoadShedder {
  /** The time of the latest tick. Like all deadlines, it stands still during announced pauses. */
  nowMs = 0;
  /** The ops that have been shed or have timed out under overload. */
  shedOps = 0;
  readonly #meter = new LoadMeter();
  /** Includes what clients have shed. It decides nothing, so that no client can harm others. */
  readonly #shown = new LoadMeter();
  readonly #marginShareMin: number;
  #servedAtMs = Number.NEGATIVE_INFINITY;

  /**
   * Even without overload, `marginShareMin` of a request's time is kept for its response. The end
   * of a single burst of writes then has a known outcome too.
   */
  constructor(marginShareMin: number) {
    this.#marginShareMin = marginShareMin;
  }

  get overload(): number {
    return this.#shown.overload(this.nowMs);
  }

  get isOverloaded(): boolean {
    return this.#meter.overload(this.nowMs) > 0;
  }

  get isMoving(): boolean {
    return this.nowMs - this.#servedAtMs < STALLED_MS;
  }

  /**
   * A request is late if its remaining time is below the latency plus a margin.
   *
   * The margin is timeout × overload / 2, because the replica cannot see the delays on the way to
   * it and back, and a fixed margin would keep failing a load that fits the timeout. At three times
   * the capacity, the overload is 2/3, so the margin is a third of the timeout. If the clients shed
   * most of the load, the node's own overload is near zero, so the margin also has the latency, up
   * to UNSEEN_MS_MAX.
   *
   * Nothing is shed in the first quarter of its timeout. An idle leader thus tries every request,
   * and a wrong estimate corrects itself.
   */
  isLate(deadlineMs: number, timeoutMs: number): boolean {
    const { nowMs } = this;
    if (nowMs < lateFromMs(deadlineMs, timeoutMs)) return false;
    const marginShare = Math.max(this.#marginShareMin, this.#meter.overload(nowMs) / 2);
    const { latencyMs } = this.#meter;
    const unseenMs = Math.min(latencyMs, UNSEEN_MS_MAX);
    return nowMs + latencyMs + unseenMs + marginShare * timeoutMs >= deadlineMs;
  }

  served(opCount: number, startedMs: number = this.nowMs, skippedCount = 0): void {
    if (opCount > 0) this.#servedAtMs = this.nowMs;
    this.#meter.served(opCount, startedMs, this.nowMs);
    this.#shown.served(opCount - skippedCount, startedMs, this.nowMs);
  }

  /** Counts ops that a client has shed before sending them. */
  reported(opCount: number): void {
    this.#shown.missed(opCount);
    if (this.overload > 0) this.shedOps += opCount;
  }

  missed(opCount: number, timeoutMs: number): void {
    if (timeoutMs < TIMEOUT_MS_MIN) return;
    this.#meter.missed(opCount);
    this.reported(opCount);
  }
}
