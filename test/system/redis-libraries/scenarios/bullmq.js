import assert from 'node:assert/strict';
import { FlowProducer, Queue, QueueEvents, Worker } from 'bullmq';
import { acrossFailover, failOn, otherUrl, range, slowConnect, until, url } from './failover.js';

const [producing, consuming] = [url, otherUrl].map((node) => ({
  connection: { url: node, ...slowConnect },
}));
// So long that a busy machine cannot make a job look stalled.
const working = { ...consuming, lockDuration: 600_000 };
const DELAY_MS = 50;

const queue = failOn(new Queue('orders', producing), 'error');
const flows = failOn(new FlowProducer(producing), 'error');
const events = new QueueEvents('orders', { ...producing, lastEventId: '0' });
failOn(events, 'error', 'failed', 'stalled');
const completions = [];
events.on('completed', ({ jobId, returnvalue }) => completions.push([jobId, returnvalue]));

const handlers = {
  plain: async (job) => {
    await job.updateProgress(50);
    return job.data.n;
  },
  delayed: (job) => job.processedOn >= job.timestamp + DELAY_MS,
  flaky: (job) => {
    if (job.attemptsMade === 0) throw new Error('the first attempt fails');
    return job.attemptsMade;
  },
  parent: async (job) => Object.values(await job.getChildrenValues()).reduce((a, b) => a + b),
};
const runs = new Map();
function run(job) {
  runs.set(job.id, (runs.get(job.id) ?? 0) + 1);
  return handlers[job.name](job);
}
const worker = failOn(
  new Worker('orders', run, { ...working, concurrency: 4 }),
  'error',
  'stalled',
);

// No worker runs on this queue until the end, so that priority alone decides the order.
const ranked = failOn(new Queue('ranked', producing), 'error');
const priorityOf = (n) => 1 + ((n * 7) % 5);

/** The result and the number of runs that each acknowledged job must have. */
const results = new Map();
const expectedRuns = new Map();
function expectJob(job, result, runCount = 1) {
  results.set(job.id, result);
  expectedRuns.set(job.id, runCount);
}

/** A flow's jobs also advance the queue's id counter, so this need not be 1. */
let firstPlainId;
const count = await acrossFailover(async (n) => {
  const children = [n, 1].map((n) => ({ name: 'plain', queueName: 'orders', data: { n } }));
  const [plain, delayed, flaky, flow] = await Promise.all([
    queue.add('plain', { n }),
    queue.add('delayed', {}, { delay: DELAY_MS }),
    queue.add('flaky', {}, { attempts: 2, backoff: 10 }),
    flows.add({ name: 'parent', queueName: 'orders', children }),
    ranked.add('ranked', { n }, { priority: priorityOf(n) }),
  ]);
  firstPlainId ??= plain.id;
  expectJob(plain, n);
  expectJob(delayed, true);
  expectJob(flaky, 1, 2);
  expectJob(flow.job, n + 1);
  for (const { job } of flow.children) expectJob(job, job.data.n);
  // Keeps the backlog, and so the time to finish it, short.
  await until(() => results.size - completions.length <= 12);
});

await until(() => completions.length >= results.size);
assert.deepEqual(new Map(completions), results);
assert.deepEqual(runs, expectedRuns);
const counts = Object.entries(await queue.getJobCounts()).filter(([, jobs]) => jobs > 0);
assert.deepEqual(counts, [['completed', results.size]]);
assert.equal((await queue.getJob(firstPlainId)).progress, 50);
assert.equal((await queue.getWorkers()).length, 0, 'a node lists only its own connections');

const order = [];
const rankedWorker = new Worker('ranked', async (job) => order.push(job.data.n), working);
failOn(rankedWorker, 'error', 'stalled');
await until(async () => (await ranked.getCompletedCount()) >= count);
assert.deepEqual(
  order,
  range(count).sort((a, b) => priorityOf(a) - priorityOf(b)),
);

await Promise.all([worker, rankedWorker, events].map((part) => part.close()));
assert.equal(completions.length, results.size);
await queue.obliterate();
assert.equal(await queue.getCompletedCount(), 0);
await Promise.all([queue, ranked, flows].map((part) => part.close()));
