/** Factories with which other packages build their own strict protobuf codecs. */
import { WireReader } from './wire-reader.js';
import { WireWriter } from './wire-writer.js';

const BYTES_HINT = 256;

export function createReader(bytes: Uint8Array, start?: number, end?: number): WireReader {
  return new WireReader(bytes, start, end);
}

/** Pass the expected size as `bytesHint` to avoid growing the buffer. */
export function createWriter(bytesHint: number = BYTES_HINT): WireWriter {
  return new WireWriter(bytesHint);
}

/** For a message that is sent in pieces. `bytesHint` includes its large values. */
export function createPieceWriter(bytesHint: number): WireWriter {
  return new WireWriter(bytesHint, true);
}
