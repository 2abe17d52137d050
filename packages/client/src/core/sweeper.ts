import type { Clock, Scheduler, TimerHandle } from './ports.js';

/** A sweep that comes so many intervals late finds a process that stood still. */
const LATE_INTERVALS = 5;
/** Turns in which that process first reads what came meanwhile. */
const READING_TURNS = 2;

/**
 * Looks again and again whether deadlines passed and nodes fell silent, as long as somebody waits.
 * After a pause of its own process both seem to be so, while the answers lie unread in the sockets:
 * these come first, or a busy machine would turn answered writes into unknown ones.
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

  /** One sweep from now, unless one is due already. */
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
