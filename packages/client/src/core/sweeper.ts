import type { Clock, Scheduler, TimerHandle } from './ports.js';

/** A sweep that is this many intervals late indicates that the process was paused. */
const LATE_INTERVALS = 5;
/** Event loop iterations that a paused process gets to read its sockets before the sweep. */
const READING_TURNS = 2;

/**
 * Runs the periodic check for expired deadlines and silent nodes while calls are open. After this
 * process has been paused, responses may be waiting unread in its sockets. They are read first, so
 * that a busy machine does not report acknowledged writes as unknown.
 */
export class Sweeper {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #intervalMs: number;
  readonly #sweep: () => void;
  #timer: TimerHandle | undefined;
  #isStopped = false;

  constructor(
    { clock, scheduler }: { readonly clock: Clock; readonly scheduler: Scheduler },
    intervalMs: number,
    sweep: () => void,
  ) {
    this.#clock = clock;
    this.#scheduler = scheduler;
    this.#intervalMs = intervalMs;
    this.#sweep = sweep;
  }

  /** Schedules a sweep, unless one is already scheduled. */
  start(): void {
    if (this.#timer !== undefined || this.#isStopped) return;
    const lateMs = this.#clock.nowMs() + (1 + LATE_INTERVALS) * this.#intervalMs;
    this.#timer = this.#scheduler.schedule(this.#intervalMs, () => {
      if (this.#clock.nowMs() < lateMs) this.#run();
      else this.#runAfter(READING_TURNS);
    });
  }

  stop(): void {
    this.#isStopped = true;
    if (this.#timer !== undefined) this.#scheduler.cancel(this.#timer);
  }

  #runAfter(turns: number): void {
    this.#scheduler.defer(() => {
      if (turns > 1) this.#runAfter(turns - 1);
      else this.#run();
    });
  }

  #run(): void {
    if (this.#isStopped) return;
    this.#timer = undefined;
    this.#sweep();
  }
}
