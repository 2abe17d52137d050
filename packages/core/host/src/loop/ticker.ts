/**
 * The loop's only timer, and its count of ticks. See docs/internals/consensus.md#sleeping.
 *
 * A leader wakes for its next heartbeat or expiry, and that heartbeat wakes the followers. On
 * waking, the loop first gives the Raft cores the ticks that have passed, so elections and leases
 * have the same times as on a node that never sleeps. A sleep lasts at most 50 ms, so timeouts need
 * no wake-ups of their own.
 */
import { STALL_TICKS } from '../host-config.js';
import type { Clock, Scheduler, TimerHandle } from '../ports.js';

/** Periodic work, such as planning, has no deadline of its own and is delayed by at most this. */
const SLEEP_MS_MAX = 50;

interface TickerPorts {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly tickMs: number;
  readonly wake: () => void;
}

export class Ticker {
  /** When the last tick ran, or would have run without a sleep. */
  tickedAtMs = 0;
  readonly #ports: TickerPorts;
  #nextTickMs = 0;
  /** How many of the next ticks the loop sleeps through. */
  #idleTicks = 0;
  #timer: TimerHandle | undefined;
  #timerAtMs = 0;
  #isRunning = false;

  constructor(ports: TickerPorts) {
    this.#ports = ports;
  }

  get isDue(): boolean {
    return this.#ports.clock.nowMs() >= this.#nextTickMs;
  }

  get isAsleep(): boolean {
    return this.#idleTicks > 0;
  }

  start(): void {
    this.#isRunning = true;
    this.tickedAtMs = this.#ports.clock.nowMs();
    this.#nextTickMs = this.tickedAtMs + this.#ports.tickMs;
  }

  stop(): void {
    this.#isRunning = false;
    this.#timer?.cancel();
    this.#idleTicks = 0;
  }

  /**
   * Takes the tick that is due, and returns by how many ticks it is late. A few missed ticks are
   * made up and the rest are dropped, so that a local stall is not mistaken for leader silence.
   */
  take(): number {
    const { clock, tickMs } = this.#ports;
    const nowMs = clock.nowMs();
    const lateTicks = (nowMs - this.tickedAtMs) / tickMs - 1;
    this.tickedAtMs = nowMs;
    this.#nextTickMs = Math.max(this.#nextTickMs + tickMs, nowMs - STALL_TICKS * tickMs);
    return lateTicks;
  }

  /** Sets the timer for the tick that follows the next `idleTicks`. */
  sleep(idleTicks: number): void {
    if (!this.#isRunning) return;
    const { clock, scheduler, tickMs } = this.#ports;
    // An overdue tick may be older than a lease grant, and must stay within `lateTicksMax`.
    const maySleep = idleTicks > 0 && !this.isDue;
    this.#idleTicks = maySleep ? Math.min(idleTicks, Math.floor(SLEEP_MS_MAX / tickMs)) : 0;
    const atMs = this.#nextTickMs + this.#idleTicks * tickMs;
    if (this.#timer !== undefined && atMs === this.#timerAtMs) return;
    this.#timer?.cancel();
    // A timer that has fired early must not spin.
    const delayMsMin = atMs === this.#timerAtMs ? 1 : 0;
    this.#timerAtMs = atMs;
    this.#timer = scheduler.after(Math.max(delayMsMin, atMs - clock.nowMs()), this.#fire);
  }

  /**
   * Ends the sleep, and returns how many of its ticks have passed. A node that wakes late may have
   * stalled for the whole sleep, so those ticks count as missed.
   */
  endSleep(): number {
    const { clock, tickMs } = this.#ports;
    const passed = Math.floor((clock.nowMs() - this.#nextTickMs) / tickMs) + 1;
    const count = Math.max(0, Math.min(passed, this.#idleTicks));
    this.#idleTicks = 0;
    if (count > 0) this.tickedAtMs = this.#nextTickMs + (count - 1) * tickMs;
    if (passed > count + STALL_TICKS) return 0;
    this.#nextTickMs += count * tickMs;
    return count;
  }

  readonly #fire = (): void => {
    this.#timer = undefined;
    this.#ports.wake();
  };
}
