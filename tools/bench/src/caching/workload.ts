/** An application whose instances cache the rows of a model database, and count stale reads. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Latencies } from '../common/latencies.js';

export const ROW_COUNT = 2_000;
export const ROW_TTL_MS = 3_600_000;
export const READS_PER_REQUEST = 8;
const QUERY_MEDIAN_MS = 20;
/** All instances share this process, so with many of them each preloads only its hottest rows. */
const PRELOADED_ROWS_MAX = 100_000;
const PRELOAD_BATCH = 100;

/** About 2 KB of JSON. */
const columns = Object.fromEntries(
  Array.from({ length: 50 }, (_, at) => [`column${at}`, `text ${at}`.padEnd(26, '.')]),
);

export interface Row {
  readonly version: number;
}

export function rowOf(version: number): Row {
  return { ...columns, version };
}

/** The cache client of one instance of the application. */
export interface Instance {
  read(key: string, load: () => Promise<Row>): Promise<Row>;
  invalidate(key: string): Promise<unknown>;
  /** Wraps each request, as a middleware would. */
  wrap?(handle: () => Promise<void>): Promise<void>;
  close(): unknown;
}

export interface Rates {
  readonly requestsPerSecond: number;
  readonly updatesPerSecond: number;
}

export class Tally {
  readonly requests: Latencies = new Latencies();
  staleReads = 0;
  queries = 0;
}

export class Workload {
  readonly #prefix: string;
  readonly #instances: readonly Instance[];
  readonly #rows = Array.from({ length: ROW_COUNT }, () => ({ committed: 0, invalidated: 0 }));
  // Two generators, so that every case gets the same traffic however often it queries.
  readonly #traffic = xorshift(0x2545f491);
  readonly #durations = xorshift(0x6c078965);
  #tally = new Tally();

  /** Workloads with different names can share a cache. */
  constructor(name: string, instances: readonly Instance[]) {
    this.#prefix = `${name}:`;
    this.#instances = instances;
  }

  /** Fills the shared cache, and then the memory of each instance. */
  async preload(): Promise<void> {
    await this.#readHottest(this.#instances[0]!, ROW_COUNT);
    const count = Math.min(ROW_COUNT, PRELOADED_ROWS_MAX / this.#instances.length);
    for (const instance of this.#instances) await this.#readHottest(instance, count);
  }

  /** Starts requests and updates as a Poisson process, whether or not earlier ones have ended. */
  async run(
    seconds: number,
    { requestsPerSecond, updatesPerSecond }: Rates,
    tally: Tally = new Tally(),
  ): Promise<void> {
    this.#tally = tally;
    const perSecond = requestsPerSecond + updatesPerSecond;
    const calls: Promise<unknown>[] = [];
    const errors: unknown[] = [];
    const startMs = performance.now();
    for (let atMs = 0; atMs < seconds * 1_000 && errors.length === 0; ) {
      const earlyMs = startMs + atMs - performance.now();
      if (earlyMs > 0) await sleep(earlyMs);
      const instance = this.#instances[calls.length % this.#instances.length]!;
      const isUpdate = this.#traffic() < updatesPerSecond / perSecond;
      const call = isUpdate ? this.#update(instance) : this.#request(instance);
      calls.push(call.catch((error) => errors.push(error)));
      atMs += (-1_000 * Math.log(this.#traffic())) / perSecond;
    }
    await Promise.all(calls);
    if (errors.length > 0) throw errors[0];
  }

  /** Is timed from its start and not from when it was due, because a timer errs by up to 1 ms. */
  async #request(instance: Instance): Promise<void> {
    const reads = Array.from({ length: READS_PER_REQUEST }, () => {
      const id = this.#pickRow();
      return { id, versionMin: this.#rows[id]!.invalidated };
    });
    const handle = async (): Promise<void> => {
      for (const { id, versionMin } of reads) {
        const { version } = await this.#read(instance, id);
        if (version < versionMin) this.#tally.staleReads++;
      }
    };
    const startMs = performance.now();
    await (instance.wrap?.(handle) ?? handle());
    this.#tally.requests.note(performance.now() - startMs);
  }

  async #update(instance: Instance): Promise<void> {
    const id = this.#pickRow();
    const row = this.#rows[id]!;
    const version = ++row.committed;
    await instance.invalidate(this.#prefix + id);
    row.invalidated = Math.max(row.invalidated, version);
  }

  #read(instance: Instance, id: number): Promise<Row> {
    return instance.read(this.#prefix + id, () => this.#query(id));
  }

  async #readHottest(instance: Instance, count: number): Promise<void> {
    for (let first = 0; first < count; first += PRELOAD_BATCH) {
      const ids = Array.from({ length: PRELOAD_BATCH }, (_, at) => first + at);
      await Promise.all(ids.map((id) => this.#read(instance, id)));
    }
  }

  /** Returns the row as it was when the query began, after a log-normal time. */
  #query(id: number): Promise<Row> {
    this.#tally.queries++;
    const row = rowOf(this.#rows[id]!.committed);
    const radius = Math.sqrt(-2 * Math.log(this.#durations()));
    const normal = radius * Math.sin(2 * Math.PI * this.#durations());
    return sleep(QUERY_MEDIAN_MS * Math.exp(normal), row);
  }

  /** Close to Zipf's law: the hottest row gets 9 % of the picks. */
  #pickRow(): number {
    return Math.floor((ROW_COUNT + 1) ** this.#traffic()) - 1;
  }
}

/** Yields numbers strictly between 0 and 1. */
export function xorshift(seed: number): () => number {
  let state = seed;
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) / 2 ** 32;
  };
}
