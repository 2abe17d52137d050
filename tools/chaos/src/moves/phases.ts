/** Client-observed throughput and latency during one phase of a run. */
export interface Phase {
  readonly name: string;
  readonly lastedMs: number;
  /** Successful calls that started in this phase. */
  readonly ops: number;
  readonly p99Ms: number;
  /** Longest time without an acknowledged write. */
  readonly noWriteMs: number;
}

/** Returns 0 for an empty list. */
export function percentile(values: readonly number[], percent: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.ceil((sorted.length * percent) / 100) - 1] ?? 0;
}
