/** The worker thread that writes and syncs the bare server's log. */
import { fdatasyncSync, writeSync } from 'node:fs';
import { parentPort, workerData } from 'node:worker_threads';
import { JOB, LENGTH, OFFSET, type SyncWorkerData } from './sync-memory.js';

function serve({ control, block, fd }: SyncWorkerData): never {
  const numbers = new Int32Array(control);
  const bytes = new Uint8Array(block);
  for (let done = 0; ; done += 1) {
    // Loop, because a late notify for an already handled block causes a spurious wakeup.
    while (Atomics.load(numbers, JOB) === done) Atomics.wait(numbers, JOB, done);
    writeSync(fd, bytes, 0, numbers[LENGTH], numbers[OFFSET]);
    fdatasyncSync(fd);
    parentPort?.postMessage(0);
  }
}

serve(workerData as SyncWorkerData);
