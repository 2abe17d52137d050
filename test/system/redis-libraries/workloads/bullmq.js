// Queues with large backlogs, which BullMQ trims, cleans and drains with one script each.
import assert from 'node:assert/strict';
import { FlowProducer, Queue, Worker } from 'bullmq';
import { failOn, range, slowConnect, until, url } from '../scenarios/failover.js';

const options = { connection: { url, ...slowConnect } };
const jobs = (count, opts = {}) => range(count).map((n) => ({ name: 'job', data: { n }, opts }));
const open = (name) => failOn(new Queue(name, options), 'error');
// BullMQ warns of every eviction policy, but this cache never fills up.
console.warn = (text) => assert.match(text, /Eviction policy/);

async function countsOf(queue) {
  return Object.fromEntries(Object.entries(await queue.getJobCounts()).filter(([, n]) => n > 0));
}

async function trimBacklog() {
  const queue = open('trimmed');
  let runs = 0;
  const working = { ...options, concurrency: 200, lockDuration: 600_000 };
  const worker = new Worker('trimmed', async () => runs++, working);
  failOn(worker, 'error', 'failed', 'stalled');
  let completed = 0;
  worker.on('completed', () => completed++);
  await queue.addBulk(jobs(5000));
  await until(() => completed === 5000);
  await queue.addBulk(jobs(5, { removeOnComplete: { count: 100 } }));
  await until(() => completed === 5005);
  await worker.close();
  assert.equal(runs, 5005);
  assert.deepEqual(await countsOf(queue), { completed: 100 });
  await queue.close();
}

async function cleanAndDrain() {
  const queue = open('drained');
  await queue.addBulk(jobs(5000, { delay: 3_600_000 }));
  await queue.addBulk(jobs(15_000));
  assert.equal((await queue.clean(0, 0, 'delayed')).length, 5000);
  assert.deepEqual(await countsOf(queue), { waiting: 15_000 });
  await queue.drain();
  assert.deepEqual(await countsOf(queue), {});
  assert.equal(await queue.getJob('20000'), undefined);
  await queue.close();
}

async function largeFlow() {
  const queue = open('flow');
  const flows = failOn(new FlowProducer(options), 'error');
  const children = jobs(3000).map((job) => ({ ...job, queueName: 'flow' }));
  const { job } = await flows.add({ name: 'parent', queueName: 'flow', children });
  assert.deepEqual(await countsOf(queue), { waiting: 3000, 'waiting-children': 1 });
  await job.remove();
  assert.deepEqual(await countsOf(queue), {});
  await Promise.all([queue.close(), flows.close()]);
}

await trimBacklog();
await cleanAndDrain();
await largeFlow();
