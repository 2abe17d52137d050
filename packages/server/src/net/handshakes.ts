/**
 * Limits the concurrency and rate of a port's TLS handshakes. The quotas are per client address,
 * because a client is not authenticated until its handshake completes.
 */
import type { Socket } from 'node:net';
import type { Origin } from '@cashe/codec';
import { Quotas } from '@cashe/host/quotas';
import { originOfSocket } from './connection-origins.js';
import type { ConnectionLimits } from './limits.js';

type HandshakeLimits = Pick<
  ConnectionLimits,
  'handshakesInFlightMax' | 'handshakesPerSecondMax' | 'handshakesBurstMax'
>;

interface RecentHandshake {
  readonly origin: Origin;
  /** When this handshake stops counting against the rate limit. */
  readonly untilMs: number;
}

export interface HandshakeGate {
  /** Calls `done` now or later: with the reason for a rejection, or else with undefined. */
  admit(socket: Socket, done: (rejection: string | undefined) => void): void;
  end(socket: Socket): void;
}

export class Handshakes implements HandshakeGate {
  readonly #inFlight: Quotas;
  readonly #rate: Quotas;
  /** The rate limit's sliding window, in which at most handshakesBurstMax handshakes may start. */
  readonly #windowMs: number;
  /** Handshakes in the window, oldest first; bounded by handshakesBurstMax. */
  #recent: RecentHandshake[] = [];
  /** The client of each unfinished handshake, by connection; bounded by handshakesInFlightMax. */
  readonly #inProgress = new Map<string | number, Origin>();

  constructor(limits: HandshakeLimits) {
    const { handshakesInFlightMax, handshakesPerSecondMax, handshakesBurstMax } = limits;
    this.#inFlight = new Quotas('handshakes', () => handshakesInFlightMax);
    this.#rate = new Quotas('recentHandshakes', () => handshakesBurstMax);
    this.#windowMs = (handshakesBurstMax / handshakesPerSecondMax) * 1000;
  }

  /** Number of handshakes in progress. */
  get count(): number {
    return this.#inFlight.total;
  }

  get rejection(): string {
    return `${this.count} handshakes are in progress`;
  }

  admit(socket: Socket, done: (rejection: string | undefined) => void): void {
    done(this.begin(socket) ? undefined : this.rejection);
  }

  /**
   * Admits a new handshake. Returns false if the socket is closed, or if the port or the client's
   * address is over a handshake limit.
   */
  begin(socket: Socket): boolean {
    // The socket is already closed and has no address to identify it by.
    if (socket.remoteAddress === undefined) return false;
    const key = endsOf(socket);
    if (!this.take(key, originOfSocket(socket))) return false;
    socket.once('close', () => this.release(key));
    return true;
  }

  /** Like `begin`, for a caller that names the connection and calls `release` itself. */
  take(key: string | number, origin: Origin): boolean {
    const nowMs = performance.now();
    this.#forget(nowMs);
    if (!this.#inFlight.take(origin, 1)) return false;
    if (!this.#rate.take(origin, 1)) {
      this.#inFlight.give(origin, 1);
      return false;
    }
    this.#recent.push({ origin, untilMs: nowMs + this.#windowMs });
    this.#inProgress.set(key, origin);
    return true;
  }

  /**
   * Records a successful handshake. `socket` is the TLS socket that wraps the one given to `begin`.
   */
  end(socket: Socket): void {
    this.release(endsOf(socket));
  }

  /**
   * Releases the quota when the handshake completes or the connection closes, whichever is first.
   */
  release(key: string | number): void {
    const origin = this.#inProgress.get(key);
    if (origin === undefined) return;
    this.#inProgress.delete(key);
    this.#inFlight.give(origin, 1);
  }

  #forget(nowMs: number): void {
    const firstLeft = this.#recent.findIndex(({ untilMs }) => untilMs > nowMs);
    const count = firstLeft < 0 ? this.#recent.length : firstLeft;
    for (const { origin } of this.#recent.splice(0, count)) this.#rate.give(origin, 1);
  }
}

/** A key that identifies a connection and is the same for a raw socket and its TLS wrapper. */
export function endsOf(socket: Socket): string {
  return `${socket.remoteAddress}/${socket.remotePort}/${socket.localAddress}`;
}
