const pollMsMin = 20;
const pollMsMax = 250;
/** Of the time that went by: who waits long asks seldom, since each question costs the nodes. */
const pollShare = 0.1;

/** Polls until there is a value. Rejects after the bound with what `poll` last complained of. */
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
      cause = error; // Not yet: a node that starts or stops answers with errors.
    }
    const shareMs = pollShare * (performance.now() - startMs);
    const pauseMs = Math.min(pollMsMax, Math.max(pollMsMin, shareMs));
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  } while (performance.now() < deadlineMs);
  throw new Error(`waited ${timeoutMs} ms in vain: ${what}`, { cause });
}
