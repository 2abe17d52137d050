/**
 * A node's simulated event loop. Callbacks queue up while the process is paused (SIGSTOP) or busy
 * with a slow callback. When the loop is free again, socket, disk and timer callbacks run before
 * deferred ones (`setImmediate`), as in Node.js.
 */
import type { Clock, Scheduler, TimerHandle } from '@cashe/host';
import type { NodeClock } from './node-clock.js';
import type { VirtualTime } from './virtual-time.js';

/**
 * Virtual duration of one event loop iteration. Nonzero, so that a busy loop still advances time.
 */
export const LOOP_MS = 0.01;

type Step = () => void;

export class NodeLoop {
  /**
   * The clock as the running callback sees it, including the time that the callback has consumed so
   * far.
   */
  readonly clock: Clock;
  readonly #time: VirtualTime;
  readonly #clock: NodeClock;
  #isPaused = false;
  #isBusy = false;
  /**
   * Incremented when the process ends. A timer that marks the end of a slow callback compares it,
   * so that the timer has no effect on a restarted process.
   */
  #process = 0;
  /** Virtual time consumed by the running callback. */
  #workMs = 0;
  #brought: Step[] = [];
  #deferred: Step[] = [];

  constructor(time: VirtualTime, clock: NodeClock) {
    this.#time = time;
    this.#clock = clock;
    this.clock = {
      nowMs: () => clock.inMs(this.#workMs),
      wallMs: () => clock.wallMs(),
    };
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Whether a slow callback is still occupying the loop. */
  get isBusy(): boolean {
    return this.#isBusy;
  }

  get workMs(): number {
    return this.#workMs;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#release();
  }

  /** Ends the process and drops all its queued callbacks. */
  end(): void {
    this.#process += 1;
    this.#isPaused = false;
    this.#isBusy = false;
    this.#workMs = 0;
    this.#brought = [];
    this.#deferred = [];
  }

  /** Adds `ms` to the duration of the running callback, or of the next one if none is running. */
  work(ms: number): void {
    this.#workMs += ms;
  }

  /** Runs the callback now, or queues it if the loop is paused or busy. */
  enter(run: Step): void {
    this.#take(run, this.#brought);
  }

  #take(run: Step, waiting: Step[]): void {
    if (this.#isPaused || this.#isBusy) {
      waiting.push(run);
      return;
    }
    run();
    if (this.#workMs > 0) this.#beBusy();
  }

  #beBusy(): void {
    const process = this.#process;
    this.#isBusy = true;
    this.#time.after(this.#workMs, () => {
      if (process !== this.#process) return;
      this.#isBusy = false;
      this.#release();
    });
    this.#workMs = 0;
  }

  #release(): void {
    if (this.#isPaused || this.#isBusy) return;
    const [brought, deferred] = [this.#brought, this.#deferred];
    this.#brought = [];
    this.#deferred = [];
    for (const run of brought) this.#time.after(0, () => this.#take(run, this.#brought));
    for (const run of deferred) this.#time.after(LOOP_MS, () => this.#take(run, this.#deferred));
  }

  /** Creates one process's scheduler. `stepping` precedes each callback, and `stepped` follows. */
  scheduler(alive: () => boolean, stepped: () => void, stepping?: () => void): Scheduler {
    const step = (run: Step) => () => {
      if (!alive()) return;
      stepping?.();
      run();
      stepped();
    };
    const at = (localMs: number, run: Step): TimerHandle => {
      let timer = this.#time.after(this.#clock.untilMs(localMs), () => this.enter(step(fire)));
      const fire = (): void => {
        const leftMs = this.#clock.untilMs(localMs);
        if (leftMs === 0) run();
        else timer = this.#time.after(leftMs, () => this.enter(step(fire)));
      };
      return { cancel: () => timer.cancel() };
    };
    return {
      defer: (run) => {
        const deferred = step(run);
        this.#time.after(LOOP_MS, () => this.#take(deferred, this.#deferred));
      },
      after: (ms, run) => at(this.clock.nowMs() + ms, run),
      every: (ms, run) => {
        const again = (): void => {
          timer = at(this.clock.nowMs() + ms, again);
          run();
        };
        let timer = at(this.clock.nowMs() + ms, again);
        return { cancel: () => timer.cancel() };
      },
    };
  }
}
