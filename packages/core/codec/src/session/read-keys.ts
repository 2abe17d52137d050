/** Codec of the recency hints that a follower sends to its leader: the keys that it has read. */
import { type Bytes, binaryOf, bytesOfBinary } from '../commands/binary.js';
import { CodecError } from '../errors.js';
import { RECENCY_HINTS_MAX } from '../limits.js';
import type { WireReader } from '../wire/wire-reader.js';
import type { WireWriter } from '../wire/wire-writer.js';

/** An upper bound on the tag and the length of one key. */
const KEY_OVERHEAD_BYTES = 4;

export function hintBytesMax(keys: readonly Bytes[]): number {
  let bytes = 0;
  for (const key of keys) bytes += KEY_OVERHEAD_BYTES + key.length;
  return bytes;
}

export function writeHints(writer: WireWriter, field: number, keys: readonly Bytes[]): void {
  for (const key of keys) writer.bytesAlways(field, bytesOfBinary(key));
}

/** Reads one key and appends it to `keys`. */
export function readHint(reader: WireReader, keys: Bytes[]): void {
  if (keys.length === RECENCY_HINTS_MAX) throw new CodecError('too many recency hints');
  const key = reader.view();
  keys.push(binaryOf(key, 0, key.length));
}
