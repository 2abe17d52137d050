/** Starts calls at a fixed rate, whether or not earlier ones have returned, and records each. */
import { Latencies } from '@cashe/bench';
import type { ClientName, Failures, Period, Progress } from './messages.js';

export interface Call {
  readonly client: ClientName;
  readonly name: string;
  /** Its share of all calls is in proportion to this whole number. */
  readonly weight: number;
  /** `serial` is unique in the run. */
  run(serial: number): Promise<unknown>;
}

/** A call that succeeds after this time still counts as failed. */
const callMsMax = 25_000;
const tooLate = `succeeded after more than ${callMsMax} ms`;
/** A call without a deadline that takes this long was part of a backlog. */
const backlogMsMin = 2_000;
const inFlightMax = 100_000;
const tickMs = 5;
/** The golden ratio, whose multiples spread the calls of one kind evenly between the others. */
const stride = (1 + Math.sqrt(5)) / 2;

const hasDeadline = (client: ClientName): boolean => client !== 'ioredis';

export class Load {
  #mix: readonly Call[] = [];
  /** In the order in which they were due. */
  readonly #inFlight: Set<{ readonly call: Call; readonly dueMs: number }> = new Set();
  #serial = 0;
  #timer: NodeJS.Timeout | undefined;
  #latencies = new Latencies();
  readonly #latenciesByCall: Map<Call, Latencies> = new Map();
  #failures: Map<string, Failures> = new Map();
  #lastFailureMs = 0;
  #drainedMs = 0;
  #reads = { hits: 0, misses: 0 };

  add(calls: readonly Call[]): void {
    this.#mix = [...this.#mix, ...calls.flatMap((call) => Array<Call>(call.weight).fill(call))];
  }

  setRate(perSecond: number): void {
    clearInterval(this.#timer);
    const intervalMs = 1000 / perSecond;
    let dueMs = Date.now() + intervalMs;
    this.#timer = setInterval(() => {
      const nowMs = Date.now();
      for (; dueMs <= nowMs; dueMs += intervalMs) void this.#runNext(dueMs);
    }, tickMs);
  }

  /** Keeps `concurrency` calls in flight for this long, and returns the successes per second. */
  async saturate(concurrency: number, ms: number): Promise<number> {
    const startMs = Date.now();
    let successes = 0;
    const repeat = async (): Promise<void> => {
      while (Date.now() < startMs + ms) {
        if (await this.#runNext(Date.now())) successes += 1;
      }
    };
    await Promise.all(Array.from({ length: concurrency }, repeat));
    return (1000 * successes) / (Date.now() - startMs);
  }

  noteFailure({ client, name }: Pick<Call, 'client' | 'name'>, error: unknown): void {
    const atMs = Date.now();
    const text = error instanceof Error ? error.message : String(error);
    const kind = `${client} ${text.replace(/\d+/g, '').slice(0, 40)}`;
    const example = `${name}: ${JSON.stringify(text.slice(0, 200))}`;
    const known = this.#failures.get(kind);
    const isBacklog = error === tooLate && !hasDeadline(client);
    const failures = known ?? { client, example, isBacklog, firstMs: atMs, lastMs: atMs, count: 0 };
    failures.count += 1;
    failures.lastMs = atMs;
    this.#failures.set(kind, failures);
    this.#lastFailureMs = atMs;
  }

  noteRead(isHit: boolean): void {
    this.#reads[isHit ? 'hits' : 'misses'] += 1;
  }

  progress(): Progress {
    const [oldest] = this.#inFlight;
    return { lastFailureMs: this.#lastFailureMs, settledUntilMs: oldest?.dueMs ?? Date.now() };
  }

  get isIdle(): boolean {
    return this.#inFlight.size === 0;
  }

  endPeriod(): Period {
    const latencies = this.#latencies;
    const failures = [...this.#failures.values()];
    const byCall = [...this.#latenciesByCall].map(([{ client, name }, own]) => [
      `${client} ${name}`,
      [own.percentileMs(50), own.maxMs].map(Math.round),
    ]);
    const reads = this.#reads;
    this.#reads = { hits: 0, misses: 0 };
    this.#latenciesByCall.clear();
    this.#latencies = new Latencies();
    this.#failures = new Map();
    return {
      calls: latencies.count,
      failures,
      drainedMs: this.#drainedMs,
      ...reads,
      p50Ms: latencies.percentileMs(50),
      p99Ms: latencies.percentileMs(99),
      byCall: Object.fromEntries(byCall.sort()),
    };
  }

  /** Resolves with whether the call succeeded. */
  async #runNext(dueMs: number): Promise<boolean> {
    this.#serial += 1;
    const call = this.#mix[Math.floor(((this.#serial * stride) % 1) * this.#mix.length)] as Call;
    const flight = { call, dueMs };
    this.#inFlight.add(flight);
    try {
      if (this.#inFlight.size > inFlightMax) throw new Error('too many calls are in flight');
      await call.run(this.#serial);
      if (Date.now() - dueMs > callMsMax) this.noteFailure(call, tooLate);
      return true;
    } catch (error) {
      this.noteFailure(call, error);
      return false;
    } finally {
      this.#inFlight.delete(flight);
      this.#noteLatency(call, Date.now() - dueMs);
    }
  }

  #noteLatency(call: Call, ms: number): void {
    const own = this.#latenciesByCall.get(call) ?? new Latencies();
    this.#latenciesByCall.set(call, own);
    own.note(ms);
    this.#latencies.note(ms);
    if (ms >= backlogMsMin && !hasDeadline(call.client)) this.#drainedMs = Date.now();
  }
}
