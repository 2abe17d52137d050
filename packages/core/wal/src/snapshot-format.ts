/**
 * The snapshot file format:
 *
 *     head      magic u32, version u16, head bytes u16, crc u32, group u32, index u64, term u64,
 *               configuration
 *     frames    length u32, crc u32, chunk
 *     trailer   0 u32, crc u32, stream bytes u64, frame count u64
 *
 * Each frame's CRC is seeded with the frame number, so reordered frames are detected.
 */
import { crc32 } from 'node:zlib';
import type { SnapshotMeta } from '@cashe/raft';
import { ByteReader, ByteWriter, MalformedBytes } from './bytes.js';
import { assert } from './errors.js';
import { configurationBytes, decodeConfiguration, encodeConfiguration } from './records.js';

export const SNAPSHOT_CHUNK_BYTES_MAX: number = 256 * 1024;
export const FRAME_HEAD_BYTES = 8;
export const TRAILER_BYTES = 24;
/** The number of leading bytes that `headBytes` needs to find the header's length. */
export const HEAD_PREFIX_BYTES = 12;

const MAGIC = 0x4e534243;
const VERSION = 1;
const HEAD_FIXED_BYTES = 32;
const HEAD_BYTES_MAX = 0xffff;

export interface SnapshotHead {
  readonly group: number;
  readonly meta: SnapshotMeta;
}

export interface SnapshotTrailer {
  readonly streamBytes: number;
  readonly frameCount: number;
}

export function encodeHead(head: SnapshotHead): Uint8Array {
  const { lastIncludedIndex, lastIncludedTerm, configuration } = head.meta;
  const length = HEAD_FIXED_BYTES + configurationBytes(configuration);
  assert(length <= HEAD_BYTES_MAX, 'the configuration fits in the snapshot header');
  const writer = new ByteWriter(new Uint8Array(length));
  writer.u32(MAGIC);
  writer.u16(VERSION);
  writer.u16(length);
  writer.u32(0);
  writer.u32(head.group);
  writer.u64(lastIncludedIndex);
  writer.u64(lastIncludedTerm);
  encodeConfiguration(writer, configuration);
  writer.offset = 8;
  writer.u32(headCrc(writer.bytes));
  return writer.bytes;
}

/** Returns the length of the header that starts with `prefix`. */
export function headBytes(prefix: Uint8Array): number {
  const reader = new ByteReader(prefix);
  if (reader.u32() !== MAGIC) throw new MalformedBytes('not a snapshot');
  const version = reader.u16();
  if (version !== VERSION) throw new MalformedBytes(`snapshot version ${version} is unknown`);
  const length = reader.u16();
  if (length < HEAD_FIXED_BYTES) throw new MalformedBytes('the header is too short');
  return length;
}

export function decodeHead(bytes: Uint8Array): SnapshotHead {
  const reader = new ByteReader(bytes, 8, headBytes(bytes));
  if (reader.u32() !== headCrc(bytes)) throw new MalformedBytes('header CRC mismatch');
  const group = reader.u32();
  const lastIncludedIndex = reader.u64();
  const lastIncludedTerm = reader.u64();
  const configuration = decodeConfiguration(reader);
  return { group, meta: { lastIncludedIndex, lastIncludedTerm, configuration } };
}

/** The CRC of the whole header except the CRC field. */
function headCrc(bytes: Uint8Array): number {
  return crc32(bytes.subarray(12), crc32(bytes.subarray(0, 8)));
}

/** Encodes `chunk` as frame number `frame` in `into`, and returns a view of the frame. */
export function encodeFrame(into: Uint8Array, chunk: Uint8Array, frame: number): Uint8Array {
  const writer = new ByteWriter(into);
  writer.u32(chunk.length);
  writer.u32(crc32(chunk, frame % 2 ** 32));
  writer.raw(chunk);
  return into.subarray(0, writer.offset);
}

/** Verifies frame number `frame` at the start of `bytes` and returns a view of its chunk. */
export function decodeFrame(bytes: Uint8Array, frame: number): Uint8Array {
  const reader = new ByteReader(bytes);
  const length = reader.u32();
  const crc = reader.u32();
  if (length === 0 || length > SNAPSHOT_CHUNK_BYTES_MAX) {
    throw new MalformedBytes(`invalid chunk length ${length}`);
  }
  const chunk = reader.raw(length);
  if (crc !== crc32(chunk, frame % 2 ** 32)) throw new MalformedBytes('CRC mismatch');
  return chunk;
}

export function encodeTrailer(trailer: SnapshotTrailer): Uint8Array {
  const writer = new ByteWriter(new Uint8Array(TRAILER_BYTES));
  writer.u32(0);
  writer.u32(0);
  writer.u64(trailer.streamBytes);
  writer.u64(trailer.frameCount);
  writer.offset = 4;
  writer.u32(crc32(writer.bytes.subarray(FRAME_HEAD_BYTES)));
  return writer.bytes;
}

export function decodeTrailer(bytes: Uint8Array): SnapshotTrailer {
  const reader = new ByteReader(bytes);
  const marker = reader.u32();
  const crc = reader.u32();
  if (marker !== 0 || crc !== crc32(bytes.subarray(FRAME_HEAD_BYTES))) {
    throw new MalformedBytes('the trailer is not valid');
  }
  return { streamBytes: reader.u64(), frameCount: reader.u64() };
}
