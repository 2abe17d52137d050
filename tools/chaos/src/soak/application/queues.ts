/** One job queue per client. A call adds a job, and workers take the jobs in the background. */
import { randomUUID } from 'node:crypto';
import type { EventEmitter } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { ListsPopRequest, ListsPushRequest, ListsService } from '@cashe/proto/data';
import { type Context, type CountedCall, sdkOutcomes } from './context.js';
import { hashOf, readTally } from './counted-calls.js';
import { Ledger } from './ledger.js';
import { loadLibrary, redisOptionsOf } from './redis-client.js';

export interface JobQueue extends CountedCall {
  /** Starts a worker, and returns the function that stops it gracefully. */
  work(): () => Promise<unknown>;
  unfinishedJobs(): Promise<number>;
}

/** The part of BullMQ's API that is used. It is not a dependency, so its types are missing. */
interface BullQueue extends EventEmitter {
  add(name: string, data: object, options: object): Promise<unknown>;
  getJobCountByTypes(...types: string[]): Promise<number>;
}
interface BullWorker extends EventEmitter {
  close(): Promise<void>;
}
type BullHandler = (job: { data: { id: number } }) => Promise<void>;
interface BullMq {
  readonly Queue: new (name: string, options: object) => BullQueue;
  readonly Worker: new (name: string, handler: BullHandler, options: object) => BullWorker;
}

const weight = 100;
const concurrency = 32;
const listJobBytes = 10_000;
const popWaitMs = 2_000;
const popRetryMs = 100;

function streamQueue({ sdk, load }: Context): JobQueue {
  const { commands } = sdk;
  const ledger = new Ledger('SDK jobs', sdkOutcomes);
  const stream = '{orders}:stream';
  const tally = '{orders}:done';
  const options = {
    group: 'shipping',
    consumer: 'soak',
    concurrency,
    removeFinished: true,
    onError: (error: unknown) => load.noteFailure({ client: 'SDK', name: 'worker' }, error),
  };
  return {
    client: 'SDK',
    name: 'new job',
    weight,
    run: () => ledger.record((id) => commands.xadd(stream, '*', { id })),
    work() {
      const worker = commands.work(stream, options, async (job) => {
        const id = Number(job.fields['id']);
        await job.commit((tx) => [tx.hincrby(hashOf(tally, id), id, 1)]);
      });
      return () => worker.stop();
    },
    unfinishedJobs: () => commands.xlen(stream),
    audit: async () => ({
      writes: ledger.size,
      violations: ledger.check(await readTally(sdk, tally)),
    }),
  };
}

/** BullMQ runs a job at least once, so only the loss of a job is a violation. */
function bullQueue({ options, load }: Context): JobQueue {
  const { Queue, Worker } = loadLibrary<BullMq>(options, 'bullmq');
  const connection = redisOptionsOf(options);
  const ledger = new Ledger('BullMQ jobs', { isNotCommitted: () => false, resends: () => 0 });
  const done = new Map<number, number>();
  const onError = (error: NodeJS.ErrnoException): void => {
    // A socket's error fails no call, because the client reconnects.
    const isOfSocket = error.syscall !== undefined || error.code === 'ECONNRESET';
    if (!isOfSocket) load.noteFailure({ client: 'ioredis', name: 'BullMQ' }, error);
  };
  const queue = new Queue('mail', { connection }).on('error', onError);
  const jobOptions = { removeOnComplete: true, removeOnFail: true };
  return {
    client: 'ioredis',
    name: 'new job',
    weight,
    run: () => ledger.record((id) => queue.add('welcome', { id }, jobOptions)),
    work() {
      const handler: BullHandler = async ({ data }) => void done.set(data.id, 1);
      // By default BullMQ drops a job that two faults have interrupted.
      const worker = new Worker('mail', handler, { connection, concurrency, maxStalledCount: 100 });
      worker.on('error', onError);
      return () => worker.close();
    },
    unfinishedJobs: () => queue.getJobCountByTypes('waiting', 'active'),
    audit: async () => ({ writes: ledger.size, violations: ledger.check(done) }),
  };
}

function listQueue({ sdk, grpc, load }: Context): JobQueue {
  const ledger = new Ledger('gRPC jobs', grpc);
  const done = new Map<number, number>();
  const key = 'thumbnails';
  const pop = ListsPopRequest.create({ keys: [key], count: concurrency, waitMs: popWaitMs });

  /** A failed pop may have taken jobs, so it is repeated with the same idempotency key. */
  async function takeJobs(): Promise<readonly Uint8Array[]> {
    const idempotencyKey = randomUUID();
    for (;;) {
      try {
        return (await grpc.call(ListsService.pop, pop, idempotencyKey)).elements;
      } catch (error) {
        load.noteFailure({ client: 'gRPC', name: 'worker' }, error);
        await sleep(popRetryMs);
      }
    }
  }

  async function work(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      for (const job of await takeJobs()) {
        const id = Number(Buffer.from(job).toString());
        done.set(id, (done.get(id) ?? 0) + 1);
      }
    }
  }

  return {
    client: 'gRPC',
    name: 'new job',
    weight,
    run: () =>
      ledger.record((id) => {
        const elements = [Buffer.from(String(id).padEnd(listJobBytes))];
        return grpc.call(ListsService.push, ListsPushRequest.create({ key, elements }));
      }),
    work() {
      const stop = new AbortController();
      const working = work(stop.signal);
      return () => {
        stop.abort();
        return working;
      };
    },
    unfinishedJobs: () => sdk.commands.llen(key),
    audit: async () => ({ writes: ledger.size, violations: ledger.check(done) }),
  };
}

export function jobQueues(context: Context): JobQueue[] {
  return [streamQueue(context), bullQueue(context), listQueue(context)];
}
