/** Conversions of numbers that behave as they do in C, and therefore in Redis. */
import type { Bytes } from '@cashe/codec';
import {
  formatDouble,
  formatRounded,
  formattingSteps,
  isPrintedAsInteger,
  type ScriptContext,
} from '@cashe/commands';

const INT64_LIMIT = 2 ** 63;

/** Formats a number as in a reply, or with a precision like `%.*g`. Charges the work to `payer`. */
export function formatNumber(
  payer: Pick<ScriptContext, 'charge'>,
  value: number,
  precision?: number,
): Bytes {
  if (Number.isFinite(value) && !isPrintedAsInteger(value, precision ?? Number.POSITIVE_INFINITY)) {
    payer.charge(formattingSteps(value));
  }
  return precision === undefined ? formatDouble(value) : formatRounded(value, precision);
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
