/**
 * Copies small received chunks out of their network packet. A chunk is a view of its packet, so
 * holding one byte can pin 64 KiB that no quota counts. One client could otherwise exhaust a node's
 * memory with messages that it never finishes.
 */
import type { ServerHttp2Stream } from 'node:http2';
import { Readable } from 'node:stream';

/** A chunk is not copied if its packet is at most this many bytes, or this multiple of its size. */
const SMALL_PACKET_BYTES = 512;
const PACKET_RATIO_MAX = 4;

/** Makes the stream copy every chunk that is only a small part of its packet. */
export function copySmallChunks(stream: ServerHttp2Stream): void {
  stream.push = pushDetached;
}

/** Shared by all streams, to avoid a closure per stream. */
function pushDetached(this: Readable, chunk: Buffer | null, encoding?: BufferEncoding): boolean {
  return Readable.prototype.push.call(this, chunk && detached(chunk), encoding);
}

function detached(chunk: Buffer): Buffer {
  const packetBytes = chunk.buffer.byteLength;
  if (packetBytes <= SMALL_PACKET_BYTES || packetBytes <= PACKET_RATIO_MAX * chunk.length)
    return chunk;
  const copy = Buffer.allocUnsafeSlow(chunk.length);
  chunk.copy(copy);
  return copy;
}
