/** The HTTP/2 connection of one link. It is never shared, and gone when the link is closed. */
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2';
import { connect as connectTcp, isIP, type Socket } from 'node:net';
import { checkServerIdentity, connect as connectTls } from 'node:tls';
import { realTimers } from '../core/real-timers.js';
import type { Time } from '../platform/time.js';
import type { Endpoint } from './endpoint.js';
import type { TlsFrame } from './tls-source.js';

/** HTTP/2's default of 64 KiB gives 3 MiB/s at a round trip of 10 ms (R32). */
const windowBytes = 4 * 1024 * 1024;
/** Between two looks whether the node still answers. */
const keepaliveMs = 5_000;
/** Looks without an answer after which the connection is given up. */
const unansweredMax = 2;
/** Time for what is written when the link is closed. */
const lingerMs = 1_000;

export class Connection {
  readonly session: ClientHttp2Session;
  readonly #socket: Socket;
  readonly #time: Pick<Time, 'after'>;
  #cancelKeepalive: () => void;
  /** Looks since the ping that is not answered; 0: none is under way. */
  #unanswered = 0;

  constructor(
    endpoint: Endpoint,
    tls: TlsFrame | undefined,
    time: Pick<Time, 'after'> = realTimers,
  ) {
    this.#time = time;
    const socket = tls === undefined ? connectTcp(endpoint) : openTls(endpoint, tls);
    this.#socket = socket;
    this.session = connectHttp2(tls === undefined ? 'http://node' : 'https://node', {
      createConnection: () => socket,
      settings: { enablePush: false, initialWindowSize: windowBytes },
      // In MB. At this limit Node.js ends streams; what is in flight is bounded by the grant.
      maxSessionMemory: Number.MAX_SAFE_INTEGER,
    });
    this.session.once('connect', () => {
      // Told a tick later: it may have been closed meanwhile.
      if (!this.session.destroyed) this.session.setLocalWindowSize(windowBytes);
    });
    // The streams of the session fail with the same reason.
    this.session.on('error', () => {});
    socket.on('error', () => {});
    this.#cancelKeepalive = time.after(keepaliveMs, () => this.#look());
  }

  close(): void {
    this.#cancelKeepalive();
    this.session.destroy();
    // A node that takes nothing any more would keep the socket and the process.
    this.#time.after(lingerMs, () => this.#socket.destroy());
    this.#socket.unref();
  }

  /** Counts looks and not time: a process that stood still has not read the answers yet. */
  #look(): void {
    if (this.session.destroyed) return;
    this.#cancelKeepalive = this.#time.after(keepaliveMs, () => this.#look());
    if (this.session.connecting) return;
    if (this.#unanswered === 0) {
      this.session.ping(() => {
        this.#unanswered = 0;
      });
    }
    this.#unanswered += 1;
    if (this.#unanswered > unansweredMax) {
      const message = `no answer to a ping for ${unansweredMax * keepaliveMs} ms`;
      this.session.destroy(new Error(message));
    }
  }
}

/** The certificate found at the endpoint must be valid for its host, or for `serverName`. */
function openTls(endpoint: Endpoint, { context, serverName }: TlsFrame): Socket {
  const name = serverName ?? endpoint.host;
  return connectTls({
    ...endpoint,
    secureContext: context,
    ALPNProtocols: ['h2'],
    // An address is no server name (RFC 6066, 3).
    ...(isIP(name) === 0 && { servername: name }),
    checkServerIdentity: (_host, certificate) => checkServerIdentity(name, certificate),
  });
}
