/**
 * A client resets the stream of each call that it cancels or that times out. After 1,000 resets,
 * plus 33 a second, nghttp2 fails the connection with all its other calls. A node instead
 * closes such a connection gracefully, which also ends a flood of resets.
 */
import { constants, type Http2Server, type ServerHttp2Session } from 'node:http2';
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
/**
 * Node.js may count a cancelled stream as open until it has parsed the rest of its input. At the
 * limit on streams, it then rejects the calls that the client had queued. By default, 100 such
 * rejections in a row fail the connection.
 */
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
export function renewBeforeResetLimit(
  server: Http2Server,
  onRenewed: (session: ServerHttp2Session) => void,
): void {
  server.on('session', (session) => {
    let left = BURST;
    let countedMs = performance.now();
    const count = (): void => {
      if (left < 0 || session.closed || session.destroyed) return;
      const nowMs = performance.now();
      left = Math.min(BURST, left + ((nowMs - countedMs) * PER_SECOND) / 1000) - 1;
      countedMs = nowMs;
      if (left >= 0) return;
      session.goaway(constants.NGHTTP2_NO_ERROR, UNLIMITED);
      onRenewed(session);
    };
    session.prependListener('stream', (stream) => {
      if (stream.closed) count();
      else stream.on('aborted', count);
    });
  });
}
