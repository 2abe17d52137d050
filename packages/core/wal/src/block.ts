/**
 * The format of a WAL block, the unit of writing and syncing: a header, the payload, and zero
 * padding up to the next 4 KiB boundary.
 *
 *      0 magic u32   4 crc u32   8 salt 8 bytes   16 number u64   24 wall time ms u64
 *     32 payload length u32   36 flags u16   38 format version u16   40 payload
 *
 * The CRC covers the bytes from the salt to the end of the payload. Each segment has its own random
 * salt, so recovery cannot mistake a value stored by a client for a block.
 */
import { crc32 } from 'node:zlib';
import { ByteReader, ByteWriter } from './bytes.js';
import { assert } from './errors.js';

/** Blocks are page-aligned, so a torn write cannot damage data that was synced earlier. */
export const PAGE_BYTES = 4096;
export const BLOCK_HEADER_BYTES = 40;
export const SALT_BYTES = 8;
export const FORMAT_VERSION = 1;

const MAGIC = 0x4b4c4243;
const CRC_OFFSET = 4;
const CRC_FROM = 8;
const FLAG_CHECKPOINT = 1;
/**
 * Padding is copied from the end of this array. On shared memory, V8's `fill` is slow, and so is
 * `set` unless source and target have the same alignment.
 */
const ZEROS = new Uint8Array(PAGE_BYTES);

export interface BlockHeader {
  readonly salt: Uint8Array;
  /** Block numbers are consecutive across all segments. */
  readonly number: number;
  readonly wallTimeMs: number;
  readonly payloadBytes: number;
  /** Set on a segment's first block, which holds the state of all groups instead of changes. */
  readonly checkpoint: boolean;
}

/** The on-disk size of a block with this payload, including header and padding. */
export function blockBytes(payloadBytes: number): number {
  return Math.ceil((BLOCK_HEADER_BYTES + payloadBytes) / PAGE_BYTES) * PAGE_BYTES;
}

/**
 * Finishes the block in `buffer`, whose payload is already in place after the header: writes the
 * header and zeros the padding. Returns the bytes to write, a view of `buffer`.
 */
export function sealBlock(buffer: Uint8Array, header: BlockHeader): Uint8Array {
  const end = BLOCK_HEADER_BYTES + header.payloadBytes;
  const total = blockBytes(header.payloadBytes);
  assert(total <= buffer.length, 'a block fits its buffer');
  assert(header.salt.length === SALT_BYTES, 'a salt has eight bytes');
  const writer = new ByteWriter(buffer);
  writer.u32(MAGIC);
  writer.u32(0);
  writer.raw(header.salt);
  writer.u64(header.number);
  writer.u64(header.wallTimeMs);
  writer.u32(header.payloadBytes);
  writer.u16(header.checkpoint ? FLAG_CHECKPOINT : 0);
  writer.u16(FORMAT_VERSION);
  buffer.set(ZEROS.subarray(PAGE_BYTES - (total - end)), end);
  writer.offset = CRC_OFFSET;
  writer.u32(crc32(buffer.subarray(CRC_FROM, end)));
  return buffer.subarray(0, total);
}

/**
 * Parses the block header at the start of `bytes` without checking the CRC. Returns undefined
 * unless the magic number and the salt match and the block fits in `bytesMax`.
 */
export function peekBlock(
  bytes: Uint8Array,
  salt: Uint8Array,
  bytesMax: number,
): BlockHeader | undefined {
  if (bytes.length < BLOCK_HEADER_BYTES) return undefined;
  const reader = new ByteReader(bytes);
  if (reader.u32() !== MAGIC) return undefined;
  reader.u32();
  const found = reader.raw(SALT_BYTES);
  if (!equalBytes(found, salt)) return undefined;
  if (highHalfTooLarge(bytes, 16) || highHalfTooLarge(bytes, 24)) return undefined;
  const number = reader.u64();
  const wallTimeMs = reader.u64();
  const payloadBytes = reader.u32();
  const checkpoint = (reader.u16() & FLAG_CHECKPOINT) !== 0;
  if (blockBytes(payloadBytes) > bytesMax) return undefined;
  return { salt, number, wallTimeMs, payloadBytes, checkpoint };
}

/** Verifies the CRC of the block at the start of `bytes`, which must include the whole payload. */
export function checkBlock(bytes: Uint8Array, header: BlockHeader): boolean {
  const end = BLOCK_HEADER_BYTES + header.payloadBytes;
  if (bytes.length < end) return false;
  const stored = new ByteReader(bytes, CRC_OFFSET).u32();
  return stored === crc32(bytes.subarray(CRC_FROM, end));
}

/** The format version in a valid block's header. Recovery rejects unknown versions. */
export function blockFormatVersion(bytes: Uint8Array): number {
  return new ByteReader(bytes, 38).u16();
}

/** The payload of a valid block, as a view. */
export function blockPayload(bytes: Uint8Array, header: BlockHeader): Uint8Array {
  return bytes.subarray(BLOCK_HEADER_BYTES, BLOCK_HEADER_BYTES + header.payloadBytes);
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  return a.every((byte, i) => byte === b[i]);
}

/** Detects a corrupt 64-bit field above 2^53 - 1, which would make `ByteReader.u64` throw. */
function highHalfTooLarge(bytes: Uint8Array, offset: number): boolean {
  return new ByteReader(bytes, offset + 4).u32() >= 2 ** 21;
}
