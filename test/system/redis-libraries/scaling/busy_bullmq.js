// Keeps a BullMQ queue busy without a pause. It answers each line of its input after some more jobs
// have run, and at the end of the input checks that every job has run exactly once.
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { Queue, Worker } from 'bullmq';
import { ascending, failOn, range, slowConnect, until, url } from '../scenarios/failover.js';

const BACKLOG = 10;
const options = { connection: { url, ...slowConnect } };
const queue = new Queue('mail', options);
const runs = [];
const work = { ...options, concurrency: 4, lockDuration: 600_000 };
const workers = range(2).map(() => new Worker('mail', async ({ data }) => runs.push(data.n), work));
const all = [...workers, queue].map((part) => failOn(part, 'error', 'failed', 'stalled'));

let added = 0;
let isOver = false;
const producing = range(2).map(async () => {
  while (!isOver) {
    const n = added++;
    await queue.add('send', { n }, { delay: n % 7 === 0 ? 30 : 0, priority: n % 3 });
    await until(() => added - runs.length < BACKLOG);
  }
});

for await (const _ of createInterface({ input: process.stdin })) {
  const goal = runs.length + 2 * BACKLOG;
  await until(() => runs.length >= goal);
  console.log(runs.length);
}
isOver = true;
await Promise.all(producing);
await until(async () => (await queue.getCompletedCount()) >= added);
assert.deepEqual(ascending(runs), range(added));
const completed = await queue.getCompleted();
assert.deepEqual(ascending(completed.map(({ data }) => data.n)), range(added));
for (const part of all) await part.close();
