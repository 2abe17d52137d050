/** Measures how fast BullMQ adds and completes empty jobs. */
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { hostAndPort } from '../clients/redis-client.js';
import type { Work } from '../rounds/trial.js';

/** The parts of BullMQ's API that are used. It is not a dependency, so its types are missing. */
interface Closable {
  waitUntilReady(): Promise<unknown>;
  close(): Promise<void>;
}
interface Queue extends Closable {
  addBulk(jobs: readonly object[]): Promise<unknown>;
}
interface Worker extends Closable {
  run(): Promise<void>;
  on(event: string, listener: (value: unknown) => void): void;
}
export interface BullMq {
  readonly Queue: new (name: string, options: object) => Queue;
  readonly Worker: new (name: string, handler: () => Promise<void>, options: object) => Worker;
}

/** The npm project in which the system tests install third-party libraries such as BullMQ. */
export const librariesDir: string = fileURLToPath(
  new URL('../../../../test/system/redis-libraries', import.meta.url),
);
const jobsPerBulk = 500;

/** Returns undefined if BullMQ is not installed in the project at `dir`. */
export function loadBullMq(dir: string): BullMq | undefined {
  try {
    return createRequire(join(resolve(dir), 'package.json'))('bullmq');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'MODULE_NOT_FOUND') return undefined;
    throw error;
  }
}

/** Adds `count` jobs in bulk and then processes them. The time covers both. */
export async function runJobs(
  { Queue, Worker }: BullMq,
  endpoint: string,
  concurrency: number,
  count: number,
): Promise<Work> {
  const connection = hostAndPort(endpoint);
  const name = `bench-${concurrency}`;
  const queue = new Queue(name, { connection });
  const worker = new Worker(name, async () => {}, { connection, concurrency, autorun: false });
  try {
    await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
    const startMs = performance.now();
    const job = { name: 'job', data: {}, opts: { removeOnComplete: true } };
    for (let left = count; left > 0; left -= jobsPerBulk) {
      await queue.addBulk(Array.from({ length: Math.min(left, jobsPerBulk) }, () => job));
    }
    await new Promise<void>((done, fail) => {
      let completed = 0;
      worker.on('completed', () => {
        completed += 1;
        if (completed === count) done();
      });
      worker.on('error', fail);
      worker.run().catch(fail);
    });
    return { ops: count, seconds: (performance.now() - startMs) / 1_000 };
  } finally {
    await Promise.all([worker.close(), queue.close()]);
  }
}
