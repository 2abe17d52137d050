/** The load itself: callers that each wait for an answer before they ask again. */
import { Latencies } from './latencies.js';

interface LoadOptions {
  readonly callers: number;
  readonly seconds: number;
  readonly keys: readonly string[];
}

export interface LoadResult {
  readonly ops: number;
  /** Until the last answer. */
  readonly seconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** Keys between one caller's first key and the next one's: they do not go in step. */
const stride = 7_919;

/** Rejects with the first error: a load that fails measures nothing. */
export async function runLoad(
  { callers, seconds, keys }: LoadOptions,
  op: (key: string) => Promise<unknown>,
): Promise<LoadResult> {
  const latencies = new Latencies();
  const startMs = performance.now();
  const endMs = startMs + seconds * 1_000;
  let failed = false;
  const caller = async (index: number): Promise<void> => {
    let at = (index * stride) % keys.length;
    let nowMs = performance.now();
    while (nowMs < endMs && !failed) {
      await op(keys[at] as string);
      at = (at + 1) % keys.length;
      const doneMs = performance.now();
      latencies.note(doneMs - nowMs);
      nowMs = doneMs;
    }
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
