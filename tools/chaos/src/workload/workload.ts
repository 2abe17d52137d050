/** The workload of a chaos run: SDK, unary and Redis clients contending on the same keys. */
import { type Cashe, connect } from '@cashe/client';
import { SeededRandom } from '@cashe/simulator';
import type { Recorder } from '../check/recorder.js';
import { nextPlan, type Planner, probeOf, ValueNames } from './plan.js';
import { RedisCaller } from './redis-caller.js';
import { callSdk, sdkTimeoutMs } from './sdk-caller.js';
import { UnaryCaller } from './unary-caller.js';

const sdkClients = 3;
const callersPerSdkClient = 6;
const unaryCallersPerNode = 2;
const unaryTimeoutMs = 2_000;
const redisCallersPerNode = 2;
const redisTimeoutMs = 3_000;
/** Think time between calls. The checkers need interesting interleavings, not high throughput. */
const thinkMsMax = 30;
/**
 * Each node also gets a read at this interval, even if earlier reads are still pending. A leader
 * that was paused and deposed then finds new reads waiting when it resumes.
 */
const probeEveryMs = 25;
const probesInFlightMax = 32;
const probeTimeoutMs = 500;

interface WorkloadOptions {
  readonly seed: number;
  /** Multiplier for the clients' think time while no fault is active (see `hurry`). */
  readonly calmPauses: number;
  /** The addresses of the nodes' Redis ports, if they have any. */
  readonly redisEndpoints?: readonly string[];
}

export class Workload {
  readonly #recorder: Recorder;
  readonly #random: SeededRandom;
  readonly #calmPauses: number;
  #pauses: number;
  readonly #values: ValueNames = new ValueNames();
  readonly #sdks: Cashe[] = [];
  readonly #unaries: UnaryCaller[] = [];
  readonly #probers: UnaryCaller[] = [];
  readonly #redisCallers: RedisCaller[] = [];
  #workers: Promise<void>[] = [];
  #startMs = 0;
  #isStopping = false;

  private constructor(recorder: Recorder, { seed, calmPauses }: WorkloadOptions) {
    this.#recorder = recorder;
    this.#calmPauses = calmPauses;
    this.#pauses = calmPauses;
    this.#random = new SeededRandom(seed);
  }

  static async connect(
    endpoints: readonly string[],
    recorder: Recorder,
    options: WorkloadOptions,
  ): Promise<Workload> {
    const workload = new Workload(recorder, options);
    for (let at = 0; at < sdkClients; at += 1) {
      const readFrom = at === 0 ? 'leader' : 'any';
      workload.#sdks.push(await connect({ endpoints, timeoutMs: sdkTimeoutMs, readFrom }));
    }
    for (const address of endpoints) {
      for (let at = 0; at < unaryCallersPerNode; at += 1) {
        workload.#unaries.push(new UnaryCaller(address, unaryTimeoutMs));
      }
      workload.#probers.push(new UnaryCaller(address, probeTimeoutMs));
    }
    for (const address of options.redisEndpoints ?? []) {
      for (let at = 0; at < redisCallersPerNode; at += 1) {
        workload.#redisCallers.push(new RedisCaller(address, redisTimeoutMs, recorder));
      }
    }
    return workload;
  }

  start(): void {
    this.#startMs = performance.now();
    for (const [at, cashe] of this.#sdks.entries()) {
      for (let caller = 0; caller < callersPerSdkClient; caller += 1) {
        const planner = this.#planner(`s${at}-${caller}`, true);
        this.#workers.push(
          this.#lane(planner.random.fork(), () =>
            callSdk(cashe, this.#recorder, nextPlan(planner, this.#elapsedMs())),
          ),
        );
      }
    }
    for (const [at, unary] of this.#unaries.entries()) {
      const planner = this.#planner(`u${at}`, false);
      this.#workers.push(
        this.#lane(planner.random.fork(), async () => {
          const plan = nextPlan(planner, this.#elapsedMs());
          if (plan.kind === 'one') await unary.call(this.#recorder, plan.call);
        }),
      );
    }
    this.#startProbes();
    for (const [at, redis] of this.#redisCallers.entries()) {
      const planner = this.#planner(`r${at}`, false);
      const call = (): Promise<void> => redis.call(planner, this.#elapsedMs());
      this.#workers.push(this.#lane(planner.random.fork(), call));
    }
  }

  /** Raises the call rate during a fault, because an anomaly may be visible only briefly. */
  hurry(isUrgent: boolean): void {
    this.#pauses = isUrgent ? 1 : this.#calmPauses;
  }

  #startProbes(): void {
    for (const [at, prober] of this.#probers.entries()) {
      const planner = this.#planner(`p${at}`, false);
      this.#workers.push(this.#probe(planner, prober));
    }
  }

  /** Resolves when all in-flight calls have settled. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#workers);
    this.#workers = [];
  }

  async close(): Promise<void> {
    await this.stop();
    for (const unary of [...this.#unaries, ...this.#probers]) unary.close();
    for (const redis of this.#redisCallers) redis.close();
    await Promise.all(this.#sdks.map((cashe) => cashe.close()));
  }

  #planner(client: string, hasMany: boolean): Planner {
    return { client, random: this.#random.fork(), values: this.#values, hasMany };
  }

  #elapsedMs(): number {
    return performance.now() - this.#startMs;
  }

  async #probe(planner: Planner, prober: UnaryCaller): Promise<void> {
    const inFlight = new Set<Promise<unknown>>();
    while (!this.#isStopping && this.#recorder.hasRoom) {
      if (inFlight.size < probesInFlightMax) {
        const read = prober.call(this.#recorder, probeOf(planner, this.#elapsedMs()));
        const done = read.finally(() => inFlight.delete(done));
        inFlight.add(done);
      }
      await new Promise((resolve) => setTimeout(resolve, probeEveryMs * this.#pauses));
    }
    await Promise.all(inFlight);
  }

  async #lane(random: SeededRandom, call: () => Promise<void>): Promise<void> {
    while (!this.#isStopping && this.#recorder.hasRoom) {
      try {
        await call();
      } catch (error) {
        this.#recorder.anomaly(`a caller failed: ${(error as Error).stack}`);
      }
      const thinkMs = random.between(0, thinkMsMax) * this.#pauses;
      await new Promise((resolve) => setTimeout(resolve, thinkMs));
    }
  }
}
