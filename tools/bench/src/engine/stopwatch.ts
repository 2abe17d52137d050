type CpuUsage = typeof process.cpuUsage;

/**
 * Reads the current thread's CPU usage. Node.js versions without `threadCpuUsage` fall back to the
 * whole process's usage.
 */
const ownUsage: CpuUsage =
  (process as { readonly threadCpuUsage?: CpuUsage }).threadCpuUsage ?? process.cpuUsage;

/** Returns the CPU time that the current thread has used. */
export function threadCpuMs(): number {
  // `process.cpuUsage` makes the kernel update the thread's counter.
  process.cpuUsage();
  const { user, system } = ownUsage();
  return (user + system) / 1_000;
}

/** Measures the CPU time of synchronous functions on the main thread. */
export class Stopwatch {
  /** Duration of the longest timed function, excluding time spent waiting for a CPU. */
  longestMs = 0;
  #cpuMicros = 0;
  #chunks = 0;

  time(chunk: () => unknown): void {
    const startMs = performance.now();
    const ownStartMs = threadCpuMs();
    const start = process.cpuUsage();
    chunk();
    const { user, system } = process.cpuUsage(start);
    const ownMs = threadCpuMs() - ownStartMs;
    this.longestMs = Math.max(this.longestMs, Math.min(performance.now() - startMs, ownMs));
    this.#cpuMicros += user + system;
    this.#chunks += 1;
  }

  /** Returns the mean CPU time in ns per timed function, including GC threads, and resets it. */
  take(): number {
    const ns = (this.#cpuMicros * 1_000) / this.#chunks;
    this.#cpuMicros = 0;
    this.#chunks = 0;
    return ns;
  }
}
