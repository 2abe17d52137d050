/**
 * A node's own commands reach a leader in the same process as objects, beside their batch. In the
 * batch each request is a blank: zeros of its encoded size, so that all limits and quotas count it.
 * A large blank is cut short, and they add its `omittedBytes`.
 * The blanks are filled in only if the batch is forwarded.
 */
import { STALLING_BYTES_MIN } from '../limits.js';
import { KEY_TAG } from '../ops/ops.js';
import type { WriteBatch } from '../types.js';
import { allocate } from '../wire/memory.js';
import { readLength, writeVarint } from '../wire/varint.js';
import { fieldBytes } from './binary-fields.js';
import {
  type CommandRequest,
  commandRequestBytes,
  encodeCommandRequest,
  writeCommandRequest,
} from './request.js';

const zeros = new ArrayBuffer(1024);
const cutBlank = new Uint8Array(zeros);
/** By how much the three length prefixes around a request grow when its cut blank is filled. */
const PREFIX_GROWTH_BYTES_MAX = 6;
/** Up to this size a loop beats the native copy, which needs a view. */
const LOOPED_BYTES_MAX = 64;
const CRC_BYTES = 4;
const CRC_POLYNOMIAL = 0xedb88320;

/**
 * Returns the value of an `execute` op whose request travels in `WriteBatch.requests`. The caller
 * must limit the number of arguments, which the leader cannot count in a blank.
 */
export function blankFor(request: CommandRequest): Uint8Array {
  const size = commandRequestBytes(request);
  if (size <= zeros.byteLength) return new Uint8Array(zeros, 0, size);
  // Encode a very large request now, in the caller's announced pause. Encoding it when it is
  // forwarded would stall the node without one.
  return size < STALLING_BYTES_MIN ? cutBlank : encodeCommandRequest(request);
}

/** An upper bound on the bytes by which an op with this value grows if it is forwarded. */
export function omittedBytesOf(value: Uint8Array, request: CommandRequest | undefined): number {
  if (value !== cutBlank || request === undefined) return 0;
  return commandRequestBytes(request) - value.length + PREFIX_GROWTH_BYTES_MAX;
}

/** The size of a batch in limits and quotas. */
export function batchBytes({
  ops,
  omittedBytes = 0,
}: Pick<WriteBatch, 'ops' | 'omittedBytes'>): number {
  return ops.length + omittedBytes;
}

/**
 * Encodes the batch for another node. A session knows a retry by its CRC, and this node may have
 * logged the batch as the leader, or may yet. So the end of the nonce is chosen to keep the CRC.
 */
export function fillBlanks(batch: WriteBatch, crc32: (bytes: Uint8Array) => number): WriteBatch {
  const { ops, requests } = batch;
  if (requests === undefined) return batch;
  const cursor = { bytes: ops, pos: 0 };
  let filled: Uint8Array | undefined;
  let pos = 0;
  let copiedEnd = 0;
  for (const request of requests) {
    const opStart = cursor.pos;
    const opEnd = readLength(cursor, ops.length) + cursor.pos;
    const tag = ops[cursor.pos++]!;
    readLength(cursor, opEnd);
    const keyStart = cursor.pos;
    cursor.pos = opEnd;
    if (request === undefined) continue;
    const size = commandRequestBytes(request);
    // The op's fields are its key, if any, and the request, whose encoding never starts with zero.
    const field = { bytes: ops, pos: keyStart + 1 };
    const keyEnd = ops[keyStart] === KEY_TAG ? readLength(field, opEnd) + field.pos : keyStart;
    field.pos = keyEnd + 1;
    if (readLength(field, opEnd) <= 0 || ops[field.pos] !== 0) continue;
    filled ??= allocate(batchBytes(batch));
    pos = copyRange(ops, copiedEnd, opStart, filled, pos);
    const fieldsBytes = keyEnd - keyStart + fieldBytes(size);
    pos = writeVarint(fieldBytes(fieldsBytes), filled, pos);
    filled[pos] = tag;
    pos = copyRange(ops, keyStart, keyEnd + 1, filled, writeVarint(fieldsBytes, filled, pos + 1));
    pos = writeVarint(size, filled, pos);
    writeCommandRequest(request, filled, pos);
    pos += size;
    copiedEnd = opEnd;
  }
  if (filled === undefined) return { ...batch, requests: [] };
  pos = copyRange(ops, copiedEnd, ops.length - CRC_BYTES, filled, pos);
  const last = wordBetween(crc32(filled.subarray(0, pos)), crc32(ops));
  for (let at = 0; at < CRC_BYTES; at++) filled[pos++] = last >>> (8 * at);
  return { ...batch, ops: filled.subarray(0, pos), requests: [], omittedBytes: 0 };
}

/** Returns the position after the copy. */
function copyRange(
  from: Uint8Array,
  start: number,
  end: number,
  to: Uint8Array,
  pos: number,
): number {
  if (end - start > LOOPED_BYTES_MAX) to.set(from.subarray(start, end), pos);
  else for (let at = start; at < end; at++) to[pos + at - start] = from[at]!;
  return pos + end - start;
}

/** Returns the little-endian word that takes a CRC-32 to `wanted`, by running the CRC backwards. */
function wordBetween(crc: number, wanted: number): number {
  let register = ~wanted;
  for (let bit = 0; bit < 32; bit++) {
    register = register < 0 ? ((register ^ CRC_POLYNOMIAL) << 1) | 1 : register << 1;
  }
  return register ^ ~crc;
}
