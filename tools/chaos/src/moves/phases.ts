/** What callers felt while something went on. */
export interface Phase {
  readonly name: string;
  readonly lastedMs: number;
  /** Calls that began then and were answered. */
  readonly ops: number;
  readonly p99Ms: number;
  /** Longest time without an acknowledged write. */
  readonly noWriteMs: number;
}

/** 0 of nothing. */
export function percentile(values: readonly number[], percent: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.ceil((sorted.length * percent) / 100) - 1] ?? 0;
}
