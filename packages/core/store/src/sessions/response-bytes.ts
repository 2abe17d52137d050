import type { BatchResponse } from '../types.js';

/**
 * Bytes that a session counts against `sessionBytesMax`, excluding its owner's name. Fixed, so that
 * all replicas agree.
 */
export const SESSION_OVERHEAD_BYTES = 128;
const RESPONSE_OVERHEAD_BYTES = 48;
const EXCEPTION_OVERHEAD_BYTES = 16;
const COUNTED_BYTES = 32;
const PREVIOUS_OVERHEAD_BYTES = 96;

/** Returns the bytes that a cached response counts against `sessionBytesMax`. */
export function responseBytes(response: BatchResponse): number {
  let bytes = RESPONSE_OVERHEAD_BYTES;
  for (const exception of response.exceptions) {
    bytes += EXCEPTION_OVERHEAD_BYTES + exception.message.length;
    if (exception.counted !== undefined) bytes += COUNTED_BYTES;
    bytes += exception.result?.length ?? 0;
    const { previous } = exception;
    if (previous !== undefined) bytes += PREVIOUS_OVERHEAD_BYTES + previous.value.length;
  }
  return bytes;
}

/**
 * Returns the size of the response cache at which writes that return the previous value are
 * rejected. The rest of the limit is left for other writes.
 */
export function mostWithPrevious(sessionBytesMax: number): number {
  return sessionBytesMax * 0.75;
}
