/** A closed-loop load: each caller waits for a response before sending its next request. */
import { Latencies } from '../common/latencies.js';

interface LoadOptions {
  readonly callers: number;
  readonly seconds: number;
  readonly keys: readonly string[];
}

export interface LoadResult {
  readonly ops: number;
  /** Elapsed time until the last response. */
  readonly seconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** Offset between the callers' first keys, so that they do not hit the same keys in lockstep. */
const stride = 7_919;

/** Rejects on the first error, because failures invalidate the measurement. */
export async function runLoad(
  { callers, seconds, keys }: LoadOptions,
  op: (key: string, caller: number) => Promise<unknown>,
): Promise<LoadResult> {
  const latencies = new Latencies();
  const startMs = performance.now();
  const endMs = startMs + seconds * 1_000;
  let failed = false;
  const caller = async (index: number): Promise<void> => {
    let at = (index * stride) % keys.length;
    let nowMs = performance.now();
    do {
      await op(keys[at] as string, index);
      at = (at + 1) % keys.length;
      const doneMs = performance.now();
      latencies.note(doneMs - nowMs);
      nowMs = doneMs;
    } while (nowMs < endMs && !failed);
  };
  try {
    await Promise.all(Array.from({ length: callers }, (_, index) => caller(index)));
  } finally {
    failed = true;
  }
  return {
    ops: latencies.count,
    seconds: (performance.now() - startMs) / 1_000,
    p50Ms: latencies.percentileMs(50),
    p99Ms: latencies.percentileMs(99),
    maxMs: latencies.maxMs,
  };
}
