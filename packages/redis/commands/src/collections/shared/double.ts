/** Doubles as Redis reads them, with C's `strtod`, and as it prints them. */
import type { Bytes, Reply } from '@cashe/codec';
import { CommandError } from '../../errors.js';

const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
const HEXADECIMAL = /^([+-]?)0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?(?:p([+-]?\d+))?$/i;
const INFINITE = /^[+-]?inf(?:inity)?$/i;
const ZERO = /^[+-]?(?:0x[0.]*(?:p|$)|[0.]*(?:e|$))/i;
/** Longer text is not a number. The limit bounds the time of parsing. */
const TEXT_BYTES_MAX = 5 * 1024;
/** Redis prints every digit of an integer up to this size. */
const WHOLE_MAX = 2 ** 62;
/** No safe integer has more digits. */
const SAFE_DIGITS = 16;
/** Enough digits to tell whether a double lies exactly halfway between two rounded results. */
const TIE_DIGITS = 60;

/** Returns NaN unless the whole text is a number. Overflow gives an infinity, underflow 0. */
export function readDouble(text: Bytes): number {
  if (text.length > TEXT_BYTES_MAX) return Number.NaN;
  if (DECIMAL.test(text)) return Number(text);
  if (INFINITE.test(text)) return (text[0] === '-' ? -1 : 1) * Number.POSITIVE_INFINITY;
  const match = HEXADECIMAL.exec(text);
  if (match === null) return Number.NaN;
  const [, sign, whole, fraction = '', power = '0'] = match;
  const mantissa = Number(`0x${whole}${fraction}`) * (sign === '-' ? -1 : 1);
  const exponent = Number(power) - 4 * fraction.length;
  // Multiply in two halves, because 2 ** exponent alone may overflow or underflow although the
  // result does not.
  const half = Math.trunc(exponent / 2);
  return mantissa === 0 ? mantissa : mantissa * 2 ** half * 2 ** (exponent - half);
}

/** Like `readDouble`, but returns undefined for NaN, overflow and underflow. */
export function parseDouble(text: Bytes): number | undefined {
  const value = readDouble(text);
  if (value === 0) return ZERO.test(text) ? value : undefined;
  return Number.isFinite(value) || INFINITE.test(text) ? value : undefined;
}

export function doubleOf(text: Bytes, error: Bytes = 'ERR value is not a valid float'): number {
  const value = parseDouble(text);
  if (value === undefined) throw new CommandError(error);
  return value;
}

/**
 * The cost of printing a finite number that is not a safe integer, in steps of the work budget. It
 * grows with the exponent, because the digits are then computed with long integers.
 */
export function formattingSteps(value: number): number {
  return 14 + Math.abs(Math.log10(Math.abs(value))) / 3;
}

/** The cost of putting a score into a reply, in steps of the work budget. */
export function scoreSteps(score: number): number {
  return Number.isSafeInteger(score) || !Number.isFinite(score) ? 2 : formattingSteps(score);
}

/** Whether `formatRounded` prints the number as a plain integer, which is cheap. */
export function isPrintedAsInteger(value: number, precision: number): boolean {
  return (
    Number.isSafeInteger(value) && (precision >= SAFE_DIGITS || Math.abs(value) < 10 ** precision)
  );
}

/** Prints the fewest digits that read back as the same number, in Redis's notation. */
export function formatDouble(value: number): Bytes {
  if (Number.isSafeInteger(value) || !Number.isFinite(value))
    return formatRounded(value, SAFE_DIGITS);
  if (value < 0) return `-${formatDouble(-value)}`;
  if (value >= 1e-3 && value < 1e4) return String(value);
  if (Number.isInteger(value) && value <= WHOLE_MAX) return String(BigInt(value));
  const scientific = value.toExponential();
  const [mantissa, power] = scientific.split('e');
  const digits = mantissa!.replace('.', '');
  const places = digits.length - 1 - Number(power);
  // Plain notation has at most six decimal places, or ends in at most seven zeros.
  if (places > 6 || places < -7) return scientific;
  return places > 0 ? String(value) : digits + '0'.repeat(-places);
}

/** Formats a number like `printf("%.*g")`. */
export function formatRounded(value: number, precision: number): Bytes {
  if (isPrintedAsInteger(value, precision)) return Object.is(value, -0) ? '-0' : String(value);
  if (Number.isNaN(value)) return 'nan';
  if (value < 0) return `-${formatRounded(-value, precision)}`;
  if (value === Number.POSITIVE_INFINITY) return 'inf';
  const plain = plainFraction(value, precision);
  if (plain !== undefined) return plain;
  const [mantissa, power] = roundedExponential(value, precision).split('e');
  const digits = mantissa!.replace('.', '').replace(/0+$/, '');
  const exponent = Number(power);
  if (exponent < -4 || exponent >= precision) {
    const magnitude = String(Math.abs(exponent)).padStart(2, '0');
    return `${withPoint(digits, 1)}e${exponent < 0 ? '-' : '+'}${magnitude}`;
  }
  if (exponent < 0) return `0.${'0'.repeat(-exponent - 1)}${digits}`;
  return withPoint(digits, exponent + 1);
}

/** A shortcut for the usual fraction, which needs no exponent and is not a tie. */
function plainFraction(value: number, precision: number): string | undefined {
  if (value < 1e-4) return undefined;
  const text = value.toPrecision(precision);
  const point = text.indexOf('.');
  if (point < 0 || text.includes('e')) return undefined;
  // A double has as many decimal places as binary ones, and a tie has one more than the text.
  if ((value * 2 ** (text.length - point)) % 2 === 1) return undefined;
  let end = text.length;
  while (text[end - 1] === '0') end--;
  return text.slice(0, end === point + 1 ? point : end);
}

/** C rounds an exact tie to the even digit, whereas JavaScript rounds it up. */
function roundedExponential(value: number, precision: number): string {
  if (/[02468]\.?5e/.test(value.toExponential(precision))) {
    const [exact = '', power] = value.toExponential(TIE_DIGITS).split('e');
    if (/^50*$/.test(exact.slice(precision + 1))) {
      return `${exact.slice(0, precision + 1)}e${power}`;
    }
  }
  return value.toExponential(precision - 1);
}

function withPoint(digits: string, wholeDigits: number): string {
  if (digits.length <= wholeDigits) return digits.padEnd(wholeDigits, '0');
  return `${digits.slice(0, wholeDigits)}.${digits.slice(wholeDigits)}`;
}

export function doubleReply(value: number): Reply {
  return { kind: 'double', text: formatDouble(value) };
}
