/** An open-loop load generator: starts requests at a fixed rate, like many independent users. */
import type { Cashe } from '@cashe/client';
import { Latencies } from '../common/latencies.js';
import { filled } from '../load/filled.js';
import type { CallerOp, SteadyCalls, SteadyResult } from './messages.js';

const keyCount = 32;
/** In-flight limit, reached only if the cluster cannot keep up with the rate. */
const inFlightMax = 4_096;
const tickMs = 1;

export class SteadyCaller {
  readonly #cashe: Cashe<'bytes'>;
  readonly #ops: readonly CallerOp[];
  readonly #value: Uint8Array;
  readonly #perSecond: number;
  readonly #startMs: number = performance.now();
  readonly #timer: NodeJS.Timeout;
  readonly #inFlight: Set<Promise<void>> = new Set();
  #begun = 0;
  readonly #latencies = new Latencies();
  #skipped = 0;
  #failure: unknown;

  constructor(cashe: Cashe<'bytes'>, { ops, valueBytes, perSecond }: SteadyCalls) {
    this.#cashe = cashe;
    this.#ops = ops;
    this.#value = filled(valueBytes);
    this.#perSecond = perSecond;
    this.#timer = setInterval(() => this.#beginDue(), tickMs);
  }

  /** Stops the load. Rejects if any call failed, because the measurement is then invalid. */
  async end(): Promise<SteadyResult> {
    clearInterval(this.#timer);
    await Promise.all(this.#inFlight);
    if (this.#failure !== undefined) throw this.#failure;
    const latencies = this.#latencies;
    return {
      responded: latencies.count,
      skipped: this.#skipped,
      p50Ms: latencies.percentileMs(50),
      p99Ms: latencies.percentileMs(99),
    };
  }

  #beginDue(): void {
    const due = ((performance.now() - this.#startMs) * this.#perSecond) / 1_000;
    for (; this.#begun < due; this.#begun += 1) {
      if (this.#inFlight.size >= inFlightMax) {
        this.#skipped += 1;
        continue;
      }
      const call = this.#call(this.#begun).finally(() => this.#inFlight.delete(call));
      this.#inFlight.add(call);
    }
  }

  async #call(number: number): Promise<void> {
    const op = this.#ops[number % this.#ops.length];
    const key = `steady:${this.#value.length}:${Math.floor(number / this.#ops.length) % keyCount}`;
    const startMs = performance.now();
    try {
      await (op === 'set' ? this.#cashe.set(key, this.#value) : this.#cashe.get(key));
      this.#latencies.note(performance.now() - startMs);
    } catch (error) {
      this.#failure ??= error;
    }
  }
}
