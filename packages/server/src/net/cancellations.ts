/**
 * A client resets the stream of each call that it cancels or that times out. After 1,000 resets,
 * plus 33 a second, nghttp2 fails the connection with all its other calls. A node instead
 * closes such a connection gracefully, which also ends a flood of resets.
 */
import { constants, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2';
import type { Server } from '@grpc/grpc-js';
import { addHttp2Options } from './grpc-js/http2-servers.js';

const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
const canLiftLimit: boolean = major > 22 || (major === 22 && minor >= 10);
const UNLIMITED = 2 ** 31 - 1;
/**
 * Where nghttp2's limit remains, these are well below it, because Node.js does not report the reset
 * of a finished stream.
 */
const BURST: number = canLiftLimit ? 2_500 : 400;
const PER_SECOND: number = canLiftLimit ? 33 : 10;
/** By default, 100 rejections in a row fail the connection. See `renewAtStreamLimit`. */
const REJECTED_IN_A_ROW_MAX = 100_000;

/** Call it before the server has a connection injector. */
export function liftResetLimit(server: Server): void {
  addHttp2Options(server, {
    streamResetBurst: UNLIMITED,
    streamResetRate: UNLIMITED,
    maxSessionRejectedStreams: REJECTED_IN_A_ROW_MAX,
  });
}

/**
 * Sends a graceful GOAWAY to a client that resets many streams. nghttp2 then stops counting, open
 * calls go on, and the client makes new ones on a new connection.
 */
export function renewBeforeResetLimit(session: ServerHttp2Session, onRenewed: () => void): void {
  let left = BURST;
  let countedMs = performance.now();
  const count = (): void => {
    if (left < 0 || session.closed || session.destroyed) return;
    const nowMs = performance.now();
    left = Math.min(BURST, left + ((nowMs - countedMs) * PER_SECOND) / 1000) - 1;
    countedMs = nowMs;
    if (left >= 0) return;
    session.goaway(constants.NGHTTP2_NO_ERROR, UNLIMITED);
    onRenewed();
  };
  session.prependListener('stream', (stream) => {
    if (stream.closed) count();
    else stream.on('aborted', count);
  });
}

/**
 * After Node.js 20, a cancelled stream counts as open until the rest of the input is parsed. At the
 * limit on streams, Node.js then rejects the calls that replace it, with a code that gRPC does not
 * retry. A GOAWAY ahead of those rejections makes clients resend the calls on a new connection.
 */
export function renewAtStreamLimit(session: ServerHttp2Session, onRenewed: () => void): void {
  if (major <= 20) return;
  let open = 0;
  let cancelled = 0;
  let lastId = 0;
  let isRenewed = false;
  const check = (): void => {
    if (cancelled === 0 || isRenewed || session.closed || session.destroyed) return;
    if (open + cancelled < (session.localSettings.maxConcurrentStreams ?? UNLIMITED)) return;
    isRenewed = true;
    session.goaway(constants.NGHTTP2_NO_ERROR, lastId);
    onRenewed();
  };
  function onClose(this: ServerHttp2Stream): void {
    open -= 1;
    if (!this.aborted && this.rstCode === constants.NGHTTP2_NO_ERROR) return;
    if (cancelled++ === 0) setImmediate(() => (cancelled = 0));
    check();
  }
  session.prependListener('stream', (stream) => {
    // The GOAWAY has promised that no later call runs.
    if (isRenewed) stream.close(constants.NGHTTP2_REFUSED_STREAM);
    open += 1;
    lastId = stream.id ?? lastId;
    stream.on('close', onClose);
    check();
  });
}
