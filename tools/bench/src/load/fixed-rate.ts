/** An open-loop load: requests start when they are due, whether or not earlier ones have ended. */
import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Resolves when all requests have ended, and rejects if one fails. A request should be timed from
 * `dueMs`, so that a stall of this process counts too.
 */
export async function runAtRate(
  perSecond: number,
  count: number,
  request: (dueMs: number) => Promise<void>,
): Promise<void> {
  const startMs = performance.now();
  const errors: unknown[] = [];
  let ended = 0;
  const onEnd = (): number => ended++;
  const onError = (error: unknown): number => errors.push(error);
  for (let sent = 0; ended < count; await sleep(1)) {
    if (errors.length > 0) throw errors[0];
    for (const nowMs = performance.now(); sent < count; sent += 1) {
      const dueMs = startMs + (sent * 1_000) / perSecond;
      if (dueMs > nowMs) break;
      request(dueMs).then(onEnd, onError);
    }
  }
}
