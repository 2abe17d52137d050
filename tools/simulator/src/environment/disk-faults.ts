/**
 * Pending disk faults of a node. The fault injector arms them, and the simulated disk checks for
 * them on each operation.
 */
import type { SeededRandom } from './random.js';

/** `extend` is a write or file creation that needs more disk space. */
export type DiskOperation = 'read' | 'write' | 'sync' | 'extend';

interface DiskReport {
  readonly operation: DiskOperation;
  readonly path: string;
}

export class DiskFaults {
  readonly random: SeededRandom;
  /** While true, every `extend` operation fails with ENOSPC. */
  isFull = false;
  /** Called when an operation fails with an injected EIO. Not called for ENOSPC. */
  onReport: ((report: DiskReport) => void) | undefined;
  #armed: DiskOperation | undefined;
  #skips = 0;
  #reports = 0;

  constructor(random: SeededRandom) {
    this.random = random;
  }

  /** Whether the current process has seen an injected error, and is therefore allowed to stop. */
  get hasReported(): boolean {
    return this.#reports > 0;
  }

  /** Makes `operation` fail once, after succeeding `skips` more times. */
  arm(operation: DiskOperation, skips: number): void {
    this.#armed = operation;
    this.#skips = skips;
  }

  processEnded(): void {
    this.#reports = 0;
  }

  heal(): void {
    this.isFull = false;
    this.#armed = undefined;
    this.onReport = undefined;
  }

  /** Returns the error code to inject, or undefined if the operation should succeed. */
  check(operation: DiskOperation, path: string): string | undefined {
    if (operation === 'extend') {
      if (!this.isFull) return undefined;
      this.#reports += 1;
      return 'ENOSPC';
    }
    if (this.#armed !== operation) return undefined;
    this.#skips -= 1;
    if (this.#skips >= 0) return undefined;
    this.#armed = undefined;
    this.#reports += 1;
    this.onReport?.({ operation, path });
    return 'EIO';
  }
}
