type CpuUsage = typeof process.cpuUsage;

/** Node.js 24 tells what the thread alone has used; before, other threads count as well. */
const ownUsage: CpuUsage =
  (process as { readonly threadCpuUsage?: CpuUsage }).threadCpuUsage ?? process.cpuUsage;

/** Times pieces of work on the main thread. */
export class Stopwatch {
  /** Of the longest piece, without what it waited for a processor. */
  longestMs = 0;
  #cpuMicros = 0;
  #pieces = 0;

  time(piece: () => unknown): void {
    const startMs = performance.now();
    const start = process.cpuUsage();
    const ownStart = ownUsage();
    piece();
    const { user, system } = process.cpuUsage(start);
    // Behind that of the process, which brings the system's figure for the thread up to date.
    const own = ownUsage(ownStart);
    const ownMs = (own.user + own.system) / 1_000;
    this.longestMs = Math.max(this.longestMs, Math.min(performance.now() - startMs, ownMs));
    this.#cpuMicros += user + system;
    this.#pieces += 1;
  }

  /** Processor time per piece since the last time, in ns; threads of the collector count. */
  take(): number {
    const ns = (this.#cpuMicros * 1_000) / this.#pieces;
    this.#cpuMicros = 0;
    this.#pieces = 0;
    return ns;
  }
}
