/**
 * What the unary calls of one connection share, above all whether their client can use another
 * node. A first attempt does not say that, and grpc-js has no health watch to show it. But it
 * resends a refused stream once, even without a retry policy, and to its next node if it has one.
 * So a cut-off node refuses a few calls, and sees whether they all come back. That fails them if
 * retries are disabled, so it tries only calls with an idempotency key.
 *
 * A connection that watches the node's health or has retried a call counts as having other nodes,
 * and needs no such test. If a refused call does not come back, the node ends the connection's
 * other calls that have a key.
 *
 * Only 1,024 of a connection's calls count against the node's limit on calls. The others wait in
 * the node while the open requests exceed 1 MiB.
 */

/** A client without another node sends a refused call again within this time. */
const RETURN_MS_MAX = 1_000;
const REFUSED_MAX = 8;
/** A client's addresses may change, so what it has shown counts only for this long. */
const KEPT_MS = 30_000;

interface RefusedCall {
  readonly key: string;
  readonly atMs: number;
  hasReturned: boolean;
}

export class CallerConnection {
  /** The open calls that count against the node's quota. */
  countedCalls = 0;
  /** The size of the open calls' requests. */
  requestBytes = 0;
  /** Starts each of the calls that wait for open ones. The limit on streams bounds them. */
  readonly waiting: Set<() => void> = new Set();
  /** Whether a call has named earlier attempts. */
  hasRetryPolicy = false;
  #refused: RefusedCall[] = [];

  hasOtherNode(nowMs: number): boolean {
    this.#forgetOld(nowMs);
    return this.#refused.some((call) => !call.hasReturned && nowMs - call.atMs > RETURN_MS_MAX);
  }

  /** Returns false if enough calls have been refused. */
  refuse(key: string, nowMs: number): boolean {
    if (this.#refused.length === REFUSED_MAX) return false;
    this.#refused.push({ key, atMs: nowMs, hasReturned: false });
    return true;
  }

  get hasRefused(): boolean {
    return this.#refused.length > 0;
  }

  /** Notes a new call, and returns whether it has been refused before. */
  arrived(key: string, nowMs: number): boolean {
    this.#forgetOld(nowMs);
    const same = this.#refused.filter((call) => call.key === key);
    for (const call of same) call.hasReturned = true;
    return same.length > 0;
  }

  #forgetOld(nowMs: number): void {
    if (nowMs - (this.#refused.at(-1)?.atMs ?? nowMs) > KEPT_MS) this.#refused = [];
  }
}
