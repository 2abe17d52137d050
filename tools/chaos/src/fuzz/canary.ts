/**
 * A well-behaved client that runs during fuzzing and reports any failed or incorrect response. Each
 * key has a single writer, so the valid results of a linearizable read are known.
 */
import { type Cashe, type ConnectOptions, connect } from '@cashe/client';

export interface CanaryStats {
  readonly writes: number;
  readonly reads: number;
  readonly slowestMs: number;
  readonly problems: readonly string[];
}

const workerCount = 8;
const pauseMs = 25;
const errorsMax = 20;
/** Generous, because requests only have to succeed. The slowest latency is reported separately. */
const timeoutMs = 20_000;

export class Canary {
  readonly #writer: Cashe<'string'>;
  readonly #reader: Cashe<'string'>;
  /** A write that has failed may or may not have taken effect. */
  readonly #lanes = Array.from({ length: workerCount }, () => ({ acknowledged: 0, sent: 0 }));
  readonly #problems: string[] = [];
  #writes = 0;
  #reads = 0;
  #slowestMs = 0;
  #isStopping = false;
  #workers: Promise<unknown> = Promise.resolve();

  private constructor(writer: Cashe<'string'>, reader: Cashe<'string'>) {
    this.#writer = writer;
    this.#reader = reader;
  }

  /** Writes through the first endpoint and reads through the last. */
  static async connect(options: ConnectOptions, endpoints: readonly string[]): Promise<Canary> {
    const all = { ...options, values: 'string', timeoutMs } as const;
    const writer = await connect({ ...all, endpoints: endpoints.slice(0, 1) });
    const reader = await connect({ ...all, endpoints: endpoints.slice(-1) });
    return new Canary(writer, reader);
  }

  run(): void {
    const workers = Array.from({ length: workerCount }, (_, lane) => this.#runLane(lane));
    this.#workers = Promise.all(workers);
  }

  get writes(): number {
    return this.#writes;
  }

  /** Stops the workers and verifies every key's final value. */
  async finish(): Promise<CanaryStats> {
    this.#isStopping = true;
    await this.#workers;
    await Promise.all(this.#lanes.map((_, lane) => this.#mustRead(lane)));
    await Promise.all([this.#writer.close(), this.#reader.close()]);
    return {
      writes: this.#writes,
      reads: this.#reads,
      slowestMs: Math.round(this.#slowestMs),
      problems: this.#problems,
    };
  }

  async #runLane(lane: number): Promise<void> {
    const writes = this.#lanes[lane]!;
    while (!this.#isStopping) {
      const next = ++writes.sent;
      const write = this.#timed(`write ${next}`, async () => {
        await this.#writer.set(keyOf(lane), String(next));
        writes.acknowledged = next;
        this.#writes += 1;
      });
      // During the write either value is valid. After it only the new value is.
      await Promise.all([write, this.#mustRead(lane)]);
      await this.#mustRead(lane);
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  }

  async #mustRead(lane: number): Promise<void> {
    const { acknowledged: min, sent: max } = this.#lanes[lane]!;
    await this.#timed(`read of ${min} to ${max}`, async () => {
      const found = Number((await this.#reader.get(keyOf(lane))) ?? 0);
      this.#reads += 1;
      if (found < min || found > max) this.#error(`${keyOf(lane)}: ${found}, not ${min}..${max}`);
    });
  }

  async #timed(what: string, run: () => Promise<void>): Promise<void> {
    const startMs = performance.now();
    try {
      await run();
    } catch (error) {
      this.#error(`${what}: ${error instanceof Error ? error.message : String(error)}`);
    }
    this.#slowestMs = Math.max(this.#slowestMs, performance.now() - startMs);
  }

  #error(text: string): void {
    if (this.#problems.length < errorsMax) this.#problems.push(text);
  }
}

function keyOf(lane: number): string {
  return `canary/${lane}`;
}
