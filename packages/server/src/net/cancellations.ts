/**
 * A client resets the stream of each call that it cancels or that times out. After 1,000 resets,
 * plus 33 a second, nghttp2 fails the connection with all its other calls. A cancelled call
 * costs a node no more than a completed one, and quotas already limit the work in flight.
 */
import { constants, type Http2Server, type ServerHttp2Session } from 'node:http2';
import type { Server } from '@grpc/grpc-js';
import { addHttp2Options } from './grpc-js/http2-servers.js';

const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
const canLiftLimit: boolean = major > 22 || (major === 22 && minor >= 10);
const UNLIMITED = 2 ** 31 - 1;
/** Well below nghttp2's limit, because Node.js does not report the reset of a finished stream. */
const BURST = 400;
const PER_SECOND = 10;

/** Call it before the server has a connection injector. */
export function liftResetLimit(server: Server): void {
  addHttp2Options(server, { streamResetBurst: UNLIMITED, streamResetRate: UNLIMITED });
}

/**
 * Where Node.js cannot lift the limit, sends a graceful GOAWAY before a client reaches it. nghttp2
 * then stops counting, open calls go on, and the client makes new ones on a new connection.
 */
export function renewBeforeResetLimit(
  server: Http2Server,
  onRenewed: (session: ServerHttp2Session) => void,
): void {
  if (canLiftLimit) return;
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
