/** Counts rejected connections and logs them, rate-limited per reason. */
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
  | 'noRequest';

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
};

/** The `reason` label under which the metrics count each rejection. */
const counted: Readonly<Record<RejectionReason, Parameters<RejectionReporter['rejected']>[0]>> = {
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
    this.#reporter?.rejected(counted[reason]);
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
    // Log an idle client at info level: it only occupies a connection briefly and needs no action.
    if (reason === 'noRequest') this.#log.info(texts[reason], fields);
    else this.#log.warn(texts[reason], fields);
  }
}
