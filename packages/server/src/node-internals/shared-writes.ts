/**
 * grpc-js sends a stream's next message only once the previous one is written, which takes a turn
 * of the event loop. A busy node has few turns per second.
 *
 * This serves reflection. If a call's HTTP/2 stream is not found, it sends one response per turn.
 */
import type { Writable } from 'node:stream';

/** Small, because it also bounds the work that one stream causes in a turn. */
const SHARED_BYTES_MAX = 512;

/** Lets the small responses of a server call share a write to its HTTP/2 stream. */
export function shareWrites(call: Writable, stream: Pick<Writable, 'writableLength'>): void {
  const write = call._write.bind(call);
  call._write = (message, encoding, done) => {
    let isWaiting = false;
    write(message, encoding, () => {
      if (isWaiting) done();
    });
    isWaiting = stream.writableLength >= SHARED_BYTES_MAX;
    if (!isWaiting) done();
  };
}
