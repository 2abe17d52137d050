/**
 * A HyperLogLog is a string in Redis's format, so that it can be copied between the two. See
 * docs/internals/formats.md#encodings-of-the-collection-types.
 */
import { type Bytes, binaryOf } from '@cashe/codec';
import { CommandError } from '../errors.js';
import type { ByteEdits } from '../strings/byte-edits.js';
import { REGISTER_COUNT } from './estimate.js';

const MAGIC = 'HYLL';
const [DENSE, SPARSE] = ['\0', '\x01'];
const HEADER_BYTES = 16;
/** The header ends with a cached count, little-endian. Its highest bit marks it as outdated. */
const CACHE_AT = 8;
const OUTDATED = 0x80;
const REGISTER_BITS = 6;
const REGISTER_MASK = 0x3f;
const DENSE_BYTES = HEADER_BYTES + (REGISTER_COUNT * REGISTER_BITS) / 8;

/** Redis's default for `hll-sparse-max-bytes`. */
const SPARSE_BYTES_MAX = 3000;
const SPARSE_RANK_MAX = 32;
const [LONG_ZEROS, RANKS] = [0x40, 0x80];
const SHORT_ZEROS_MAX = 64;
const RANKS_RUN_MAX = 4;

const INVALID = 'WRONGTYPE Key is not a valid HyperLogLog string value.';
const CORRUPT = 'INVALIDOBJ Corrupted HLL object detected';

/** Throws unless the string has the header of a HyperLogLog. */
export function checkHeader(value: Bytes): void {
  const isWhole = isDense(value) ? value.length === DENSE_BYTES : value[MAGIC.length] === SPARSE;
  if (!isWhole || value.length < HEADER_BYTES || !value.startsWith(MAGIC)) {
    throw new CommandError(INVALID);
  }
}

export function isDense(value: Bytes): boolean {
  return value[MAGIC.length] === DENSE;
}

/** Returns the count that Redis has cached in the header, unless it is outdated. */
export function cachedCount(value: Bytes): bigint | undefined {
  if (value.charCodeAt(HEADER_BYTES - 1) & OUTDATED) return undefined;
  let count = 0n;
  for (let at = HEADER_BYTES - 1; at >= CACHE_AT; at--) {
    count = (count << 8n) | BigInt(value.charCodeAt(at));
  }
  return count;
}

/** Raises each of `registers` to the value's register of the same index. */
export function mergeInto(registers: Uint8Array, value: Bytes): void {
  if (isDense(value)) mergeDense(registers, value);
  else mergeSparse(registers, value);
}

/** Three bytes hold four registers, lowest bits first. */
function mergeDense(registers: Uint8Array, value: Bytes): void {
  for (let at = HEADER_BYTES, index = 0; at < DENSE_BYTES; at += 3) {
    let word =
      value.charCodeAt(at) | (value.charCodeAt(at + 1) << 8) | (value.charCodeAt(at + 2) << 16);
    for (const end = index + 4; index < end; index++, word >>= REGISTER_BITS) {
      registers[index] = Math.max(registers[index]!, word & REGISTER_MASK);
    }
  }
}

function mergeSparse(registers: Uint8Array, value: Bytes): void {
  let index = 0;
  for (let at = HEADER_BYTES; at < value.length; at++) {
    if (index >= REGISTER_COUNT) throw new CommandError(CORRUPT);
    const code = value.charCodeAt(at);
    if (code < LONG_ZEROS) index += code + 1;
    else if (code < RANKS) index += (code - LONG_ZEROS) * 256 + value.charCodeAt(++at) + 1;
    else {
      const rank = ((code - RANKS) >> 2) + 1;
      for (const end = index + (code & 3) + 1; index < end; index++) {
        if (rank > registers[index]!) registers[index] = rank;
      }
    }
  }
  if (index !== REGISTER_COUNT) throw new CommandError(CORRUPT);
}

/** Raises one register of a dense value in place, if it is below `rank`. */
export function raiseDense(edits: ByteEdits, index: number, rank: number): void {
  const at = HEADER_BYTES + ((index * REGISTER_BITS) >> 3);
  const shift = (index * REGISTER_BITS) & 7;
  const word = edits.get(at) | (edits.get(at + 1) << 8);
  if (((word >> shift) & REGISTER_MASK) >= rank) return;
  const raised = (word & ~(REGISTER_MASK << shift)) | (rank << shift);
  edits.set(at, raised & 0xff);
  if (shift + REGISTER_BITS > 8) edits.set(at + 1, raised >> 8);
  edits.set(HEADER_BYTES - 1, edits.get(HEADER_BYTES - 1) | OUTDATED);
}

/** Uses the sparse encoding if it is allowed and small enough. */
export function encode(registers: Uint8Array, mayBeSparse: boolean): Bytes {
  const sparse = mayBeSparse ? sparseBody(registers) : undefined;
  const header = (MAGIC + (sparse === undefined ? DENSE : SPARSE)).padEnd(HEADER_BYTES - 1, '\0');
  return header + String.fromCharCode(OUTDATED) + binaryOf(sparse ?? denseBody(registers));
}

function denseBody(registers: Uint8Array): Uint8Array {
  const body = new Uint8Array(DENSE_BYTES - HEADER_BYTES);
  for (let at = 0, index = 0; index < REGISTER_COUNT; ) {
    let word = 0;
    for (let shift = 0; shift < 24; shift += REGISTER_BITS) word |= registers[index++]! << shift;
    for (let shift = 0; shift < 24; shift += 8) body[at++] = word >> shift;
  }
  return body;
}

function sparseBody(registers: Uint8Array): Uint8Array | undefined {
  const codes: number[] = [];
  for (let index = 0; index < REGISTER_COUNT; ) {
    const rank = registers[index]!;
    const limit = Math.min(REGISTER_COUNT, rank === 0 ? REGISTER_COUNT : index + RANKS_RUN_MAX);
    const start = index++;
    while (index < limit && registers[index] === rank) index++;
    const repeats = index - start - 1;
    if (rank > 0) codes.push(RANKS | ((rank - 1) << 2) | repeats);
    else if (repeats < SHORT_ZEROS_MAX) codes.push(repeats);
    else codes.push(LONG_ZEROS | (repeats >> 8), repeats & 0xff);
    if (rank > SPARSE_RANK_MAX || HEADER_BYTES + codes.length > SPARSE_BYTES_MAX) return undefined;
  }
  return Uint8Array.from(codes);
}
