const units = [
  ['days', 86_400],
  ['hours', 3_600],
  ['min', 60],
] as const;

/** Formats a duration for people, in the largest unit in which it is at least 2. */
export function durationText(ms: number): string {
  const seconds = Math.ceil(ms / 1000);
  const [unit, size] = units.find(([, one]) => seconds >= 2 * one) ?? ['s', 1];
  return `${Math.round(seconds / size)} ${unit}`;
}
