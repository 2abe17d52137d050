/**
 * How long this node's clients may get no response because of an announced pause: the node's own,
 * or that of a leader to which it forwards. A client that knows this does not resend its requests
 * elsewhere, which would run a long read several times.
 */
import type { Clock } from '../ports.js';

export class ExpectedSilence {
  readonly #clock: Clock;
  readonly #onChange: (ms: number) => void;
  #ownUntilMs = Number.NEGATIVE_INFINITY;
  #leadersUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, onChange: (ms: number) => void) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  get leftMs(): number {
    const untilMs = Math.max(this.#ownUntilMs, this.#leadersUntilMs);
    return Math.max(0, Math.ceil(untilMs - this.#clock.nowMs()));
  }

  setOwn(ms: number): void {
    const before = this.leftMs;
    this.#ownUntilMs = ms > 0 ? this.#clock.nowMs() + ms : Number.NEGATIVE_INFINITY;
    this.#report(ms, before);
  }

  setLeaders(ms: number): void {
    const before = this.leftMs;
    this.#leadersUntilMs = ms > 0 ? this.#clock.nowMs() + ms : Number.NEGATIVE_INFINITY;
    this.#report(ms, before);
  }

  #report(ms: number, before: number): void {
    if (ms > 0 || before > 0) this.#onChange(this.leftMs);
  }
}
