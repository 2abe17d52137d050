/**
 * Encodes a read's reply with large values straight into bytes. As a string, it would be copied
 * three times, and from 128 KiB on V8 would map fresh memory for each copy. See
 * docs/internals/runtime.md#large-values.
 *
 * Nothing is lent to a script, because Lua needs strings. Nor is anything lent to a transaction in
 * a request that writes, because a later write could change the view. In such a request only a
 * leader in the client's node lends, and hands the bytes over as a held reply. Other replies are
 * hashed or logged as strings.
 *
 * Copies also start a major GC for every 64 MiB of new Buffers. V8's flag
 * `--external-memory-accounted-in-global-limit` would avoid most of those GCs, by starting them in
 * proportion to the memory in use. But the store's pages count as such memory, so the garbage could
 * grow to twice the size of the cache.
 */
import { LARGE_VALUE_BYTES_MIN } from '../limits.js';
import { type Bytes, binaryOf, writeBinary } from './binary.js';
import { BinaryBuilder } from './binary-builder.js';
import { encodeReply, type Protocol, type Reply } from './reply.js';

/** A value, which if it is large may be a view that is valid until the store's next write. */
export type LentValue = Bytes | Uint8Array;
export type LentReply = Reply | LentValue | readonly LentReply[];

/** One reply in RESP. An error is always a string. */
export type EncodedReply = Bytes | Uint8Array;

/** Returns exactly this many bytes, with any content. */
export type ReplyMemory<Large extends Uint8Array = Uint8Array> = (bytes: number) => Large;

export function lentValue(bytes: Uint8Array, start: number, end: number): LentValue {
  const isLarge = end - start >= LARGE_VALUE_BYTES_MIN;
  return isLarge ? bytes.subarray(start, end) : binaryOf(bytes, start, end);
}

export function binaryOfReply(reply: EncodedReply): Bytes {
  return typeof reply === 'string' ? reply : binaryOf(reply);
}

/** For a reply that is not small. It overwrites every byte that `memory` returns. */
export function encodeLargeReply<Large extends Uint8Array>(
  reply: LentReply,
  protocol: Protocol,
  memory: ReplyMemory<Large>,
): Large {
  const pieces: LentValue[] = [];
  addPieces(pieces, reply, protocol);
  let size = 0;
  for (const piece of pieces) size += piece.length;
  const bytes = memory(size);
  let pos = 0;
  for (const piece of pieces) {
    if (typeof piece === 'string') writeBinary(piece, bytes, pos);
    else bytes.set(piece, pos);
    pos += piece.length;
  }
  return bytes;
}

/** Whether the reply has no large value, and therefore no view. */
export function isSmallReply(reply: LentReply): reply is Reply {
  if (typeof reply === 'string') return reply.length < LARGE_VALUE_BYTES_MIN;
  if (typeof reply !== 'object' || reply === null) return true;
  return !ArrayBuffer.isView(reply) && (itemsOf(reply)?.every(isSmallReply) ?? true);
}

/** The items of an array or a map. */
function itemsOf(reply: LentReply): readonly LentReply[] | undefined {
  if (Array.isArray(reply)) return reply;
  const isTyped = typeof reply === 'object' && reply !== null && 'kind' in reply;
  return isTyped && reply.kind === 'map' ? reply.items : undefined;
}

/** `reply` is a large value, or contains one. */
function addPieces(pieces: LentValue[], reply: LentReply, protocol: Protocol): void {
  if (typeof reply === 'string' || ArrayBuffer.isView(reply)) {
    pieces.push(`$${reply.length}\r\n`, reply, '\r\n');
    return;
  }
  const items = itemsOf(reply)!;
  const isMap = protocol === 3 && items !== reply;
  pieces.push(isMap ? `%${items.length / 2}\r\n` : `*${items.length}\r\n`);
  const small = new BinaryBuilder();
  for (const item of items) {
    if (isSmallReply(item)) {
      small.add(encodeReply(item, protocol));
    } else {
      pieces.push(small.finish());
      addPieces(pieces, item, protocol);
    }
  }
  pieces.push(small.finish());
}
