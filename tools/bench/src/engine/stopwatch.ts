type CpuUsage = typeof process.cpuUsage;

/**
 * Reads the current thread's CPU usage. Node.js versions without `threadCpuUsage` fall back to the
 * whole process's usage.
 */
const ownUsage: CpuUsage =
  (process as { readonly threadCpuUsage?: CpuUsage }).threadCpuUsage ?? process.cpuUsage;

/** Measures the CPU time of synchronous functions on the main thread. */
export class Stopwatch {
  /** Duration of the longest timed function, excluding time spent waiting for a CPU. */
  longestMs = 0;
  #cpuMicros = 0;
  #pieces = 0;

  time(piece: () => unknown): void {
    const startMs = performance.now();
    const start = process.cpuUsage();
    const ownStart = ownUsage();
    piece();
    const { user, system } = process.cpuUsage(start);
    // Read after `process.cpuUsage`, which makes the kernel update the thread's counter.
    const own = ownUsage(ownStart);
    const ownMs = (own.user + own.system) / 1_000;
    this.longestMs = Math.max(this.longestMs, Math.min(performance.now() - startMs, ownMs));
    this.#cpuMicros += user + system;
    this.#pieces += 1;
  }

  /** Returns the mean CPU time in ns per timed function, including GC threads, and resets it. */
  take(): number {
    const ns = (this.#cpuMicros * 1_000) / this.#pieces;
    this.#cpuMicros = 0;
    this.#pieces = 0;
    return ns;
  }
}
