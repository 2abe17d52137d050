/** Closes the HTTP/2 connections of a gRPC server that are unused, silent or too old. */
import { constants, type Http2Server, type ServerHttp2Session } from 'node:http2';
import type { Socket } from 'node:net';
import { errorCode } from '../system/errors.js';
import { renewAtStreamLimit, renewBeforeResetLimit } from './cancellations.js';
import { remoteOf } from './connection-origins.js';
import type { ConnectionLimits } from './limits.js';
import type { Rejection } from './rejections.js';
import { type KeepaliveTimes, keepAlive } from './server-keepalive.js';

interface ConnectionGuardOptions {
  readonly limits: Pick<
    ConnectionLimits,
    'firstRequestTimeoutMs' | 'connectionAgeMs' | 'connectionAgeGraceMs'
  >;
  /** Whether connections have a maximum age. */
  readonly hasAge: boolean;
  readonly keepalive: KeepaliveTimes | undefined;
  /** Receives the reason for which a connection is closed. */
  readonly onClosing: (rejection: Rejection) => void;
  /** The connection is too old or revoked, so its owner should end its long-lived streams. */
  readonly onAged: (session: ServerHttp2Session, isRevoked: boolean) => void;
}

/**
 * After sending GOAWAY, keep accepting requests for this long, because some may already be in
 * flight (RFC 9113, 6.8).
 */
const CROSSING_MS = 1_000;
/** How long the requests in flight on a connection with a revoked certificate may take. */
const REVOKED_GRACE_MS = 1_000;
const LAST_STREAM_MAX = 2 ** 31 - 1;

export class ConnectionGuard {
  readonly #options: ConnectionGuardOptions;
  readonly #timers = new Map<ServerHttp2Session, NodeJS.Timeout>();
  readonly #firsts = new Map<ServerHttp2Session, NodeJS.Timeout>();
  /** A destroyed session no longer knows its client's address. */
  readonly #remotes = new WeakMap<ServerHttp2Session, string>();
  readonly #sessions = new WeakMap<Socket, ServerHttp2Session>();

  constructor(options: ConnectionGuardOptions) {
    this.#options = options;
  }

  watch(server: Http2Server): void {
    // Node emits 'session' synchronously from 'connection', so this is that session's socket.
    let socket: Socket | undefined;
    server.prependListener('connection', (accepted: Socket) => {
      socket = accepted;
    });
    server.on('session', (session) => this.#onSession(session, socket));
  }

  /**
   * Accepts no more requests, but lets those in flight finish, so that their client learns their
   * outcome. Returns false if the socket has no session.
   */
  endSoon(socket: Socket): boolean {
    const session = this.#sessions.get(socket);
    if (session === undefined || session.destroyed) return false;
    this.#options.onAged(session, true);
    this.#closeWithin(session, socket, REVOKED_GRACE_MS);
    return true;
  }

  /** Cancels all timers; open sessions are no longer monitored. */
  close(): void {
    for (const timers of [this.#timers, this.#firsts]) {
      for (const timer of timers.values()) clearTimeout(timer);
      timers.clear();
    }
  }

  #onSession(session: ServerHttp2Session, socket: Socket | undefined): void {
    const { limits, hasAge } = this.#options;
    if (socket !== undefined) this.#watchSocket(session, socket);
    const onRenewed = (): void => {
      this.#report(session, 'cancellations', 'open calls go on, and new ones must reconnect');
      setTimeout(() => session.close(), CROSSING_MS).unref();
    };
    renewBeforeResetLimit(session, onRenewed);
    renewAtStreamLimit(session, onRenewed);
    const first = setTimeout(() => {
      // The session may be destroyed without having emitted 'close' yet.
      if (session.destroyed) return;
      this.#report(session, 'noRequest', `no request within ${limits.firstRequestTimeoutMs} ms`);
      // A first request may be arriving right now.
      this.#closeWithin(session, socket, CROSSING_MS);
    }, limits.firstRequestTimeoutMs);
    this.#firsts.set(session, first);
    session.once('stream', () => this.#stop(this.#firsts, session));
    session.once('close', () => {
      this.#stop(this.#firsts, session);
      this.#stop(this.#timers, session);
    });
    if (!hasAge) return;
    const ageMs = limits.connectionAgeMs * (0.9 + 0.2 * Math.random());
    this.#after(session, ageMs, () => this.#end(session, socket));
  }

  #watchSocket(session: ServerHttp2Session, socket: Socket): void {
    const { keepalive } = this.#options;
    this.#sessions.set(socket, session);
    this.#remotes.set(session, remoteOf(socket));
    session.on('error', (error: Error) => {
      if (errorCode(error)?.startsWith('ERR_HTTP2')) this.#report(session, 'http2', error.message);
    });
    if (keepalive === undefined) return;
    keepAlive(session, socket, keepalive, () => {
      this.#report(session, 'silent', `no response within ${keepalive.timeoutMs} ms`);
      socket.destroy();
    });
  }

  #report(session: ServerHttp2Session, reason: Rejection['reason'], detail: string): void {
    this.#options.onClosing({ reason, remote: this.#remotes.get(session) ?? '', detail });
  }

  #end(session: ServerHttp2Session, socket: Socket | undefined): void {
    const { limits, onAged } = this.#options;
    if (session.destroyed) return;
    session.goaway(constants.NGHTTP2_NO_ERROR, LAST_STREAM_MAX, Buffer.from('max_age'));
    this.#report(session, 'aged', 'limits.connection_age_ms');
    onAged(session, false);
    const crossingMs = Math.min(CROSSING_MS, limits.connectionAgeGraceMs);
    this.#after(session, crossingMs, () => {
      this.#closeWithin(session, socket, limits.connectionAgeGraceMs - crossingMs);
    });
  }

  /**
   * Closes the session to new requests, and destroys the socket after `graceMs`. gRPC clients
   * report a lost socket as UNAVAILABLE. Destroying the session instead would reset some streams
   * without a status, which they report as INTERNAL.
   */
  #closeWithin(session: ServerHttp2Session, socket: Socket | undefined, graceMs: number): void {
    this.#stop(this.#timers, session);
    session.close();
    if (!session.destroyed) this.#after(session, graceMs, () => (socket ?? session).destroy());
  }

  #after(session: ServerHttp2Session, ms: number, run: () => void): void {
    this.#timers.set(session, setTimeout(run, ms));
  }

  #stop(timers: Map<ServerHttp2Session, NodeJS.Timeout>, session: ServerHttp2Session): void {
    clearTimeout(timers.get(session));
    timers.delete(session);
  }
}
