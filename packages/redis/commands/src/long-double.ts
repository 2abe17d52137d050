/**
 * The arithmetic of INCRBYFLOAT and HINCRBYFLOAT. Redis on x86-64 computes them in 80-bit floating
 * point and prints 17 decimals, so that 0.1 + 0.2 is 0.3. This module does the same on bigints.
 */
import type { Bytes } from '@cashe/codec';
import { CommandError } from './errors.js';

export const NOT_A_FLOAT = 'ERR value is not a valid float';

/** A finite value is `significand` × 2^`exponent`. */
interface LongDouble {
  readonly isInfinite: boolean;
  readonly significand: bigint;
  readonly exponent: number;
}

const PRECISION_BITS = 64;
/** The smallest subnormal value is 2^EXPONENT_MIN. */
const EXPONENT_MIN = -16445;
/** Finite values are below 2^MAGNITUDE_MAX. */
const MAGNITUDE_MAX = 16384;
/** Values beyond 10^±DECIMAL_MAGNITUDE_MAX are out of range, and are rejected without computing. */
const DECIMAL_MAGNITUDE_MAX = 5000;
const TEXT_BYTES_MAX = 5119;
const DECIMALS = 17;
const DECIMALS_SCALE = 10n ** BigInt(DECIMALS);

const DECIMAL = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i;
const HEXADECIMAL = /^([+-]?)0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?(?:p([+-]?\d+))?$/i;
const INFINITE = /^[+-]?inf(inity)?$/i;

const ZERO: LongDouble = { isInfinite: false, significand: 0n, exponent: 0 };
const INFINITY: LongDouble = { isInfinite: true, significand: 0n, exponent: 0 };

/** Returns undefined for malformed text, NaN, and a value that overflows or underflows. */
export function parseLongDouble(text: Bytes): LongDouble | undefined {
  if (text.length > TEXT_BYTES_MAX) return undefined;
  const decimal = DECIMAL.exec(text);
  const match = decimal ?? HEXADECIMAL.exec(text);
  if (match === null) return INFINITE.test(text) ? INFINITY : undefined;
  const [, sign, whole, fraction = '', power = '0'] = match;
  const digits = (whole + fraction).replace(/^0+/, '');
  if (digits === '') return ZERO;
  const value = decimal
    ? fromDecimal(digits, Number(power) - fraction.length)
    : fromHexadecimal(digits, Number(power) - 4 * fraction.length);
  if (value.isInfinite || value.significand === 0n) return undefined;
  return sign === '-' ? { ...value, significand: -value.significand } : value;
}

/** Returns the sum as text. Throws a CommandError if an operand is invalid or the sum infinite. */
export function addLongDoubles(a: Bytes, b: Bytes): Bytes {
  const [left, right] = [parseLongDouble(a), parseLongDouble(b)];
  if (left === undefined || right === undefined) throw new CommandError(NOT_A_FLOAT);
  const exponent = Math.min(left.exponent, right.exponent);
  const exact =
    (left.significand << BigInt(left.exponent - exponent)) +
    (right.significand << BigInt(right.exponent - exponent));
  const magnitude = rounded(exact < 0n ? -exact : exact, exponent);
  if (left.isInfinite || right.isInfinite || magnitude.isInfinite) {
    throw new CommandError('ERR increment would produce NaN or Infinity');
  }
  const text = format(magnitude);
  return exact < 0n && text !== '0' ? `-${text}` : text;
}

/**
 * Returns the cost of `addLongDoubles`, in steps of the work budget. An operand with an exponent
 * costs much more, because it can expand to thousands of digits.
 */
export function additionSteps(a: Bytes, b: Bytes): number {
  const length = Math.min(a.length + b.length, 2 * TEXT_BYTES_MAX);
  return 50 + length / 2 + (/[ep]/i.test(a) || /[ep]/i.test(b) ? 2000 : 0);
}

function fromDecimal(digits: string, power: number): LongDouble {
  if (Math.abs(digits.length + power) > DECIMAL_MAGNITUDE_MAX) return INFINITY;
  if (power >= 0) return rounded(BigInt(digits) * 10n ** BigInt(power), 0);
  const divisor = 10n ** BigInt(-power);
  const shift = bitLength(divisor) + PRECISION_BITS + 2;
  const dividend = BigInt(digits) << BigInt(shift);
  // The lowest bit records a remainder, so that an inexact quotient is never rounded as a tie.
  return rounded((dividend / divisor) | (dividend % divisor === 0n ? 0n : 1n), -shift);
}

function fromHexadecimal(digits: string, power: number): LongDouble {
  if (Math.abs(4 * digits.length + power) > 2 * MAGNITUDE_MAX) return INFINITY;
  return rounded(BigInt(`0x${digits}`), power);
}

/** Rounds the non-negative value `exact` × 2^`exponent` to the nearest long double. */
function rounded(exact: bigint, exponent: number): LongDouble {
  if (exact === 0n) return ZERO;
  const excess = Math.max(0, bitLength(exact) - PRECISION_BITS, EXPONENT_MIN - exponent);
  const significand = shiftToEven(exact, excess);
  if (bitLength(significand) + exponent + excess > MAGNITUDE_MAX) return INFINITY;
  return { isInfinite: false, significand, exponent: exponent + excess };
}

/** Divides by 2^`bits`, and rounds a tie to the even neighbour. */
function shiftToEven(value: bigint, bits: number): bigint {
  const shift = BigInt(bits);
  if (bits <= 0) return value << -shift;
  const quotient = value >> shift;
  const remainder = value - (quotient << shift);
  const half = 1n << (shift - 1n);
  return remainder > half || (remainder === half && quotient & 1n) ? quotient + 1n : quotient;
}

function bitLength(value: bigint): number {
  const hex = value.toString(16);
  return 4 * hex.length + 28 - Math.clz32(Number.parseInt(hex[0]!, 16));
}

function format({ significand, exponent }: LongDouble): Bytes {
  const scaled = shiftToEven(significand * DECIMALS_SCALE, -exponent);
  const digits = scaled.toString().padStart(DECIMALS + 1, '0');
  const fraction = digits.slice(-DECIMALS).replace(/0+$/, '');
  return digits.slice(0, -DECIMALS) + (fraction === '' ? '' : `.${fraction}`);
}
