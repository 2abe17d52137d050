/**
 * How long this node's clients may get no response because of an announced pause: the node's own,
 * or those of peers that it needs. A client that knows this does not resend its requests elsewhere,
 * which would run a long read several times.
 */
import type { Clock } from '../ports.js';

export class ExpectedSilence {
  readonly #clock: Clock;
  readonly #onChange: (ms: number) => void;
  #ownUntilMs = Number.NEGATIVE_INFINITY;
  #peersUntilMs = Number.NEGATIVE_INFINITY;
  #heldUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, onChange: (ms: number) => void) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  get leftMs(): number {
    const untilMs = Math.max(this.#ownUntilMs, this.#peersUntilMs, this.#heldUntilMs);
    return Math.max(0, Math.ceil(untilMs - this.#clock.nowMs()));
  }

  setOwn(ms: number): void {
    const before = this.leftMs;
    this.#ownUntilMs = ms > 0 ? this.#clock.nowMs() + ms : Number.NEGATIVE_INFINITY;
    this.#report(ms, before);
  }

  setPeers(ms: number): void {
    const before = this.leftMs;
    this.#peersUntilMs = ms > 0 ? this.#clock.nowMs() + ms : Number.NEGATIVE_INFINITY;
    this.#report(ms, before);
  }

  /** Called for each part of a very large entry, which delays the writes behind it. */
  hold(ms: number): void {
    const nowMs = this.#clock.nowMs();
    if (this.#heldUntilMs > nowMs + ms / 2) return;
    this.#heldUntilMs = nowMs + ms;
    this.#onChange(this.leftMs);
  }

  #report(ms: number, before: number): void {
    if (ms > 0 || before > 0) this.#onChange(this.leftMs);
  }
}
