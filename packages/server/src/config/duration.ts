/** The syntax of durations, in flags and in the configuration. */

const unitsMs: ReadonlyMap<string, bigint> = new Map([
  ['ms', 1n],
  ['s', 1_000n],
  ['m', 60_000n],
  ['h', 3_600_000n],
  ['d', 86_400_000n],
]);

const DURATION = /^([0-9]{1,16})(?:(?:\.([0-9]{1,9}))?(ms|s|m|h|d))?$/;

export const DURATION_EXAMPLES = 'a duration such as 500ms, 60s, 5m, 1.5h or 7d';

/**
 * Returns the milliseconds of an integer in `bareUnit`, or of a number with a unit. Returns NaN for
 * other text, and for a fraction of a millisecond, because rounding it to 0 could mean "no limit".
 */
export function durationMs(text: string, bareUnit: 'ms' | 's' = 'ms'): number {
  const [, whole, fraction = '', unit = bareUnit] = DURATION.exec(text) ?? [];
  if (whole === undefined) return Number.NaN;
  const scaled = BigInt(whole + fraction) * unitsMs.get(unit)!;
  const scale = 10n ** BigInt(fraction.length);
  return scaled % scale === 0n ? Number(scaled / scale) : Number.NaN;
}
