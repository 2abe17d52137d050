/**
 * The sync thread's main loop: waits for a job, writes, syncs and reports the result, in order.
 * `sync-thread.ts` is the main thread's side.
 */
import { fdatasyncSync, writeSync } from 'node:fs';
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { type SyncFailure, type SyncJob, SyncJobs } from './sync-job.js';

const port = parentPort;
if (port !== null) serve(port, new SyncJobs(workerData as SharedArrayBuffer));

function serve(parent: NonNullable<typeof parentPort>, jobs: SyncJobs): void {
  let memory = new Uint8Array();
  for (let job = jobs.next(); job.fd >= 0; job = jobs.next()) {
    if (job.isMoved) memory = new Uint8Array(receiveMessageOnPort(parent)?.message);
    parent.postMessage(run(job, memory));
  }
}

/**
 * Returns errors as plain data, because an error thrown in a worker loses its `code`. It syncs with
 * a call of its own, because the meaning of `O_DSYNC` differs between systems.
 */
function run({ fd, offset, start, length }: SyncJob, memory: Uint8Array): SyncFailure | undefined {
  try {
    let written = 0;
    while (written < length) {
      written += writeSync(fd, memory, start + written, length - written, offset + written);
    }
    fdatasyncSync(fd);
    return undefined;
  } catch (error) {
    const failure = error as { readonly code?: string; readonly message?: string };
    return { code: failure.code ?? 'unknown', message: failure.message ?? '' };
  }
}
