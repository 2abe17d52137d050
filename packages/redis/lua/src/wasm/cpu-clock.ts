/** Measures synchronous work in CPU time, which a busy machine does not inflate. */

/** The CPU time of all threads. It is precise and cheap to read. */
export function processCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

export class CpuClock {
  readonly #cpuMs: () => number;
  readonly #allowedMs: number;
  readonly #startCpuMs: number;
  readonly #startMs: number;
  /** Before this wall time, `allowedMs` cannot be exceeded, so the CPU clock need not be read. */
  #earliestMs: number;

  constructor(cpuMs: () => number, allowedMs: number) {
    this.#startMs = performance.now();
    this.#cpuMs = cpuMs;
    this.#allowedMs = allowedMs;
    this.#startCpuMs = cpuMs();
    this.#earliestMs = this.#startMs + allowedMs;
  }

  /** Returns the CPU time used beyond `allowedMs`, or 0. */
  excessMs(): number {
    const nowMs = performance.now();
    if (nowMs <= this.#earliestMs) return 0;
    const usedMs = Math.min(nowMs - this.#startMs, this.#cpuMs() - this.#startCpuMs);
    this.#earliestMs = nowMs + this.#allowedMs - usedMs;
    return Math.max(0, usedMs - this.#allowedMs);
  }
}
