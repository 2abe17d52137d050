/** Codec of response bodies, shared by SessionResponse and ForwardResponse. */
import { Code, Outcome } from '../code.js';
import { CodecError } from '../errors.js';
import { BATCH_OPS_MAX } from '../limits.js';
import { type Count, countOfText } from '../ops/counter.js';
import type {
  OpException,
  OpPayload,
  ReadResponse,
  ReadResult,
  SessionCallResponse,
  WriteResponse,
} from '../types.js';
import { readCode, readOutcome } from '../wire/enums.js';
import { utf8Bytes } from '../wire/utf8.js';
import { varintBytes } from '../wire/varint.js';
import type { WireReader } from '../wire/wire-reader.js';
import type { WireWriter } from '../wire/wire-writer.js';

/** Upper bound on a response's encoded size, excluding its strings and lists. */
const RESPONSE_BASE_BYTES_MAX = 64;
const EXCEPTION_BASE_BYTES_MAX = 80;

export function writeResponseBytesMax(response: WriteResponse): number {
  let bytes = RESPONSE_BASE_BYTES_MAX + utf8Bytes(response.message);
  for (const { message, previous, result } of response.exceptions) {
    const payloadBytes = (previous?.value.length ?? 0) + (result?.length ?? 0);
    bytes += EXCEPTION_BASE_BYTES_MAX + utf8Bytes(message) + payloadBytes;
  }
  return bytes;
}

export function writeWriteResponse(writer: WireWriter, response: WriteResponse): void {
  writer.uint(1, response.transmission);
  writer.uint(2, response.code);
  writer.uint(3, response.outcome);
  writer.string(4, response.message);
  writer.uint(5, response.firstRevision);
  for (const exception of response.exceptions) writeException(writer, 6, exception);
}

/** Writes a per-op result. Snapshots use the same encoding for cached responses. */
export function writeException(writer: WireWriter, field: number, exception: OpException): void {
  const { index, code, message, revision, counted, previous, result } = exception;
  writer.begin(field, (previous?.value ?? result)?.length);
  writer.uint(1, index);
  writer.uint(2, code);
  writer.string(3, message);
  writer.uint(4, revision);
  if (counted !== undefined) {
    writer.string(5, String(counted.count));
    if (counted.ttlMs !== undefined) writer.uintAlways(6, counted.ttlMs);
  }
  if (previous !== undefined) {
    writer.bytesAlways(7, previous.value);
    writer.uint(8, previous.revision);
  }
  if (result !== undefined) writer.bytesAlways(17, result);
  writer.end();
}

export function readWriteResponse(reader: WireReader): WriteResponse {
  const exceptions: OpException[] = [];
  let transmission = 0;
  let code: Code = Code.UNSPECIFIED;
  let outcome: Outcome = Outcome.UNSPECIFIED;
  let message = '';
  let firstRevision = 0;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) transmission = reader.uint();
    else if (tag === 0x10) code = readCode(reader.uint());
    else if (tag === 0x18) outcome = readOutcome(reader.uint());
    else if (tag === 0x22) message = reader.string();
    else if (tag === 0x28) firstRevision = reader.uint();
    else if (tag === 0x32) exceptions.push(readException(reader, exceptions.length));
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { kind: 'write', transmission, code, outcome, message, firstRevision, exceptions };
}

function readException(reader: WireReader, count: number): OpException {
  checkCount(count);
  let index = 0;
  let code: Code = Code.UNSPECIFIED;
  let message = '';
  let revision = 0;
  let countText = '';
  let ttlMs: number | undefined;
  let result: Uint8Array | undefined;
  let value: Uint8Array | undefined;
  let valueRevision = 0;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) index = reader.uint32();
    else if (tag === 0x10) code = readCode(reader.uint());
    else if (tag === 0x1a) message = reader.string();
    else if (tag === 0x20) revision = reader.uint();
    else if (tag === 0x2a) countText = reader.string();
    else if (tag === 0x30) ttlMs = reader.uint();
    else if (tag === 0x3a) value = reader.view();
    else if (tag === 0x40) valueRevision = reader.uint();
    else if (tag === 0x8a) result = reader.view();
    else reader.skip(tag);
  }
  reader.leave(outer);
  const counted = countText === '' ? undefined : { count: parseCounter(countText), ttlMs };
  const previous = value && { value, revision: valueRevision };
  return withPayload({ index, code, message, revision }, { counted, previous, result });
}

/** Parses the counter in a per-op result, from a response or a snapshot. */
export function parseCounter(text: string): Count {
  const count = countOfText(text);
  if (count === undefined) throw new CodecError('a counter is not a 64-bit integer');
  return count;
}

/** Attaches the defined payload fields to a per-op result. Most results have none. */
export function withPayload(
  exception: OpException,
  {
    counted,
    previous,
    result,
  }: { readonly [Name in keyof OpPayload]: OpPayload[Name] | undefined },
): OpException {
  if (counted === undefined && previous === undefined && result === undefined) return exception;
  const payload = { ...(counted && { counted }), ...(previous && { previous }) };
  return { ...exception, ...payload, ...(result && { result }) };
}

/**
 * Returns a ReadResult's exact encoded size. With it the writer reserves the right length prefix
 * and does not have to shift the value afterwards.
 */
function resultBytes(result: ReadResult): number {
  const { value, revision, version, ttlMs, code, message } = result;
  let bytes = result.found ? 2 : 0;
  if (value.length > 0) bytes += 1 + varintBytes(value.length) + value.length;
  if (revision > 0) bytes += 1 + varintBytes(revision);
  if (version > 0) bytes += 1 + varintBytes(version);
  if (ttlMs !== undefined) bytes += 1 + varintBytes(ttlMs);
  if (code > 0) bytes += 1 + varintBytes(code);
  if (message === '') return bytes;
  const messageBytes = utf8Bytes(message);
  return bytes + 1 + varintBytes(messageBytes) + messageBytes;
}

const RESULT_FRAMING_BYTES_MAX = 6;

export function readResponseBytesMax(response: ReadResponse): number {
  let bytes = RESPONSE_BASE_BYTES_MAX + utf8Bytes(response.message);
  for (const result of response.results) bytes += RESULT_FRAMING_BYTES_MAX + resultBytes(result);
  return bytes;
}

export function writeReadResponse(writer: WireWriter, response: ReadResponse): void {
  writer.uint(1, response.transmission);
  writer.uint(2, response.code);
  writer.string(3, response.message);
  writer.uint(4, response.revision);
  writer.uint(5, response.ageMs);
  for (const result of response.results) writeResult(writer, result);
}

function writeResult(writer: WireWriter, result: ReadResult): void {
  writer.begin(6, resultBytes(result));
  writer.bool(1, result.found);
  writer.bytes(2, result.value);
  writer.uint(3, result.revision);
  writer.uint(4, result.version);
  if (result.ttlMs !== undefined) writer.uintAlways(5, result.ttlMs);
  writer.uint(6, result.code);
  writer.string(7, result.message);
  writer.end();
}

export function readReadResponse(reader: WireReader): ReadResponse {
  const results: ReadResult[] = [];
  let transmission = 0;
  let code: Code = Code.UNSPECIFIED;
  let message = '';
  let revision = 0;
  let ageMs = 0;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) transmission = reader.uint();
    else if (tag === 0x10) code = readCode(reader.uint());
    else if (tag === 0x1a) message = reader.string();
    else if (tag === 0x20) revision = reader.uint();
    else if (tag === 0x28) ageMs = reader.uint32();
    else if (tag === 0x32) results.push(readResult(reader, results.length));
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { kind: 'read', transmission, code, message, revision, ageMs, results };
}

function readResult(reader: WireReader, count: number): ReadResult {
  checkCount(count);
  let found = false;
  let value: Uint8Array | undefined;
  let revision = 0;
  let version = 0;
  let ttlMs: number | undefined;
  let code: Code = Code.UNSPECIFIED;
  let message = '';
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) found = reader.bool();
    else if (tag === 0x12) value = reader.view();
    else if (tag === 0x18) revision = reader.uint();
    else if (tag === 0x20) version = reader.uint();
    else if (tag === 0x28) ttlMs = reader.uint();
    else if (tag === 0x30) code = readCode(reader.uint());
    else if (tag === 0x3a) message = reader.string();
    else reader.skip(tag);
  }
  reader.leave(outer);
  value ??= reader.bytes.subarray(0, 0);
  return { found, value, revision, version, ttlMs, code, message };
}

export function writeSessionCallResponse(writer: WireWriter, response: SessionCallResponse): void {
  writer.uint(1, response.transmission);
  writer.uint(2, response.code);
  writer.string(3, response.message);
  writer.uint(4, response.session);
}

export function readSessionCallResponse(reader: WireReader): SessionCallResponse {
  let transmission = 0;
  let code: Code = Code.UNSPECIFIED;
  let message = '';
  let session = 0;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) transmission = reader.uint();
    else if (tag === 0x10) code = readCode(reader.uint());
    else if (tag === 0x1a) message = reader.string();
    else if (tag === 0x20) session = reader.uint();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { kind: 'session', transmission, code, message, session };
}

/** A response cannot have more results than a batch can have ops. */
function checkCount(count: number): void {
  if (count === BATCH_OPS_MAX)
    throw new CodecError(`a response has more than ${BATCH_OPS_MAX} results`);
}
