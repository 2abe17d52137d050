/** Helpers for messages that consist of a single oneof, such as SessionRequest. */
import { CodecError } from '../errors.js';
import type { Pieces } from './pieces.js';
import { createRequestReader } from './request-reader.js';
import type { WireReader } from './wire-reader.js';
import { WireWriter } from './wire-writer.js';

/** `bytesMax` is an upper bound on the encoded size, so that one allocation suffices. */
export function encodeOneof<T>(
  field: number,
  bytesMax: number,
  body: T,
  write: (writer: WireWriter, body: T) => void,
): Pieces {
  const writer = new WireWriter(bytesMax, true);
  writer.begin(field, bytesMax);
  write(writer, body);
  writer.end();
  return writer.finishPieces();
}

/** `read` must return undefined for an unknown tag, which is then skipped. */
export function decodeOneof<T>(
  bytes: Uint8Array,
  read: (reader: WireReader, tag: number) => T | undefined,
): T {
  const reader = createRequestReader(bytes);
  let result: T | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    const body = read(reader, tag);
    if (body === undefined) reader.skip(tag);
    else if (result === undefined) result = body;
    else throw new CodecError('the message has more than one kind');
  }
  if (result === undefined) throw new CodecError('the message kind is missing or unknown');
  return result;
}
