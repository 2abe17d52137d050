/**
 * Concurrent writers that keep sets in flight on shared keys and record what was acknowledged. Each
 * value is unique, so a lost or repeated write shows in a key's version, revision or value. The
 * writers are throttled by default, because tests need writes in flight, not a saturated machine.
 */
import { type Cashe, CasheError, connect } from '@cashe/client';

interface Acknowledged {
  /** Number of acknowledged sets of this key. */
  count: number;
  /** Revision of the latest acknowledged set. */
  revision: number;
  value: string;
}

export interface WriterOptions {
  readonly inFlight?: number;
  readonly keyCount?: number;
  readonly timeoutMs?: number;
  /** Values are padded to this size. */
  readonly valueBytes?: number;
  /** Disables throttling. */
  readonly isFullLoad?: boolean;
}

/** A fraction of the writers is released at each tick, so that some set is always in flight. */
const tickMs = 20;
const tickShare = 0.25;

const defaults: Required<WriterOptions> = {
  inFlight: 64,
  keyCount: 40,
  timeoutMs: 90_000,
  valueBytes: 0,
  isFullLoad: false,
};

export class Writer {
  readonly cashe: Cashe;
  readonly errors: string[] = [];
  readonly #options: Required<WriterOptions>;
  readonly #keys: Map<string, Acknowledged> = new Map();
  #lanes: Promise<void>[] = [];
  #stopping = false;
  #numbered = 0;
  #total = 0;
  #lastMs = 0;
  #gapMs = 0;
  /** Writers that wait for the next tick. */
  #resting: (() => void)[] = [];
  #ticks: NodeJS.Timeout | undefined;
  #reached: { readonly total: number; readonly resolve: () => void }[] = [];

  private constructor(cashe: Cashe, options: Required<WriterOptions>) {
    this.cashe = cashe;
    this.#options = options;
  }

  static async connect(endpoints: readonly string[], options: WriterOptions = {}): Promise<Writer> {
    const all = { ...defaults, ...options };
    return new Writer(await connect({ endpoints, timeoutMs: all.timeoutMs }), all);
  }

  /** Sets acknowledged so far. */
  get total(): number {
    return this.#total;
  }

  run(): void {
    this.#stopping = false;
    this.#gapMs = 0;
    this.#lastMs = performance.now();
    const released = Math.ceil(this.#options.inFlight * tickShare);
    this.#ticks = setInterval(() => this.#release(released), tickMs);
    this.#lanes = Array.from({ length: this.#options.inFlight }, () => this.#lane());
  }

  #release(count: number): void {
    for (const goOn of this.#resting.splice(0, count)) goOn();
  }

  #rest(): Promise<void> {
    if (this.#stopping || this.#options.isFullLoad) return Promise.resolve();
    return new Promise((resolve) => this.#resting.push(resolve));
  }

  async #lane(): Promise<void> {
    while (!this.#stopping) {
      const number = this.#numbered++;
      const key = `contended-${number % this.#options.keyCount}`;
      const value = `value-${number}`.padEnd(this.#options.valueBytes, '.');
      try {
        const { revision } = await this.cashe.set(key, value);
        this.#acknowledge(key, value, revision);
      } catch (error) {
        this.errors.push(
          error instanceof CasheError ? `${error.code} ${error.message}` : `${error}`,
        );
      }
      await this.#rest();
    }
  }

  #acknowledge(key: string, value: string, revision: number): void {
    const nowMs = performance.now();
    this.#gapMs = Math.max(this.#gapMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
    this.#total += 1;
    const known = this.#keys.get(key) ?? { count: 0, revision: 0, value };
    known.count += 1;
    if (revision > known.revision) {
      known.revision = revision;
      known.value = value;
    }
    this.#keys.set(key, known);
    if (this.#reached.length === 0) return;
    const due = this.#reached.filter(({ total }) => total <= this.#total);
    this.#reached = this.#reached.filter(({ total }) => total > this.#total);
    for (const { resolve } of due) resolve();
  }

  /** Resolves when this many more sets are acknowledged. */
  acknowledges(count: number): Promise<void> {
    const total = this.#total + count;
    return new Promise((resolve) => this.#reached.push({ total, resolve }));
  }

  /** Waits for the sets in flight. Returns the longest time without an acknowledgement, in ms. */
  async halt(): Promise<number> {
    this.#stopping = true;
    clearInterval(this.#ticks);
    this.#release(this.#resting.length);
    await Promise.all(this.#lanes);
    this.#lanes = [];
    return Math.round(this.#gapMs);
  }

  /** Lists the differences between the acknowledged sets and the cluster's current values. */
  async differences(cashe: Cashe = this.cashe): Promise<readonly string[]> {
    const found = await Promise.all(
      [...this.#keys].map(async ([key, { count, revision, value }]) => {
        const entry = await cashe.getEntry(key);
        const has = `version ${entry?.version} revision ${entry?.revision} ${entry?.value}`;
        const expected = `version ${count} revision ${revision} ${value}`;
        return has === expected ? '' : `${key}: ${has}, acknowledged ${expected}`;
      }),
    );
    return found.filter((difference) => difference !== '');
  }

  async close(): Promise<void> {
    await this.halt();
    await this.cashe.close();
  }
}
