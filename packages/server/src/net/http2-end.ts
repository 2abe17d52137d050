/**
 * Defers closing HTTP/2 sessions until Node's parser has returned, to avoid a remote crash. On a
 * client's GOAWAY, Node closes the session in the middle of parsing. A request later in the same
 * packet is then refused inside the parser, which frees a stream that nghttp2 still uses and may
 * destroy the session. nghttp2 before 1.68.1 keeps reading, and a frame with a wrong length aborts
 * the process (CVE-2026-27135).
 */
import type { Http2Server, ServerHttp2Session } from 'node:http2';

/**
 * Makes the server's sessions defer `close` and `destroy` until Node's HTTP/2 parser has returned.
 * Applies only to connections accepted after this call.
 */
export function endOutsideParser(server: Http2Server): void {
  server.on('session', deferEnds);
}

function deferEnds(session: ServerHttp2Session): void {
  const closeNow = session.close.bind(session);
  const destroyNow = session.destroy.bind(session);
  let isDue = false;
  session.close = (callback) => {
    if (session.closed) return;
    // Register the callback now, even on a destroyed session. Node would drop it, and grpc-js,
    // which waits for it on shutdown, would hang.
    if (callback !== undefined) session.once('close', callback);
    if (!session.destroyed) setImmediate(() => closeNow());
  };
  session.destroy = (error, code) => {
    // On an error, destroy immediately: reading must stop, and the parser handles this case safely.
    if (error instanceof Error) {
      destroyNow(error, code);
      return;
    }
    if (isDue) return;
    isDue = true;
    setImmediate(() => destroyNow(error, code));
  };
}
