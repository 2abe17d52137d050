/** Limits the CPU time of the scripts of one unit (a command or a transaction) together. */
import { CPU_MS_MAX } from '../limits.js';
import { CpuClock } from './cpu-clock.js';

/** Most units end within this much work, and so avoid the cost of reading the clock. */
const UNTIMED_STEPS = 5000;
const STEPS_PER_CHECK = 500;

export class CpuLimit {
  readonly #cpuMs: () => number;
  readonly #wallMs: () => number;
  #unit: object | undefined;
  #clock: CpuClock | undefined;
  #nextCheckSteps = 0;

  constructor(cpuMs: () => number, wallMs: () => number) {
    this.#wallMs = wallMs;
    this.#cpuMs = cpuMs;
  }

  /** Called before each script. The clock keeps running if the unit is the same as before. */
  enter(unit: object, stepsUsed: number): void {
    if (unit === this.#unit) return;
    this.#unit = unit;
    this.#clock = undefined;
    this.#nextCheckSteps = stepsUsed + UNTIMED_STEPS;
  }

  isExceeded(stepsUsed: number): boolean {
    if (stepsUsed < this.#nextCheckSteps) return false;
    this.#nextCheckSteps = stepsUsed + STEPS_PER_CHECK;
    this.#clock ??= new CpuClock(this.#cpuMs, CPU_MS_MAX, this.#wallMs);
    return this.#clock.excessMs() > 0;
  }
}
