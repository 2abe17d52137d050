/** Time for what the client does beside single calls, such as renewing locks. */
export interface Time {
  /** Monotonic milliseconds. */
  nowMs(): number;
  /**
   * Runs once after so long; the process stays for it only if somebody waits. Returns what cancels
   * it.
   */
  after(delayMs: number, run: () => void, isAwaited?: boolean): () => void;
}

/** Resolves after so long, or when the signal is aborted, or when somebody calls `end`. */
export function paused(
  time: Time,
  delayMs: number,
  signal: AbortSignal | undefined,
  begun?: (end: () => void) => void,
): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      cancel();
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const cancel = time.after(delayMs, end, true);
    signal?.addEventListener('abort', end);
    begun?.(end);
    if (signal?.aborted) end();
  });
}

const PAUSE_MIN_MS = 10;
const PAUSE_MAX_MS = 500;

/** Between two looks at what somebody else holds, or calls that fail. */
export class Pauses {
  readonly #time: Time;
  readonly #signal: AbortSignal | undefined;
  #nextMs = PAUSE_MIN_MS;

  constructor(time: Time, signal: AbortSignal | undefined) {
    this.#time = time;
    this.#signal = signal;
  }

  async next(leftMs: number): Promise<void> {
    await paused(this.#time, Math.min(leftMs, this.nextMs()), this.#signal);
  }

  /** Each is up to twice as long as the one before. */
  nextMs(): number {
    const pauseMs = this.#nextMs * (0.5 + Math.random() / 2);
    this.#nextMs = Math.min(2 * this.#nextMs, PAUSE_MAX_MS);
    return pauseMs;
  }
}
