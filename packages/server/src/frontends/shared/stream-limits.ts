/**
 * The size limits of one Session stream. An SDK from before log format 17 drops its connection on a
 * message above 8 MiB, so it gets lower limits, and an error for a result that exceeds them.
 */
import {
  bytesOfBinary,
  Code,
  deriveLimits,
  ENTRY_BYTES_FLOOR,
  encodeCommandResult,
  type Limits,
  type OpException,
  Outcome,
  type ReadResult,
  type SessionResponse,
  WHOLE_VALUE_BYTES_MAX,
} from '@cashe/codec';

/** The limits for a client that does not accept large messages. */
export function smallMessageLimits(limits: Limits): Limits {
  const { valueBytesMax, opBytesMax, batchBytesMax } = deriveLimits(
    Math.min(limits.valueBytesMax, WHOLE_VALUE_BYTES_MAX),
  );
  return { ...limits, valueBytesMax, opBytesMax, batchBytesMax };
}

/** Above this, doubling a batch's charge could keep it from ever fitting the node's quota. */
const SURCHARGE_BYTES_MAX = 16 * 1024 * 1024;

/**
 * What a batch counts against the node's quota of bytes in flight. A large one counts double,
 * because its parts are in the log at the same time, which matters on a node with little memory.
 */
export function loadOf(bytes: number): number {
  return bytes > ENTRY_BYTES_FLOOR ? bytes + Math.min(bytes, SURCHARGE_BYTES_MAX) : bytes;
}

export function haveSameSizes(one: Limits, other: Limits): boolean {
  return (
    one.valueBytesMax === other.valueBytesMax &&
    one.keyBytesMax === other.keyBytesMax &&
    one.opBytesMax === other.opBytesMax
  );
}

/** The bytes of results that such a client accepts in one response, excluding framing. */
const RESULT_BYTES_MAX = WHOLE_VALUE_BYTES_MAX + 16 * 1024;
const ADVICE = 'this client accepts at most 8 MiB in a response: upgrade @cashe/client';
const noValue = new Uint8Array(0);

/** Replaces the results that a client which does not accept large messages could not receive. */
export function withSmallResults(response: SessionResponse): SessionResponse {
  if (response.kind === 'read' && response.results.some(isTooLarge)) {
    const results = response.results.map((one) => (isTooLarge(one) ? tooLarge(one) : one));
    return { ...response, results };
  }
  if (response.kind !== 'write') return response;
  const exceptions = withinLimit(response.exceptions);
  if (!exceptions.some(({ code }) => code === Code.UNKNOWN_OUTCOME)) {
    return exceptions === response.exceptions ? response : { ...response, exceptions };
  }
  // Such a client would report the op as not committed, and miscount the later ops' revisions.
  const message = `the batch has run, but a previous value is too large: ${ADVICE}`;
  const failure = { code: Code.UNAVAILABLE, outcome: Outcome.UNKNOWN, message };
  return { ...response, ...failure, firstRevision: 0, exceptions: [] };
}

function withinLimit(exceptions: readonly OpException[]): readonly OpException[] {
  let bytes = 0;
  for (const exception of exceptions) bytes += payloadBytes(exception);
  if (bytes <= RESULT_BYTES_MAX) return exceptions;
  let bytesLeft = RESULT_BYTES_MAX;
  return exceptions.map((exception) => {
    if (payloadBytes(exception) > bytesLeft) return withoutPayload(exception);
    bytesLeft -= payloadBytes(exception);
    return exception;
  });
}

function isTooLarge({ value }: ReadResult): boolean {
  return value.length > RESULT_BYTES_MAX;
}

function tooLarge(result: ReadResult): ReadResult {
  const message = `the result has ${result.value.length} bytes, but ${ADVICE}`;
  return { ...result, found: false, value: noValue, code: Code.TOO_LARGE, message };
}

function payloadBytes({ previous, result }: OpException): number {
  return (previous?.value.length ?? 0) + (result?.length ?? 0);
}

function withoutPayload({ previous, result, ...exception }: OpException): OpException {
  if (result === undefined) return { ...exception, code: Code.UNKNOWN_OUTCOME };
  const replies = [`-REPLYLOST the command has run, but ${ADVICE}\r\n`];
  const lost = bytesOfBinary(encodeCommandResult({ replies, missingScripts: [] }));
  return { ...exception, result: lost };
}
