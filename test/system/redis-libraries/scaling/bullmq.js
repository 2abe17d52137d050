// Plain, delayed and retried jobs, and flows whose children are in another queue.
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { FlowProducer, Queue, QueueEvents, Worker } from 'bullmq';
import { failOn, slowConnect, url } from '../scenarios/failover.js';

const options = { connection: { url, ...slowConnect } };
const handlers = {
  echo: ({ data }) => data.n,
  flaky: ({ attemptsMade }) => attemptsMade || Promise.reject(new Error('the first attempt fails')),
  sum: async (job) => Object.values(await job.getChildrenValues()).reduce((a, b) => a + b),
};
let runs = 0;
async function run(job) {
  runs += 1;
  return handlers[job.name](job);
}
const queues = ['orders', 'parts'].map((name) => new Queue(name, options));
const workers = queues.map(
  ({ name }) => new Worker(name, run, { ...options, lockDuration: 600_000 }),
);
const flows = new FlowProducer(options);
const events = new QueueEvents('orders', { ...options, lastEventId: '0' });
const all = [...workers, events, flows, ...queues].map((part) => failOn(part, 'error', 'stalled'));

for await (const line of createInterface({ input: process.stdin })) {
  const n = Number(line);
  const children = [n, 1].map((n) => ({ name: 'echo', queueName: 'parts', data: { n } }));
  const flow = await flows.add({ name: 'sum', queueName: 'orders', children });
  const jobs = await queues[0].addBulk([
    { name: 'echo', data: { n }, opts: { delay: 20, priority: 1 } },
    { name: 'flaky', data: {}, opts: { attempts: 2 } },
  ]);
  const results = [flow.job, ...jobs].map((job) => job.waitUntilFinished(events));
  assert.deepEqual(await Promise.all(results), [n + 1, n, 1]);
  assert.equal(runs, 6 * n);
  assert.deepEqual(await Promise.all(queues.map((queue) => queue.getCompletedCount())), [
    3 * n,
    2 * n,
  ]);
  console.log(line);
}
for (const part of all) await part.close();
