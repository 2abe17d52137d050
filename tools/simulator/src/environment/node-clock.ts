/**
 * A node's clocks: monotonic time, which may drift or pause (a suspended machine), and wall time,
 * which may jump or freeze. A wrong wall time may expire a key early only with `ttlAfterRestart:
 * continue`, where TTLs keep running while the cluster is down.
 */
import type { Clock } from '@cashe/host';
import type { VirtualTime } from './virtual-time.js';

const WALL_START_MS = 1_700_000_000_000;
/** Polling interval for timers while the clock is paused. */
const STILL_MS = 10;
/** Tolerance for floating-point error when deciding whether a timer has fired. */
const EARLY_MS = 1e-6;

export class NodeClock implements Clock {
  readonly #time: VirtualTime;
  /** The clock's natural rate in this process, without injected faults. */
  #ownRate = 1;
  #rate = 1;
  #errorMs = 0;
  /** The simulation's time and this clock's reading at the last rate change. */
  #sinceMs = 0;
  #localMs = 0;
  /** The simulation time up to which a slow callback has already read the clock. */
  #readUntilMs = 0;
  #wallOffsetMs = WALL_START_MS;
  #frozenWallMs: number | undefined;
  /** Total of all forward jumps of wall time, including the jump at the end of a freeze. */
  wallErrorMs = 0;

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  nowMs(): number {
    return this.#localMs + (this.#time.nowMs - this.#sinceMs) * this.#rate;
  }

  /** What this clock will read after `ms` more milliseconds of simulation time. */
  inMs(ms: number): number {
    this.#readUntilMs = Math.max(this.#readUntilMs, this.#time.nowMs + ms);
    return this.nowMs() + ms * this.#rate;
  }

  wallMs(): number {
    return Math.max(0, this.#frozenWallMs ?? this.#wallOffsetMs + this.nowMs() + this.#pausedMs());
  }

  /** The time since the monotonic clock was paused, during which wall time goes on. */
  #pausedMs(atMs: number = this.#time.nowMs): number {
    return this.#rate === 0 ? atMs - this.#sinceMs : 0;
  }

  /**
   * Resets the monotonic clock for a new process: it reads `startMs` and runs at `ownRate`. Wall
   * time is unaffected.
   */
  restart(startMs: number, ownRate: number): void {
    this.#readUntilMs = 0;
    this.#turnTo((this.#rate / this.#ownRate) * ownRate);
    const wallMs = this.#wallOffsetMs + this.nowMs();
    this.#ownRate = ownRate;
    this.#localMs = startMs;
    this.#wallOffsetMs = wallMs - startMs;
  }

  /** Sets the speed as a multiple of the natural rate. 0 pauses the clock. */
  setRate(rate: number): void {
    this.#turnTo(rate * this.#ownRate);
  }

  /** Total absolute drift that injected rate changes have caused. */
  errorMs(atMs: number = this.#time.nowMs): number {
    const elapsedMs = Math.max(0, atMs - this.#sinceMs);
    return this.#errorMs + Math.abs(this.#rate - this.#ownRate) * elapsedMs;
  }

  /** The rate applies only after the latest reading, or the clock could run backwards. */
  #turnTo(rate: number): void {
    const atMs = Math.max(this.#time.nowMs, this.#readUntilMs);
    this.#errorMs = this.errorMs(atMs);
    this.#wallOffsetMs += this.#pausedMs(atMs);
    this.#localMs += (atMs - this.#sinceMs) * this.#rate;
    this.#sinceMs = atMs;
    this.#rate = rate;
  }

  jumpWall(ms: number): void {
    this.#wallOffsetMs += ms;
    this.wallErrorMs += Math.max(0, ms);
  }

  freezeWall(): void {
    this.#frozenWallMs = this.wallMs();
  }

  thawWall(): void {
    const frozenMs = this.wallMs();
    this.#frozenWallMs = undefined;
    this.wallErrorMs += Math.max(0, this.wallMs() - frozenMs);
  }

  /** Virtual time until the local clock reaches `localMs`, or 0 if it already has. */
  untilMs(localMs: number): number {
    const leftMs = localMs - this.nowMs();
    if (leftMs < EARLY_MS) return 0;
    return this.#rate === 0 ? STILL_MS : leftMs / this.#rate;
  }
}
