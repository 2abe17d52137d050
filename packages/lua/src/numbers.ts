/** Conversions of numbers that behave as they do in C, and therefore in Redis. */
import type { Bytes } from '@cashe/codec';
import { formattingSteps, type ScriptContext } from '@cashe/commands';

const INT64_LIMIT = 2 ** 63;
/** Enough digits to tell whether a double lies exactly halfway between two rounded results. */
const TIE_DIGITS = 60;
/** No safe integer has more digits. */
const SAFE_DIGITS = 16;

/** Formats a number like `printf("%.*g")`, and charges the work to `payer`. */
export function formatNumber(
  payer: Pick<ScriptContext, 'charge'>,
  value: number,
  precision: number,
): Bytes {
  if (
    Number.isSafeInteger(value) &&
    (precision >= SAFE_DIGITS || Math.abs(value) < 10 ** precision)
  ) {
    return Object.is(value, -0) ? '-0' : String(value);
  }
  if (Number.isNaN(value)) return 'nan';
  const sign = value < 0 ? '-' : '';
  if (!Number.isFinite(value)) return `${sign}inf`;
  payer.charge(formattingSteps(value));
  const [mantissa = '', power = ''] = rounded(Math.abs(value), precision).split('e');
  const digits = mantissa.replace('.', '').replace(/0+$/, '');
  const exponent = Number(power);
  if (exponent < -4 || exponent >= precision) {
    return `${sign}${withPoint(digits, 1)}e${power[0]}${power.slice(1).padStart(2, '0')}`;
  }
  if (exponent < 0) return `${sign}0.${'0'.repeat(-exponent - 1)}${digits}`;
  return sign + withPoint(digits, exponent + 1);
}

/** Like `toExponential`, but rounds a tie to the even digit. */
function rounded(value: number, precision: number): string {
  if (/[02468]\.?5e/.test(value.toExponential(precision))) {
    const [exact = '', power] = value.toExponential(TIE_DIGITS).split('e');
    if (/^50*$/.test(exact.slice(precision + 1))) {
      return `${exact.slice(0, precision + 1)}e${power}`;
    }
  }
  return value.toExponential(precision - 1);
}

function withPoint(digits: string, whole: number): string {
  if (digits.length <= whole) return digits.padEnd(whole, '0');
  return `${digits.slice(0, whole)}.${digits.slice(whole)}`;
}

/** Truncates like a cast to `long long` on x86-64, where a value out of range gives the minimum. */
export function toInt64(value: number): number | bigint {
  const whole = Math.trunc(value);
  if (Number.isSafeInteger(whole)) return whole + 0;
  return BigInt(Math.abs(whole) < INT64_LIMIT ? whole : -INT64_LIMIT);
}

/** Parses a double as Redis formats it. */
export function parseDouble(text: Bytes): number {
  return Number(text.replace('inf', 'Infinity'));
}
