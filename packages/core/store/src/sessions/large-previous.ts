/**
 * A value may be larger than a shard's whole session table. So a large previous value is always
 * returned, but cached for retries only while the table has room to spare. See
 * docs/internals/requests.md#large-payloads.
 */
import { Code, type OpException, type Settings, WHOLE_VALUE_BYTES_MAX } from '@cashe/codec';
import type { BatchResponse } from '../types.js';
import { noRoomForPrevious, previousLost } from './results.js';

const SMALL_BYTES_MAX: number = 1024 * 1024;
/** A batch with the most small values thus takes a quarter of the table. */
const SMALL_PART_MAX = 1 / 16;
/** Large values are cached while the table stays below this part of its limit. */
const FILLED_PART_MAX = 1 / 2;

/**
 * Returns the size up to which a previous value is always cached. A cluster whose limit on values
 * is at most WHOLE_VALUE_BYTES_MAX caches all, because stored logs must replay to the same state.
 */
export function smallPreviousBytesMax(valueBytesMax: number, sessionBytesMax: number): number {
  if (valueBytesMax <= WHOLE_VALUE_BYTES_MAX) return Number.POSITIVE_INFINITY;
  return Math.min(SMALL_BYTES_MAX, sessionBytesMax * SMALL_PART_MAX);
}

/** Returns the response with an error in place of each large value that is not to be cached. */
export function responseToCache(
  response: BatchResponse,
  { sessionBytesMax, valueBytesMax }: Settings,
  heldBytes: number,
): BatchResponse {
  const smallBytesMax = smallPreviousBytesMax(valueBytesMax, sessionBytesMax);
  if (response.exceptions.every((one) => previousBytes(one) <= smallBytesMax)) return response;
  let freeBytes = sessionBytesMax * FILLED_PART_MAX - heldBytes;
  const exceptions = response.exceptions.map((exception) => {
    const bytes = previousBytes(exception);
    if (bytes > smallBytesMax && bytes > freeBytes) {
      // Clients count a revision for UNKNOWN_OUTCOME, and a failed condition has taken none.
      const { index, code, revision } = exception;
      return code === Code.OK
        ? { index, code: Code.UNKNOWN_OUTCOME, message: previousLost, revision }
        : { index, code: Code.RESOURCE_EXHAUSTED, message: noRoomForPrevious, revision: 0 };
    }
    freeBytes -= bytes;
    return exception;
  });
  const isWhole = exceptions.every((one, at) => one === response.exceptions[at]);
  return isWhole ? response : { ...response, exceptions };
}

function previousBytes({ previous }: OpException): number {
  return previous?.value.length ?? 0;
}
