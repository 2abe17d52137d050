const pollMsMin = 20;
const pollMsMax = 250;
/**
 * The poll interval is this fraction of the elapsed time, since every poll puts load on the nodes.
 */
const pollShare = 0.1;

/**
 * Polls until `poll` returns something other than undefined. If `poll` throws, it is retried. On
 * timeout, rejects with the last such error as the cause.
 */
export async function waitUntil<T>(
  what: string,
  timeoutMs: number,
  poll: () => Promise<T | undefined>,
): Promise<T> {
  const startMs = performance.now();
  const deadlineMs = startMs + timeoutMs;
  let cause: unknown;
  do {
    try {
      const value = await poll();
      if (value !== undefined) return value;
    } catch (error) {
      cause = error; // Retry: starting or stopping nodes return errors.
    }
    const shareMs = pollShare * (performance.now() - startMs);
    const pauseMs = Math.min(pollMsMax, Math.max(pollMsMin, shareMs));
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  } while (performance.now() < deadlineMs);
  throw new Error(`timed out after ${timeoutMs} ms: ${what}`, { cause });
}
