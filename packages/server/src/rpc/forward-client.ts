import { Code } from '@cashe/codec';
import { type ForwardedCall, notServed } from '@cashe/host';
import type { DialTarget } from './dial.js';
import { ForwardConnection, type ForwardDone } from './forward-connection.js';
import type { HelloExchange } from './hello-exchange.js';
import type { TransportOptions } from './options.js';
import type { LinkPeer } from './peer-link.js';

/**
 * Forwards client requests to one peer. The connection opens on first use and is replaced when it
 * reaches its maximum age. At most two connections exist: the current and a draining one.
 */
export class ForwardClient {
  readonly #peer: LinkPeer;
  readonly #options: TransportOptions;
  readonly #hellos: HelloExchange;
  #current: ForwardConnection | undefined;
  #retired: ForwardConnection | undefined;

  constructor(peer: LinkPeer, options: TransportOptions, hellos: HelloExchange) {
    this.#peer = peer;
    this.#options = options;
    this.#hellos = hellos;
  }

  /** `target` is the peer's resolved address, or undefined if the peer is unreachable. */
  forward(target: DialTarget | undefined, call: ForwardedCall, done: ForwardDone): void {
    if (target === undefined) {
      done(notServed(call, Code.UNAVAILABLE, `node ${this.#peer.nodeId} is not reachable`));
      return;
    }
    if (this.#current?.isOld === true && this.#retired === undefined) {
      this.#retired = this.#current;
      this.#current = undefined;
      this.#retired.retire();
    }
    this.#current ??= this.#connect(target);
    this.#current.forward(call, done);
  }

  /** Closes the connections. Requests in flight complete with an unknown outcome. */
  reset(): void {
    this.#current?.close();
    this.#retired?.close();
  }

  #connect(target: DialTarget): ForwardConnection {
    const connection: ForwardConnection = new ForwardConnection(
      this.#peer,
      target,
      this.#options,
      this.#hellos,
      () => {
        if (this.#current === connection) this.#current = undefined;
        if (this.#retired === connection) this.#retired = undefined;
      },
    );
    return connection;
  }
}
