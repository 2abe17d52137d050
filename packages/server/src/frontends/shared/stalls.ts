/**
 * Holds back calls just after the process has hung, as under SIGSTOP. A request may have waited in
 * the socket for all that time, while its client retried on another node. If the shard has
 * forgotten the idempotency key since, the request would apply again. The client has cancelled
 * it, but that news lies behind it in the socket, so the node first reads on.
 */
import { everyOnGrid, realClock, realScheduler } from '../../system/real-time.js';

const CHECK_MS = 250;
const HOLD_MS = 1_000;

export class Stalls {
  readonly #stallMs: () => number;
  readonly #timer = everyOnGrid(CHECK_MS, () => this.#leftMs(), false);
  #awakeMs = realClock.nowMs();
  #holdUntilMs = 0;

  constructor(stallMs: () => number) {
    this.#stallMs = stallMs;
  }

  /** Returns undefined, unless a stall has just ended. */
  hold(): Promise<void> | undefined {
    const leftMs = this.#leftMs();
    if (leftMs <= 0) return undefined;
    return new Promise((resolve) => realScheduler.after(leftMs, () => resolve(this.hold())));
  }

  close(): void {
    this.#timer.cancel();
  }

  /** Calls also look for a stall, because sockets may be read before the timer fires. */
  #leftMs(): number {
    const nowMs = realClock.nowMs();
    const isStall = nowMs - this.#awakeMs > Math.max(this.#stallMs(), 2 * CHECK_MS);
    if (isStall) this.#holdUntilMs = nowMs + HOLD_MS;
    this.#awakeMs = nowMs;
    return this.#holdUntilMs - nowMs;
  }
}
