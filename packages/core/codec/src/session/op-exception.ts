/** Converts a per-op result to and from the flat fields of its message, `OpException`. */
import { CodecError } from '../errors.js';
import { type Count, countOfText } from '../ops/counter.js';
import type { OpException, OpPayload } from '../types.js';

type Writable<T> = { -readonly [Name in keyof T]: T[Name] };

interface ExceptionFields extends Omit<OpException, keyof OpPayload> {
  readonly count: string;
  readonly ttlMs: number | undefined;
  readonly previous: Uint8Array | undefined;
  readonly previousRevision: number;
  readonly result: Uint8Array | undefined;
}

export function exceptionFields(exception: OpException): ExceptionFields {
  const { index, code, message, revision, counted, previous, result } = exception;
  return {
    index,
    code,
    message,
    revision,
    count: counted === undefined ? '' : String(counted.count),
    ttlMs: counted?.ttlMs,
    previous: previous?.value,
    previousRevision: previous?.revision ?? 0,
    result,
  };
}

export function exceptionOf(fields: ExceptionFields): OpException {
  const { index, code, message, revision, count, ttlMs, result } = fields;
  const counted = count === '' ? undefined : { count: parseCounter(count), ttlMs };
  const previous = fields.previous && { value: fields.previous, revision: fields.previousRevision };
  return withPayload({ index, code, message, revision }, { counted, previous, result });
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
  // Object spreads here would triple the time to decode a result.
  const copy: Writable<OpException> = Object.assign({}, exception);
  if (counted !== undefined) copy.counted = counted;
  if (previous !== undefined) copy.previous = previous;
  if (result !== undefined) copy.result = result;
  return copy;
}

function parseCounter(text: string): Count {
  const count = countOfText(text);
  if (count === undefined) throw new CodecError('a counter is not a 64-bit integer');
  return count;
}
