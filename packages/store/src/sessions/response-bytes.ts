import type { BatchResponse } from '../types.js';

/** Logical cost of a session beside its owner's name; constants, as for records (R14, R18). */
export const SESSION_OVERHEAD_BYTES = 128;
const RESPONSE_OVERHEAD_BYTES = 48;
const EXCEPTION_OVERHEAD_BYTES = 16;
const COUNTED_BYTES = 32;
const PREVIOUS_OVERHEAD_BYTES = 96;

/** Logical bytes of a remembered answer. */
export function answerBytes(answer: BatchResponse): number {
  let bytes = RESPONSE_OVERHEAD_BYTES;
  for (const exception of answer.exceptions) {
    bytes += EXCEPTION_OVERHEAD_BYTES + exception.message.length;
    if (exception.counted !== undefined) bytes += COUNTED_BYTES;
    bytes += exception.result?.length ?? 0;
    const { previous } = exception;
    if (previous !== undefined) bytes += PREVIOUS_OVERHEAD_BYTES + previous.value.length;
  }
  return bytes;
}

/** What sessions may remember, of so much, while values are added that writes found. */
export function mostWithPrevious(sessionBytesMax: number): number {
  return sessionBytesMax * 0.75;
}
