/**
 * A node's own commands reach a leader in the same process as objects, beside their batch. In the
 * batch each request is a blank: zeros of its encoded size, so that all limits and quotas count it.
 * The blanks are filled in only if the batch is forwarded.
 */
import { TAG_BYTES } from '../limits.js';
import type { WriteBatch } from '../types.js';
import { allocate } from '../wire/memory.js';
import { readLength } from '../wire/varint.js';
import {
  type CommandRequest,
  commandRequestBytes,
  encodeCommandRequest,
  writeCommandRequest,
} from './request.js';

/** A larger request is encoded, because the leader counts its arguments in the bytes. */
const BLANK_BYTES_MAX = 256 * 1024;
const zeros = new ArrayBuffer(BLANK_BYTES_MAX);
const CRC_BYTES = 4;
const CRC_POLYNOMIAL = 0xedb88320;

/** Returns the value of an `execute` op whose request travels in `WriteBatch.requests`. */
export function blankFor(request: CommandRequest): Uint8Array {
  const size = commandRequestBytes(request);
  return size > BLANK_BYTES_MAX ? encodeCommandRequest(request) : new Uint8Array(zeros, 0, size);
}

/**
 * Returns the batch for another node. A session knows a retry by its CRC, and this node may have
 * logged the batch as the leader, or may yet. So the end of the nonce is chosen to keep the CRC.
 */
export function fillBlanks(batch: WriteBatch, crc32: (bytes: Uint8Array) => number): WriteBatch {
  const cursor = { bytes: batch.ops, pos: 0 };
  let ops: Uint8Array | undefined;
  for (const request of batch.requests ?? []) {
    const length = readLength(cursor, batch.ops.length - TAG_BYTES);
    cursor.pos += length;
    if (request === undefined) continue;
    // The request is the op's last field. An encoded one never starts with zero.
    const start = cursor.pos - commandRequestBytes(request);
    if (batch.ops[start] !== 0) continue;
    if (ops === undefined) {
      ops = allocate(batch.ops.length);
      ops.set(batch.ops);
    }
    writeCommandRequest(request, ops, start);
  }
  if (ops === undefined) return batch;
  const end = ops.length - CRC_BYTES;
  const last = wordBetween(crc32(ops.subarray(0, end)), crc32(batch.ops));
  for (let at = 0; at < CRC_BYTES; at++) ops[end + at] = last >>> (8 * at);
  return { ...batch, ops, requests: [] };
}

/** Returns the little-endian word that takes a CRC-32 to `wanted`, by running the CRC backwards. */
function wordBetween(crc: number, wanted: number): number {
  let register = ~wanted;
  for (let bit = 0; bit < 32; bit++) {
    register = register < 0 ? ((register ^ CRC_POLYNOMIAL) << 1) | 1 : register << 1;
  }
  return register ^ ~crc;
}
