/** Codec of an increment's arguments (delta, initial value, bounds), carried in the op's value. */

import { equalBytes } from '../commands/binary.js';
import { CodecError } from '../errors.js';
import { INTEGER_MAX } from '../limits.js';
import { COUNT_MAX, COUNT_MIN, type Count, countOfText } from './counter.js';
import { decodeStepArguments, encodeStep } from './gen/values.js';

export interface IncrementInput {
  /** The delta; default 1. */
  readonly by?: Count | undefined;
  /** The counter's starting value if the key does not exist; default 0. */
  readonly initial?: Count | undefined;
  /** If the result would fall outside `min` to `max`, the increment fails and changes nothing. */
  readonly min?: Count | undefined;
  readonly max?: Count | undefined;
  /** Apply the op's TTL to an existing key as well, not only to a new one. */
  readonly renewTtl?: boolean | undefined;
}

export type Step = {
  readonly [Field in keyof IncrementInput]-?: NonNullable<IncrementInput[Field]>;
};

const numbers = ['by', 'initial', 'min', 'max'] as const;

/** Returns a validation error, or undefined if the arguments are valid. */
export function stepError(step: IncrementInput): string | undefined {
  const wrong = numbers.find((name) => !isCount(step[name]));
  if (wrong !== undefined) {
    return `${wrong} must be an integer from -(2^53 - 1) to 2^53 - 1, or a 64-bit bigint`;
  }
  return minOf(step) > maxOf(step) ? 'min is larger than max' : undefined;
}

function isCount(value: Count | undefined): boolean {
  if (typeof value === 'bigint') return value >= COUNT_MIN && value <= COUNT_MAX;
  return value === undefined || Number.isSafeInteger(value);
}

/**
 * Whether the increment opts into 64-bit counters, by having an argument whose magnitude exceeds
 * 2^53 - 1. Other increments stay within safe integers, so that no client receives a number that it
 * would round.
 */
export function isWide(step: IncrementInput): boolean {
  const { by = 0, initial = 0, max = 0, min = 0 } = step;
  return isUnsafe(by) || isUnsafe(initial) || isUnsafe(max) || isUnsafe(min);
}

function isUnsafe(value: Count): boolean {
  return value > INTEGER_MAX || value < -INTEGER_MAX;
}

function minOf(step: IncrementInput): Count {
  return step.min ?? (isWide(step) ? COUNT_MIN : -INTEGER_MAX);
}

function maxOf(step: IncrementInput): Count {
  return step.max ?? (isWide(step) ? COUNT_MAX : INTEGER_MAX);
}

/**
 * Accepts only the canonical output of `encodeStep`, so that every replica reads the same
 * arguments. Returns undefined otherwise.
 */
export function decodeStep(bytes: Uint8Array): Step | undefined {
  const input = readIfStep(bytes);
  if (input === undefined || stepError(input) !== undefined) return undefined;
  if (!equalBytes(encodeStep(input), bytes)) return undefined;
  const { by = 1, initial = 0, renewTtl = false } = input;
  return { by, initial, min: minOf(input), max: maxOf(input), renewTtl };
}

function readIfStep(bytes: Uint8Array): IncrementInput | undefined {
  try {
    return decodeStepArguments(bytes);
  } catch (error) {
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}

/** Parses a stored value as a decimal int64. Returns undefined if it is not one. */
export function countOf(value: Uint8Array): Count | undefined {
  return value.length > 20 ? undefined : countOfText(String.fromCharCode(...value));
}
