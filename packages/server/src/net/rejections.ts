/** Counts rejected connections and logs them and closed ones, rate-limited per reason. */
import type { Logger } from '@cashe/host';

/** Why a connection, stream or request was rejected before execution. */
export type RejectedCallReason =
  | 'connections'
  | 'handshakes'
  | 'handshakeTimeout'
  | 'streams'
  | 'calls'
  | 'bytesInFlight'
  | 'window'
  | 'slowReader'
  | 'slowSender'
  | 'helloTimeout'
  | 'malformed'
  | 'unauthenticated'
  | 'permission'
  | 'principals'
  | 'draining';

export interface RejectionReporter {
  rejected(reason: RejectedCallReason): void;
}

type RejectionReason =
  | 'handshakeLimit'
  | 'handshakeFailed'
  | 'plainOnTls'
  | 'tlsOnPlain'
  | 'certificate'
  | 'noRequest'
  | 'aged'
  | 'cancellations'
  | 'silent'
  | 'http2'
  | 'resets';

export interface Rejection {
  readonly reason: RejectionReason;
  /** The client's address; empty if it had already disconnected. */
  readonly remote: string;
  readonly detail: string;
}

/**
 * Minimum interval between log lines per reason, so that a connection flood cannot flood the log.
 */
const LOG_INTERVAL_MS = 10_000;

const texts: Readonly<Record<RejectionReason, string>> = {
  handshakeLimit: 'a connection was closed: too many TLS handshakes',
  handshakeFailed: 'a TLS handshake failed',
  plainOnTls: 'a client used plaintext on a TLS port',
  tlsOnPlain: 'a client used TLS on a plaintext port',
  certificate: 'a client was refused because of its certificate',
  noRequest: 'a connection was closed: it made no request in time',
  aged: 'a connection is closing: it has reached its maximum age',
  cancellations: 'a connection is closing: its client has cancelled many calls',
  silent: 'a connection was closed: its client did not respond to a ping',
  http2: 'a connection was closed: HTTP/2 error',
  resets: 'a connection was closed: too many of its streams exceeded a limit',
};

/** These need no action, and are logged at info level. */
const routine: readonly RejectionReason[] = [
  'noRequest',
  'aged',
  'cancellations',
  'silent',
  'http2',
];

/** The `reason` label under which the metrics count each rejection. */
const counted: Readonly<Partial<Record<RejectionReason, RejectedCallReason>>> = {
  handshakeLimit: 'handshakes',
  handshakeFailed: 'handshakes',
  plainOnTls: 'malformed',
  tlsOnPlain: 'malformed',
  certificate: 'unauthenticated',
  noRequest: 'handshakeTimeout',
};

interface LastLogged {
  readonly atMs: number;
  /** Rejections since `atMs` that were not logged. */
  more: number;
}

export class RejectionLog {
  readonly #log: Logger;
  readonly #port: string;
  readonly #reporter: RejectionReporter | undefined;
  /** At most one entry per reason. */
  readonly #lastLogged = new Map<RejectionReason, LastLogged>();

  constructor(log: Logger, port: string, reporter?: RejectionReporter) {
    this.#log = log;
    this.#port = port;
    this.#reporter = reporter;
  }

  note({ reason, remote, detail }: Rejection): void {
    const label = counted[reason];
    if (label !== undefined) this.#reporter?.rejected(label);
    const nowMs = performance.now();
    const before = this.#lastLogged.get(reason);
    if (before !== undefined && nowMs - before.atMs < LOG_INTERVAL_MS) {
      before.more += 1;
      return;
    }
    this.#lastLogged.set(reason, { atMs: nowMs, more: 0 });
    const more = before?.more ?? 0;
    const known = { ...(remote !== '' && { remote }), ...(more > 0 && { more }) };
    const fields = { port: this.#port, reason: detail, ...known };
    if (routine.includes(reason)) this.#log.info(texts[reason], fields);
    else this.#log.warn(texts[reason], fields);
  }
}
