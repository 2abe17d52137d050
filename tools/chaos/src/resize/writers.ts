/** Closed-loop writers that record the latency of every set. */
import { Latencies } from '@cashe/bench';
import type { Cashe } from '@cashe/client';

const keyCount = 10_000;
const value = 'x'.repeat(64);

export class Writers {
  failed = 0;
  readonly #running: readonly Promise<void>[];
  #latencies = new Latencies();
  #sets = 0;
  #isStopped = false;

  constructor(cashe: Cashe<'string'>, count: number) {
    this.#running = Array.from({ length: count }, () => this.#run(cashe));
  }

  /** Returns the latencies recorded since the last call and resets them. */
  take(): Latencies {
    const latencies = this.#latencies;
    this.#latencies = new Latencies();
    return latencies;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }

  async #run(cashe: Cashe<'string'>): Promise<void> {
    while (!this.#isStopped) {
      const startMs = performance.now();
      await cashe.set(`written:${this.#sets++ % keyCount}`, value).catch(() => this.failed++);
      this.#latencies.note(performance.now() - startMs);
    }
  }
}
