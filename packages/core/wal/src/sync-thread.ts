/**
 * A dedicated thread that writes and syncs the WAL. libuv's pool has only four threads, shared with
 * DNS lookups, crypto and snapshot I/O. If the WAL used that pool, other slow work could block
 * every write.
 *
 * Under load, a sync in that pool takes 20 to 30 times as long, and four hanging DNS lookups would
 * be enough to stop all writes.
 */
import { Worker } from 'node:worker_threads';
import { assert } from './errors.js';
import { JOBS_MAX, type SyncFailure, SyncJobs } from './sync-job.js';

/** The worker script. It points into dist/ even when tests run the TypeScript sources. */
export const syncWorkerUrl: URL = new URL('../dist/sync-worker.js', import.meta.url);

/** `failure` is undefined if the data was written and synced. */
type SyncDone = (failure: SyncFailure | undefined) => void;

export class SyncThread {
  readonly #worker: Worker;
  readonly #jobs = new SyncJobs();
  /** Callbacks of the jobs in flight, oldest first. The worker completes jobs in order. */
  readonly #waiting: SyncDone[] = [];
  /** The shared buffer that was last sent to the worker. */
  #memory: SharedArrayBuffer | undefined;
  #ended: SyncFailure | undefined;

  constructor(url: URL) {
    // Do not inherit Node.js flags: `--input-type` and loaders would stop the worker starting.
    this.#worker = new Worker(url, { workerData: this.#jobs.memory, execArgv: [] });
    this.#worker.on('message', (failure: SyncFailure | undefined) => this.#settle(failure));
    this.#worker.on('error', (error) => this.#end(String(error)));
    this.#worker.on('exit', (code) => this.#end(`the sync thread exited with code ${code}`));
    // The worker keeps the process alive only while a write is in flight.
    this.#worker.unref();
  }

  /** `data` must be a view of a SharedArrayBuffer and must not change until `done` is called. */
  write(
    data: Uint8Array,
    { fd, offset }: { readonly fd: number; readonly offset: number },
    done: SyncDone,
  ): void {
    assert(this.#waiting.length < JOBS_MAX, 'the sync queue is not full');
    const { buffer, byteOffset: start, length } = data;
    assert(buffer instanceof SharedArrayBuffer, 'the data are in shared memory');
    this.#waiting.push(done);
    const ended = this.#ended;
    if (ended !== undefined) {
      setImmediate(() => this.#settle(ended));
      return;
    }
    if (this.#waiting.length === 1) this.#worker.ref();
    const isMoved = buffer !== this.#memory;
    if (isMoved) this.#worker.postMessage(buffer);
    this.#memory = buffer;
    this.#jobs.post({ fd, offset, start, length, isMoved });
  }

  /** Stops the thread. No write may be in flight. */
  close(): void {
    if (this.#ended !== undefined) return;
    this.#jobs.post({ fd: -1, offset: 0, start: 0, length: 0, isMoved: false });
  }

  #settle(failure: SyncFailure | undefined): void {
    const done = this.#waiting.shift();
    if (this.#waiting.length === 0) this.#worker.unref();
    done?.(failure);
  }

  #end(message: string): void {
    this.#ended ??= { code: 'unknown', message };
    while (this.#waiting.length > 0) this.#settle(this.#ended);
  }
}
