/** Measures synchronous work in CPU time, which a busy machine does not inflate. */
import { readFileSync } from 'node:fs';

/** The CPU time of all threads. It is precise and cheap to read. */
export function processCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/** The CPU time without that of the compiler's and the GC's threads, if the system reports it. */
export function threadCpuMs(): number {
  const usage = (process as { threadCpuUsage?(): NodeJS.CpuUsage }).threadCpuUsage?.();
  if (usage !== undefined) return (usage.user + usage.system) / 1000;
  try {
    const ns = Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10);
    return ns > 0 ? ns / 1e6 : processCpuMs();
  } catch {
    return processCpuMs();
  }
}

export function wallMs(): number {
  return performance.now();
}

export class CpuClock {
  readonly #cpuMs: () => number;
  readonly #allowedMs: number;
  readonly #startCpuMs: number;
  readonly #wallMs: () => number;
  readonly #startMs: number;
  /** Before this wall time, `allowedMs` cannot be exceeded, so the CPU clock need not be read. */
  #earliestMs: number;

  constructor(cpuMs: () => number, allowedMs: number, readWallMs: () => number = wallMs) {
    this.#wallMs = readWallMs;
    this.#startMs = readWallMs();
    this.#cpuMs = cpuMs;
    this.#allowedMs = allowedMs;
    this.#startCpuMs = cpuMs();
    this.#earliestMs = this.#startMs + allowedMs;
  }

  /** Returns the CPU time used beyond `allowedMs`, or 0. */
  excessMs(): number {
    const nowMs = this.#wallMs();
    if (nowMs <= this.#earliestMs) return 0;
    const usedMs = Math.min(nowMs - this.#startMs, this.#cpuMs() - this.#startCpuMs);
    this.#earliestMs = nowMs + this.#allowedMs - usedMs;
    return Math.max(0, usedMs - this.#allowedMs);
  }
}
