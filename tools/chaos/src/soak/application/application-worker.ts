/** The process of the soak test's application. Its argument has the options, as JSON. */
import { sdkOf, tlsFilesOf, waitUntil } from '@cashe/bench';
import type { Cashe } from '@cashe/client';
import { Archive } from './archive.js';
import { cacheCalls } from './cache-calls.js';
import type { Context, CountedCall } from './context.js';
import { countedCalls } from './counted-calls.js';
import { deadlineMs, GrpcClient } from './grpc-client.js';
import { Load } from './load.js';
import { lockCalls } from './lock-calls.js';
import type { ApplicationCalls, ApplicationOptions, Audit, Period, Progress } from './messages.js';
import { NearRows } from './near-rows.js';
import { type JobQueue, jobQueues } from './queues.js';
import { RedisClient } from './redis-client.js';

const capacityConcurrency = 256;
/** New processes are slower until their code is optimized. */
const warmUpMs = 60_000;
const capacityMs = 20_000;
/** BullMQ takes up to a minute to find a job whose delivery was lost. */
const drainMsMax = 180_000;

class Application implements ApplicationCalls {
  readonly #load = new Load();
  readonly #wrongResults: Set<string> = new Set();
  readonly #archive: Archive;
  readonly #queues: readonly JobQueue[];
  readonly #counted: readonly CountedCall[];
  readonly #nearRows: NearRows;
  #workerStops: (() => Promise<unknown>)[] = [];

  constructor(options: ApplicationOptions, sdk: Cashe) {
    const context: Context = {
      options,
      sdk,
      redis: new RedisClient(options),
      grpc: new GrpcClient(options),
      load: this.#load,
      expect: (holds, otherwise) => {
        if (!holds) this.#wrongResults.add(otherwise);
      },
    };
    this.#archive = new Archive(context);
    this.#queues = jobQueues(context);
    this.#counted = [...countedCalls(context), ...this.#queues, this.#archive];
    this.#load.add([...cacheCalls(context), ...lockCalls(context), ...this.#counted]);
    this.#load.add([this.#archive.menuRead]);
    this.#nearRows = new NearRows(context);
    this.#load.add(this.#nearRows.calls());
  }

  fillCache(): Promise<void> {
    return this.#archive.fill();
  }

  async measureCapacity(): Promise<number> {
    await this.#load.saturate(capacityConcurrency, warmUpMs);
    return this.#load.saturate(capacityConcurrency, capacityMs);
  }

  setRate(perSecond: number): void {
    this.#load.setRate(perSecond);
  }

  async startWorkers(): Promise<void> {
    this.#workerStops = this.#queues.map((queue) => queue.work());
  }

  async stopWorkers(): Promise<void> {
    await Promise.all(this.#workerStops.map((stop) => stop()));
  }

  progress(): Progress {
    return this.#load.progress();
  }

  endPeriod(): Period {
    return this.#load.endPeriod();
  }

  async audit(): Promise<Audit> {
    this.#load.setRate(0);
    await waitUntil('the last calls end', drainMsMax, async () => this.#load.isIdle || undefined);
    for (const queue of this.#queues) {
      const isEmpty = async (): Promise<true | undefined> =>
        (await queue.unfinishedJobs()) === 0 || undefined;
      await waitUntil(`the ${queue.client} worker finishes its jobs`, drainMsMax, isEmpty);
    }
    await this.stopWorkers();
    await this.#nearRows.audit();
    const audits = await Promise.all(this.#counted.map((call) => call.audit()));
    return {
      writes: audits.reduce((sum, { writes }) => sum + writes, 0),
      violations: [...this.#wrongResults, ...audits.flatMap(({ violations }) => violations)],
    };
  }
}

async function start(options: ApplicationOptions): Promise<Application> {
  const { connect } = await sdkOf(options.checkout);
  const { endpoints, certs } = options;
  const tls = tlsFilesOf(certs, 'client');
  const deadline = options.hasLongDeadlines ? { timeoutMs: deadlineMs } : {};
  const sdk = await connect({ endpoints, tls, connectTimeoutMs: 60_000, ...deadline });
  return new Application(options, sdk);
}

interface Request {
  readonly id: number;
  readonly name: keyof ApplicationCalls;
  readonly args: readonly unknown[];
}

const started = start(JSON.parse(process.argv[2] ?? ''));
process.on('message', ({ id, name, args }: Request) => {
  started
    .then((application) => Reflect.apply(application[name], application, args))
    .then(
      (value) => process.send?.({ id, value }),
      (error: unknown) => process.send?.({ id, error: String(error) }),
    );
});
process.once('disconnect', () => process.exit());
