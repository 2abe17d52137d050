/**
 * Holds back calls after the process has hung, as under SIGSTOP. A request may have waited in a
 * socket for all that time, while its client retried on another node. If the shard has forgotten
 * the idempotency key since, the request would apply again. The client has cancelled it, but that
 * news lies behind it in the socket, so the node first reads on. A Redis command has no idempotency
 * key, so even a short hang matters: the command could overwrite what its client has written since.
 * That includes the writes in the proxy sessions, which would resend them to a new leader. So those
 * sessions send nothing until the frontends have aborted the calls of the clients that have left.
 */
import { GIVE_UP_MS_MIN, type Hang } from '@cashe/frontend';
import { realClock } from '@cashe/frontend/system';
import { everyOnGrid } from '../../system/real-time.js';

const CHECK_MS = 250;
/** The time to read the backlog of the open connections. */
const BACKLOG_MS = 1_000;
/**
 * Old requests still arrive after that: from the queue of unaccepted connections, and in packets
 * that TCP sends again. This is TCP's longest wait before a retransmission.
 */
const LATE_ARRIVALS_MS = 120_000;
const LONG_HANG_MS = 2_000;
/** A hang's input has all been seen once no further client has had any for this many polls. */
const QUIET_POLLS = 4;
const POLLS_MAX: Readonly<Record<Hang, number>> = { short: 10, long: 100 };

export class Stalls {
  readonly #stallMs: () => number;
  readonly #pollSockets: () => Promise<void>;
  readonly #timer = everyOnGrid(CHECK_MS, () => this.#sinceStallMs(), false);
  #awakeMs = realClock.nowMs();
  #resumedMs = -Infinity;
  /** The clients that have taken the latest hang, for as long as others may follow. */
  #takers: Set<object> | undefined;
  #hangMs = 0;
  /** The hangs whose writers are being checked. */
  #checkCount = 0;
  readonly #writerChecks = new Set<() => boolean>();
  readonly #releaseListeners = new Set<() => void>();

  constructor(stallMs: () => number, pollSockets: () => Promise<void>) {
    this.#stallMs = stallMs;
    this.#pollSockets = pollSockets;
  }

  /** Returns undefined, unless the call may have been sent during a stall. */
  hold(): Promise<void> | undefined {
    return this.#sinceStallMs() < LATE_ARRIVALS_MS ? this.#readOn() : undefined;
  }

  takeHang(client: object): Hang | undefined {
    this.#sinceStallMs();
    if (this.#takers === undefined || this.#takers.has(client)) return undefined;
    this.#takers.add(client);
    return this.#hang;
  }

  /** Whether the proxy sessions must send nothing now. */
  get holdsSessions(): boolean {
    this.#sinceStallMs();
    return this.#checkCount > 0;
  }

  /** Calls `listener` whenever `holdsSessions` ends. Returns a function that removes it. */
  onReleased(listener: () => void): () => void {
    this.#releaseListeners.add(listener);
    return () => this.#releaseListeners.delete(listener);
  }

  /** See `RequestDispatch.checkWritersAfterHang`. */
  checkWritersAfterHang(isInDoubt: () => boolean): () => void {
    this.#writerChecks.add(isInDoubt);
    return () => this.#writerChecks.delete(isInDoubt);
  }

  close(): void {
    this.#timer.cancel();
  }

  get #hang(): Hang {
    return this.#hangMs > LONG_HANG_MS ? 'long' : 'short';
  }

  /** Rises while a hang is handled, or a node whose every iteration is slow would serve nothing. */
  get #hangMsMin(): number {
    const isHandling = this.#takers !== undefined || this.#checkCount > 0;
    return isHandling ? Math.min(2 * this.#hangMs, LONG_HANG_MS) : GIVE_UP_MS_MIN;
  }

  async #readOn(): Promise<void> {
    do await this.#pollSockets();
    while (this.#sinceStallMs() < BACKLOG_MS);
  }

  /** The connections that were opened during the hang are accepted one by one. */
  async #offerHang(): Promise<void> {
    const takers = new Set<object>();
    this.#takers = takers;
    for (let polls = 0, quiet = 0; polls < POLLS_MAX[this.#hang] && quiet < QUIET_POLLS; polls++) {
      const { size } = takers;
      await this.#pollSockets();
      quiet = takers.size === size ? quiet + 1 : 0;
    }
    if (this.#takers === takers) this.#takers = undefined;
  }

  async #checkWriters(): Promise<void> {
    this.#checkCount += 1;
    do await this.#pollSockets();
    while ([...this.#writerChecks].some((isInDoubt) => isInDoubt()));
    if (--this.#checkCount > 0) return;
    for (const listener of [...this.#releaseListeners]) listener();
  }

  /** Calls also look for a stall, because sockets may be read before the timer fires. */
  #sinceStallMs(): number {
    const nowMs = realClock.nowMs();
    const gapMs = nowMs - this.#awakeMs;
    if (gapMs > 2 * CHECK_MS && gapMs > this.#stallMs()) this.#resumedMs = nowMs;
    if (gapMs > this.#hangMsMin) {
      this.#hangMs = gapMs;
      void this.#offerHang();
      void this.#checkWriters();
    }
    this.#awakeMs = nowMs;
    return nowMs - this.#resumedMs;
  }
}
