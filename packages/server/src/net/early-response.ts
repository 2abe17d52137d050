import { constants, type OutgoingHttpHeaders } from 'node:http2';
import type { RpcStream } from './rpc-stream.js';

/** Sends a response without a body, and asks the client to stop sending the rest of its request. */
export function respondEarly(stream: RpcStream, headers: OutgoingHttpHeaders): void {
  stream.respond(headers, { endStream: true });
  if (stream.readableEnded) return;
  // While Node.js 26 parses input, a reset discards the queued response instead of flushing it.
  setImmediate(() => stream.close(constants.NGHTTP2_NO_ERROR));
}
