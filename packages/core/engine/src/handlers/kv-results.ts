/** Builds the unary KV response messages from op results. */

import {
  Code,
  type CodeName,
  createPieceWriter,
  createWriter,
  Outcome,
  type Pieces,
  type Previous,
  type ReadResult,
  type WireWriter,
} from '@cashe/codec';
import type { CasheOutcome } from '../error.js';
import { CallError, type CallFailure, failureOfOp, reasonOf } from './failure.js';
import type {
  DeleteManyResult,
  DeleteResponse,
  GetAndTouchResponse,
  GetManyResponse,
  GetManyResult,
  GetResponse,
  SetManyResult,
  SetResponse,
} from './gen/messages.js';
import { type countedOf, readOf, resultsOf, type SettledOp, writtenOf } from './ops.js';

/** Room for the fields other than the value, so that the writer never grows. */
const GET_FIELDS_BYTES_MAX = 64;

export function getResponse(result: ReadResult): GetResponse {
  const { found, value, revision, version, ttlMs, loadToken } = result;
  return { found, value, revision, version, ttlMs, loadToken };
}

/** Hand-written, because the generated encoder allocates several buffers outside the pool. */
export function encodeGetResponse(response: GetResponse): Pieces {
  const writer = createPieceWriter(response.value.length + GET_FIELDS_BYTES_MAX);
  writeGetFields(writer, 1, response);
  return writer.finishPieces();
}

export function encodeGetManyResponse({ results }: GetManyResponse): Pieces {
  let bytes = 0;
  for (const { value } of results) bytes += value.length + GET_FIELDS_BYTES_MAX;
  const writer = createPieceWriter(bytes);
  for (const result of results) {
    writer.begin(1, result.value.length);
    writer.uint(1, result.code);
    writer.string(2, result.message);
    writeGetFields(writer, 3, result);
    writer.end();
  }
  return writer.finishPieces();
}

/** Writes the fields that GetResponse and GetManyResult share, numbered from `first`. */
function writeGetFields(writer: WireWriter, first: number, response: GetResponse): void {
  const { found, value, revision, version, ttlMs } = response;
  writer.bool(first, found);
  writer.bytes(first + 1, value);
  writer.uint(first + 2, revision);
  writer.uint(first + 3, version);
  if (ttlMs !== undefined) writer.uintAlways(first + 4, ttlMs);
  if (response.loadToken !== undefined) writer.string(first + 5, response.loadToken);
}

/** Throws if any key has failed, because its result would look like a miss. */
export function getManyResults(settled: readonly SettledOp[]): GetManyResult[] {
  return resultsOf<GetManyResult>(settled, {
    onSuccess: (op) => ({ code: Code.OK, message: '', ...getResponse(readOf(op).result) }),
    onFailure: (failure) => {
      throw new CallError(failure);
    },
  });
}

export function setResponse(op: SettledOp | undefined): SetResponse {
  const { revision, isApplied, previous } = writtenOf(op);
  return { revision, conditionFailed: !isApplied, previous: previousOf(previous) };
}

export function deleteResponse(op: SettledOp | undefined): DeleteResponse {
  const { found, revision, isApplied, previous } = writtenOf(op);
  return { found, revision, conditionFailed: !isApplied, previous: previousOf(previous) };
}

export function getAndTouchResponse(op: SettledOp | undefined): GetAndTouchResponse {
  const { found, previous } = writtenOf(op);
  return { found, value: noBytes, revision: 0, ...previousOf(previous) };
}

/** Encodes an IncrementResponse by hand: the generated encoder loses precision above 2^53. */
export function encodeCounted(counted: ReturnType<typeof countedOf>): Uint8Array {
  const { count, isApplied, revision, ttlMs } = counted;
  const writer = createWriter();
  if (count !== 0) writer.int64Always(1, count);
  if (ttlMs !== undefined) writer.uintAlways(2, ttlMs);
  writer.uint(3, revision);
  writer.bool(4, !isApplied);
  return writer.finish();
}

const noBytes = Buffer.allocUnsafe(0);

function previousOf(previous: Previous | undefined): SetResponse['previous'] {
  return previous && { value: previous.value, revision: previous.revision };
}

export function setManyResults(settled: readonly SettledOp[]): SetManyResult[] {
  requireServed(settled, 0);
  return resultsOf<SetManyResult>(settled, {
    onSuccess: (op) => succeeded(setResponse(op)),
    onFailure: (failure) => ({ ...unwritten, ...rejection(failure) }),
  });
}

/** The first `keyCount` ops are plain keys, whose callers might ignore the per-key results. */
export function deleteManyResults(
  settled: readonly SettledOp[],
  keyCount: number,
): DeleteManyResult[] {
  requireServed(settled, keyCount);
  return resultsOf<DeleteManyResult>(settled, {
    onSuccess: (op) => succeeded(deleteResponse(op)),
    onFailure: (failure) => ({ found: false, ...unwritten, ...rejection(failure) }),
  });
}

/** The errors that concern one write, rather than the state of its shard. */
const REJECTIONS: ReadonlySet<CallFailure['code']> = new Set([
  'INVALID_ARGUMENT',
  'TOO_LARGE',
  'PERMISSION_DENIED',
  'RESOURCE_EXHAUSTED',
]);

/**
 * Fails the call if a shard has not served one of its writes, or has rejected one of the first
 * `requiredCount` writes. Clients notice and retry a failed call, but can overlook a failed entry
 * of a successful call.
 */
function requireServed(settled: readonly SettledOp[], requiredCount: number): void {
  for (const [index, op] of settled.entries()) {
    if (op.kind !== 'failed') continue;
    const failure = failureOfOp(op.error);
    const isRejection = REJECTIONS.has(failure.code);
    if (isRejection && index >= requiredCount) continue;
    if (settled.every((one) => one.kind === 'failed' && one.error.outcome === 'notCommitted')) {
      throw new CallError(failure);
    }
    // gRPC would retry UNAVAILABLE, and so repeat the writes that have taken effect.
    const code = isRejection ? failure.code : 'UNKNOWN_OUTCOME';
    const message = `${failure.message}; some writes of the call may have taken effect`;
    throw new CallError({ code, outcome: 'unknown', message });
  }
}

const unwritten: SetResponse = { revision: 0, conditionFailed: false, previous: undefined };

type Status = Omit<SetManyResult, keyof SetResponse>;

/** Adds the fields in place, because V8 is several times slower if it spreads two objects. */
function succeeded<Response>(response: Response): Response & Status {
  const result = response as Response & Status;
  result.code = Code.OK;
  result.message = '';
  result.outcome = Outcome.UNSPECIFIED;
  return result;
}

function rejection(failure: CallFailure): Status {
  const { code, message, outcome } = failure;
  const reason = reasonOf(failure);
  return { code: Code[code as CodeName], message, outcome: outcomeNumber(outcome), reason };
}

function outcomeNumber(outcome: CasheOutcome): Outcome {
  if (outcome === 'committed') return Outcome.COMMITTED;
  return outcome === 'notCommitted' ? Outcome.NOT_COMMITTED : Outcome.UNKNOWN;
}
