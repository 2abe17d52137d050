/** Formats measurements. */

export function count(value: number): string {
  return Math.round(value).toLocaleString('en-US');
}

export function counted(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
}

function scaled(value: number, step: number, units: readonly string[]): string {
  let at = 0;
  while (at < units.length - 1 && value >= step ** (at + 1)) at += 1;
  const shown = value / step ** at;
  return `${shown >= 100 ? Math.round(shown) : Number(shown.toPrecision(3))}${units[at]}`;
}

export function compact(value: number): string {
  return scaled(value, 1000, ['', 'k', 'M', 'G']);
}

export function latency(us: number): string {
  return scaled(us, 1000, [' µs', ' ms', ' s']);
}

export function percent(value: number): string {
  return `${Number(value.toFixed(1))}%`;
}

export function timeOfDay(ms: number): string {
  return new Date(ms).toLocaleTimeString('en-GB');
}
