import type { CasheErrorCode, Failure } from './error.js';
import type { Clock, LinkFailure } from './ports.js';

/** After a call had no answer, before the next one tries. */
const PAUSE_MS = 500;
/** Of the time between two looks: more was a pause of this process, and says nothing of others. */
const LOOK_MS_MAX = 100;

/** Failures that a node has answered with; others come from this client, or from nobody. */
const RESPONSES: ReadonlySet<CasheErrorCode> = new Set<CasheErrorCode>([
  'INVALID_ARGUMENT',
  'PERMISSION_DENIED',
  'RESOURCE_EXHAUSTED',
]);

/**
 * Whether a group is known not to answer: then new calls need not wait for it, but for one now and
 * then. What counts is time in which calls waited and none had an answer. Calls that wait already
 * are sent again and again, so they find out; only when there is none another one tries.
 */
export class CircuitBreaker {
  readonly #breakAfterMs: number;
  #waiting = 0;
  #silentMs = 0;
  #lookedMs = 0;
  /** When a call last ended without an answer, but for those that were refused here. */
  #failedMs = 0;

  constructor(breakAfterMs: number) {
    this.#breakAfterMs = breakAfterMs;
  }

  /** Takes a call, which is settled in any case; why it need not wait, when that is so. */
  take(clock: Clock, lastFailure: LinkFailure | undefined): Failure | undefined {
    const isTried = this.#waiting > 0 || clock.nowMs() < this.#failedMs + PAUSE_MS;
    this.#waiting += 1;
    if (this.#silentMs < this.#breakAfterMs || !isTried) return undefined;
    const reason = lastFailure === undefined ? '' : ` (${lastFailure.message})`;
    const waitedMs = Math.round(this.#silentMs);
    const message = `nobody answered in ${waitedMs} ms in which calls waited${reason}`;
    return { code: 'UNAVAILABLE', message, outcome: 'notCommitted' };
  }

  answered(): void {
    this.#waiting -= 1;
    this.#silentMs = 0;
  }

  failed(code: CasheErrorCode): void {
    if (RESPONSES.has(code)) {
      this.answered();
      return;
    }
    this.#waiting -= 1;
    if (code !== 'UNAVAILABLE') this.#failedMs = this.#lookedMs;
  }

  look(nowMs: number): void {
    if (this.#waiting > 0) this.#silentMs += Math.min(nowMs - this.#lookedMs, LOOK_MS_MAX);
    this.#lookedMs = nowMs;
  }
}

/** One circuit for each group: one that is away takes no calls of the others. */
export class CircuitBreakers {
  readonly #breakAfterMs: number;
  readonly #circuits: CircuitBreaker[] = [];

  constructor(breakAfterMs: number) {
    this.#breakAfterMs = breakAfterMs;
  }

  /** False: calls always wait. */
  get mayBreak(): boolean {
    return this.#breakAfterMs !== Number.POSITIVE_INFINITY;
  }

  of(group: number): CircuitBreaker {
    this.#circuits[group] ??= new CircuitBreaker(this.#breakAfterMs);
    return this.#circuits[group];
  }

  look(nowMs: number): void {
    for (const circuit of this.#circuits) circuit?.look(nowMs);
  }
}
