/** Controls a stream's buffers through the methods that Node.js reserves for its implementer. */
import { Readable, type Writable } from 'node:stream';

/**
 * Passes all input to `take` instead of buffering it. After `take` has returned false, Node.js
 * stops extending the sender's window until `continueInput` is called.
 */
export function divertInput(stream: Readable, take: (chunk: Buffer) => boolean): void {
  stream.push = (chunk: Buffer | null): boolean =>
    chunk === null ? Readable.prototype.push.call(stream, null) : take(chunk);
  // The packet with the headers may have had data too.
  while (stream.readableLength > 0) take(stream.read());
  // If a version of Node.js bypasses `push`, its input arrives here, with the usual buffering.
  stream.on('data', (chunk: Buffer) => take(chunk) || stream.pause());
}

export function continueInput(stream: Readable): void {
  if (stream.isPaused()) stream.resume();
  else stream._read(0);
}

/**
 * Returns a function that makes a stream buffer `replace(chunk)` instead of each chunk. If a
 * version of Node.js bypasses `push`, the chunks stay as they are.
 */
export function chunkReplacer(replace: (chunk: Buffer) => Uint8Array): (stream: object) => void {
  // Shared by all streams, to avoid a closure per stream.
  function push(this: Readable, chunk: Buffer | null, encoding?: BufferEncoding): boolean {
    return Readable.prototype.push.call(this, chunk && replace(chunk), encoding);
  }
  return (stream) => {
    if (stream instanceof Readable) stream.push = push;
  };
}

/** Sets whether buffered writes are merged. A stream whose class has no `_writev` never merges. */
export function allowMergedWrites(stream: Writable, isAllowed: boolean): void {
  stream._writev = isAllowed ? Object.getPrototypeOf(stream)._writev : undefined;
}
