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

export function size(bytes: number): string {
  return scaled(bytes, 1024, [' B', ' KiB', ' MiB', ' GiB', ' TiB']);
}

export function latency(us: number): string {
  return scaled(us, 1000, [' µs', ' ms', ' s']);
}

export function percent(value: number): string {
  return `${Number(value.toFixed(1))}%`;
}

export function duration(ms: number): string {
  const seconds = Math.ceil(ms / 1000);
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  if (minutes === 0) return `${seconds}s`;
  if (hours === 0) return `${minutes}m ${seconds % 60}s`;
  return hours < 24 ? `${hours}h ${minutes % 60}m` : `${Math.floor(hours / 24)}d ${hours % 24}h`;
}

export function timeOfDay(ms: number): string {
  return new Date(ms).toLocaleTimeString('en-GB');
}
