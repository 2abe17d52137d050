/**
 * The TLS handshakes of a port: bounded in number and in time, and counted until they end. Each
 * address has its share, for it is nobody yet who begins one.
 */
import type { Socket } from 'node:net';
import type { Origin } from '@cashe/codec';
import { Quotas } from '@cashe/host';
import { originOfSocket } from './connection-origins.js';
import type { ConnectionLimits } from './limits.js';

type HandshakeLimits = Pick<
  ConnectionLimits,
  'handshakesInFlightMax' | 'handshakesPerSecondMax' | 'handshakesBurstMax'
>;

interface Begun {
  readonly origin: Origin;
  /** When another one may take its place. */
  readonly untilMs: number;
}

export class Handshakes {
  readonly #inFlight: Quotas;
  readonly #begun: Quotas;
  /** For how long a handshake counts that began: so many in that time are the rate. */
  readonly #windowMs: number;
  /** In the order in which they began; bounded by handshakesBurstMax. */
  #recent: Begun[] = [];
  /** Bounded by handshakesInFlightMax. */
  readonly #underWay = new Map<string, Origin>();

  constructor(limits: HandshakeLimits) {
    const { handshakesInFlightMax, handshakesPerSecondMax, handshakesBurstMax } = limits;
    this.#inFlight = new Quotas('handshakes', () => handshakesInFlightMax);
    this.#begun = new Quotas('recentHandshakes', () => handshakesBurstMax);
    this.#windowMs = (handshakesBurstMax / handshakesPerSecondMax) * 1000;
  }

  /** Handshakes under way. */
  get count(): number {
    return this.#inFlight.total;
  }

  /** False when the connection must not begin one: there are too many, or of its address. */
  begin(socket: Socket): boolean {
    // Already over: nothing tells it from others that are.
    if (socket.remoteAddress === undefined) return false;
    const nowMs = performance.now();
    this.#forget(nowMs);
    const origin = originOfSocket(socket);
    if (!this.#inFlight.take(origin, 1)) return false;
    if (!this.#begun.take(origin, 1)) {
      this.#inFlight.give(origin, 1);
      return false;
    }
    this.#recent.push({ origin, untilMs: nowMs + this.#windowMs });
    const key = endsOf(socket);
    this.#underWay.set(key, origin);
    socket.once('close', () => this.#leave(key));
    return true;
  }

  /** It succeeded; `socket` is the TLS socket over the one that began. */
  end(socket: Socket): void {
    this.#leave(endsOf(socket));
  }

  /** Once per connection: at the end of its handshake or its own. */
  #leave(key: string): void {
    const origin = this.#underWay.get(key);
    if (origin === undefined) return;
    this.#underWay.delete(key);
    this.#inFlight.give(origin, 1);
  }

  #forget(nowMs: number): void {
    const firstLeft = this.#recent.findIndex(({ untilMs }) => untilMs > nowMs);
    const count = firstLeft < 0 ? this.#recent.length : firstLeft;
    for (const { origin } of this.#recent.splice(0, count)) this.#begun.give(origin, 1);
  }
}

/** What tells connections of a port apart, the same for a socket and the TLS socket over it. */
function endsOf(socket: Socket): string {
  return `${socket.remoteAddress}/${socket.remotePort}/${socket.localAddress}`;
}
