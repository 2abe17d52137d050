/**
 * Copies small received chunks out of their network packet. A chunk is a view of its packet, so
 * holding one byte can pin 64 KiB that no quota counts. One client could otherwise exhaust a node's
 * memory with messages that it never finishes.
 */
import type { ServerHttp2Stream } from 'node:http2';
import { Readable } from 'node:stream';

/** A chunk is not copied if its packet is at most this many bytes, or this multiple of its size. */
const BESIDE_BYTES = 512;
const BESIDE_TIMES = 4;

/** Makes the stream copy every chunk that is only a small part of its packet. */
export function ownPieces(stream: ServerHttp2Stream): void {
  stream.push = pushOwn;
}

/** Shared by all streams, to avoid a closure per stream. */
function pushOwn(this: Readable, piece: Buffer | null, encoding?: BufferEncoding): boolean {
  return Readable.prototype.push.call(this, piece && owned(piece), encoding);
}

function owned(piece: Buffer): Buffer {
  const packetBytes = piece.buffer.byteLength;
  if (packetBytes <= BESIDE_BYTES || packetBytes <= BESIDE_TIMES * piece.length) return piece;
  const own = Buffer.allocUnsafeSlow(piece.length);
  piece.copy(own);
  return own;
}
