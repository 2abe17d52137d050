/** The progress of a node that starts or catches up, as operators see it. */
import type { StepProgress } from '@cashe/codec';
import type { Clock, Logger } from '../ports.js';

/** Each completes the sentence "The node is …". */
type Step =
  | 'checking its log'
  | 'loading its snapshot'
  | 'replaying its log'
  | 'writing a snapshot for a replica'
  | 'waiting for the leader'
  | 'receiving a snapshot'
  | 'loading the received snapshot'
  | 'catching up';

/** How much of a step is done, in any unit. `total` may grow, and is 0 if it is unknown. */
export interface Work {
  readonly step: Step;
  readonly done: number;
  readonly total: number;
}

/** A step is logged once it has taken this long, and again at this interval. */
const LOG_MS = 5_000;
/** The time left is estimated once a step has run this long and advanced by ESTIMATE_PART. */
const ESTIMATE_MS = 1_000;
const ESTIMATE_PART = 1 / 200;

export class ProgressMeter {
  /** Undefined if no step is in progress. */
  current: StepProgress | undefined;
  readonly #clock: Clock;
  readonly #log: Logger;
  #start = { atMs: 0, left: 0 };
  #loggedAtMs = 0;

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  report(group: number, work: Work | undefined): void {
    const before = this.current;
    this.current = undefined;
    if (work === undefined) return;
    const { step, done, total } = work;
    const nowMs = this.#clock.nowMs();
    const left = Math.max(0, total - done);
    if (before === undefined) this.#loggedAtMs = nowMs;
    if (before?.step !== step || before.group !== group) this.#start = { atMs: nowMs, left };
    // Measure how fast the remaining work shrinks, because new writes can add to the total.
    const gained = this.#start.left - left;
    const tookMs = nowMs - this.#start.atMs;
    const isKnown = gained > total * ESTIMATE_PART && tookMs >= ESTIMATE_MS;
    const remainingMs = isKnown ? Math.ceil((tookMs * left) / gained) : undefined;
    const percent = total === 0 ? undefined : Math.floor((100 * (total - left)) / total);
    this.current = { group, step, percent, remainingMs };
    if (nowMs - this.#loggedAtMs < LOG_MS) return;
    this.#loggedAtMs = nowMs;
    this.#log.info('progress', { ...this.current });
  }
}
