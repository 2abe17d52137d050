/** Raw gRPC calls over HTTP/2, for malformed requests that a real client cannot send. */
import { connect as connectHttp2 } from 'node:http2';

const waitMs = 500;

/**
 * Sends a gRPC call with an arbitrary body. Resolves when the stream closes, on any error, or after
 * `waitMs`.
 */
export function sendCall(address: string, path: string, body: Buffer): Promise<void> {
  return new Promise((resolve) => {
    const session = connectHttp2(`http://${address}`);
    const end = (): void => {
      clearTimeout(timer);
      session.destroy();
      resolve();
    };
    const timer = setTimeout(() => end(), waitMs);
    session.on('error', end);
    const stream = session.request({
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    stream.on('error', end);
    stream.on('close', end);
    stream.on('data', () => undefined);
    stream.end(body);
  });
}

/** Wraps a message in a gRPC frame. `length` may be wrong on purpose. */
export function grpcFrame(message: Buffer, length: number = message.length, flags = 0): Buffer {
  const head = Buffer.alloc(5);
  head.writeUInt8(flags, 0);
  head.writeUInt32BE(length, 1);
  return Buffer.concat([head, message]);
}
