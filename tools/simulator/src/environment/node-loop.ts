/**
 * The one thread of a node. What comes while it stands still (SIGSTOP) or is busy with a step that
 * takes long has to wait; then comes what sockets, disk and timers brought, and after that what was
 * deferred, as in a pass of Node's loop.
 */
import type { Clock, Scheduler, TimerHandle } from '@cashe/host';
import type { NodeClock } from './node-clock.js';
import type { VirtualTime } from './virtual-time.js';

/** One pass of the event loop takes this long, so that nothing spins at one point of time. */
export const LOOP_MS = 0.01;

type Step = () => void;

export class NodeLoop {
  /** As the step that runs now reads it: what it has done took its time. */
  readonly clock: Clock;
  readonly #time: VirtualTime;
  readonly #clock: NodeClock;
  #isPaused = false;
  #isBusy = false;
  /** Counts processes: an earlier one's work does not keep a later one busy. */
  #process = 0;
  /** What the step that runs now takes. */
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

  /** With a step that takes long. */
  get isBusy(): boolean {
    return this.#isBusy;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#release();
  }

  /** The process is gone, with all that waited for it. */
  end(): void {
    this.#process += 1;
    this.#isPaused = false;
    this.#isBusy = false;
    this.#workMs = 0;
    this.#brought = [];
    this.#deferred = [];
  }

  /** The step that runs now, or else the next one, takes so much longer. */
  work(ms: number): void {
    this.#workMs += ms;
  }

  /** Runs now, or once the loop gets to it. */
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

  /** Timers and deferred steps of one process; `stepped` hears of each that ran. */
  scheduler(alive: () => boolean, stepped: () => void): Scheduler {
    const step = (run: Step) => () => {
      if (!alive()) return;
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
