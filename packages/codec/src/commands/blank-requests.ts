/**
 * A node's own commands reach a leader in the same process as objects, beside their batch. In the
 * batch each request is a blank: zeros of its encoded size, so that all limits and quotas count it.
 * The blanks are filled in only if the batch is forwarded.
 */
import { STALLING_BYTES_MIN, TAG_BYTES } from '../limits.js';
import type { WriteBatch } from '../types.js';
import { readLength } from '../wire/varint.js';
import {
  type CommandRequest,
  commandRequestBytes,
  encodeCommandRequest,
  writeCommandRequest,
} from './request.js';

const zeros = new ArrayBuffer(256 * 1024);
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
  return size < STALLING_BYTES_MIN ? new Uint8Array(size) : encodeCommandRequest(request);
}

/**
 * Encodes the batch for another node. A session knows a retry by its CRC, and this node may have
 * logged the batch as the leader, or may yet. So the end of the nonce is chosen to keep the CRC.
 */
export function fillBlanks(
  { ops, requests = [] }: WriteBatch,
  crc32: (bytes: Uint8Array) => number,
): void {
  const cursor = { bytes: ops, pos: 0 };
  let crc: number | undefined;
  for (const request of requests) {
    const length = readLength(cursor, ops.length - TAG_BYTES);
    cursor.pos += length;
    if (request === undefined) continue;
    // The request is the op's last field. An encoded one never starts with zero.
    const start = cursor.pos - commandRequestBytes(request);
    if (ops[start] !== 0) continue;
    crc ??= crc32(ops);
    writeCommandRequest(request, ops, start);
  }
  if (crc === undefined) return;
  const end = ops.length - CRC_BYTES;
  const last = wordBetween(crc32(ops.subarray(0, end)), crc);
  for (let at = 0; at < CRC_BYTES; at++) ops[end + at] = last >>> (8 * at);
}

/** Returns the little-endian word that takes a CRC-32 to `wanted`, by running the CRC backwards. */
function wordBetween(crc: number, wanted: number): number {
  let register = ~wanted;
  for (let bit = 0; bit < 32; bit++) {
    register = register < 0 ? ((register ^ CRC_POLYNOMIAL) << 1) | 1 : register << 1;
  }
  return register ^ ~crc;
}
