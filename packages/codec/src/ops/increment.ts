/** What an increment adds, and where it stops, as bytes inside its op (R53). */

import { CodecError } from '../errors.js';
import { INTEGER_MAX } from '../limits.js';
import { WireReader } from '../wire/wire-reader.js';
import { WireWriter } from '../wire/wire-writer.js';
import { COUNT_MAX, COUNT_MIN, type Count, countOfText } from './counter.js';

/** What is undefined was not stated. */
export interface IncrementInput {
  /** Added to the count; default 1. */
  readonly by?: Count | undefined;
  /** The count of a key that does not exist; default 0. */
  readonly initial?: Count | undefined;
  /** A result outside of these changes nothing. */
  readonly min?: Count | undefined;
  readonly max?: Count | undefined;
  /** The time to live is also for a key that exists. */
  readonly renewTtl?: boolean | undefined;
}

export type Step = {
  readonly [Field in keyof IncrementInput]-?: NonNullable<IncrementInput[Field]>;
};

/** In the order of their field numbers, from 1; `renewTtl` follows them. */
const numbers = ['by', 'initial', 'min', 'max'] as const;
const RENEW_TTL = 5;
/** A number beyond 2^53 - 1, or below 0, has as many bytes with its tag. */
const LARGE_NUMBER_BYTES = 9;

/** What is wrong with it; undefined: nothing. */
export function stepError(step: IncrementInput): string | undefined {
  const wrong = numbers.find((name) => !isCount(step[name]));
  if (wrong !== undefined) {
    return `${wrong} is an integer from -(2^53 - 1) to 2^53 - 1, or a bigint of 64 bits`;
  }
  return minOf(step) > maxOf(step) ? 'min is larger than max' : undefined;
}

function isCount(value: Count | undefined): boolean {
  if (typeof value === 'bigint') return value >= COUNT_MIN && value <= COUNT_MAX;
  return value === undefined || Number.isSafeInteger(value);
}

/**
 * Whether it counts in 64 bits, which one of its numbers says that is beyond 2^53 - 1. For others
 * there are no such counts, as there were none for older releases (R12), and no program gets a
 * number that it would round.
 */
export function isWide(step: IncrementInput): boolean {
  const { by = 0, initial = 0, max = 0, min = 0 } = step;
  return isBeyond(by) || isBeyond(initial) || isBeyond(max) || isBeyond(min);
}

function isBeyond(value: Count): boolean {
  return value > INTEGER_MAX || value < -INTEGER_MAX;
}

function minOf(step: IncrementInput): Count {
  return step.min ?? (isWide(step) ? COUNT_MIN : -INTEGER_MAX);
}

function maxOf(step: IncrementInput): Count {
  return step.max ?? (isWide(step) ? COUNT_MAX : INTEGER_MAX);
}

/** Whether the bytes are a step that counts in 64 bits. */
export function isWideStep(bytes: Uint8Array): boolean {
  if (bytes.length < LARGE_NUMBER_BYTES) return false;
  const step = decodeStep(bytes);
  return step !== undefined && isWide(step);
}

export function encodeStep(step: IncrementInput): Uint8Array {
  const writer = new WireWriter(16);
  for (const [at, name] of numbers.entries()) {
    const value = step[name];
    if (value !== undefined) writer.int64Always(at + 1, value);
  }
  writer.bool(RENEW_TTL, step.renewTtl === true);
  return writer.finish();
}

/** Undefined for all but what `encodeStep` writes: every replica has to read the same. */
export function decodeStep(bytes: Uint8Array): Step | undefined {
  const stated = readIfStep(bytes);
  if (stated === undefined || stepError(stated) !== undefined) return undefined;
  if (!isSame(encodeStep(stated), bytes)) return undefined;
  const { by = 1, initial = 0, renewTtl = false } = stated;
  return { by, initial, min: minOf(stated), max: maxOf(stated), renewTtl };
}

function readIfStep(bytes: Uint8Array): IncrementInput | undefined {
  try {
    return readStep(bytes);
  } catch (error) {
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}

/** Of a caller, who may have written it in any way that protobuf has. */
export function readStep(bytes: Uint8Array): IncrementInput {
  const stated: { -readonly [Field in keyof IncrementInput]: IncrementInput[Field] } = {};
  const reader = new WireReader(bytes);
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    const name = tag % 8 === 0 ? numbers[(tag >>> 3) - 1] : undefined;
    if (name !== undefined) stated[name] = reader.int64();
    else if (tag === 8 * RENEW_TTL) stated.renewTtl = reader.bool();
    else reader.skip(tag);
  }
  return stated;
}

/** The integer of 64 bits that a value is the decimal text of; undefined: it is none. */
export function countOf(value: Uint8Array): Count | undefined {
  return value.length > 20 ? undefined : countOfText(String.fromCharCode(...value));
}

function isSame(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && one.every((byte, at) => byte === other[at]);
}
