import assert from 'node:assert/strict';
import Queue from 'bull';
import { acrossFailover, failOn, otherUrl, slowConnect, until, url } from './failover.js';

// So long that a busy machine cannot make a job look stalled.
const settings = { lockDuration: 600_000 };
const [producer, consumer] = [url, otherUrl].map((node) =>
  failOn(new Queue('mail', node, { settings, redis: { ...slowConnect } }), 'error', 'stalled'),
);
const completions = [];
producer.on('global:completed', (id, result) => completions.push([id, JSON.parse(result)]));
// Bull subscribes in the background, and events are not stored.
await until(async () => (await producer.client.pubsub('NUMSUB', 'bull:mail:completed'))[1] === 1);

const runs = new Map();
const processing = consumer.process(2, async (job) => {
  runs.set(job.id, (runs.get(job.id) ?? 0) + 1);
  if (job.attemptsMade + 1 < job.opts.attempts) throw new Error('the first attempt fails');
  return job.data.n;
});

const kinds = [{}, { delay: 50 }, { priority: 1 }, { attempts: 2, backoff: 10 }];
const results = new Map();
const expectedRuns = new Map();
await acrossFailover(async (n) => {
  for (const job of await Promise.all(kinds.map((options) => producer.add({ n }, options)))) {
    results.set(job.id, n);
    expectedRuns.set(job.id, job.opts.attempts);
  }
  // Keeps the backlog, and so the time to finish it, short.
  await until(async () => results.size - (await producer.getCompletedCount()) <= 12);
});

await until(async () => (await producer.getCompletedCount()) >= results.size);
const completed = await producer.getCompleted();
assert.deepEqual(new Map(completed.map((job) => [job.id, job.returnvalue])), results);
assert.deepEqual(runs, expectedRuns);
const counts = Object.entries(await producer.getJobCounts()).filter(([, jobs]) => jobs > 0);
assert.deepEqual(counts, [['completed', results.size]]);

// Bull's scripts publish the events, so those of the dying leader can be lost. None is repeated,
// and the new leader delivers its own.
const last = await producer.add({ n: -1 });
results.set(last.id, -1);
await until(() => completions.some(([id]) => id === last.id));
assert.equal(new Map(completions).size, completions.length);
for (const [id, result] of completions) assert.equal(result, results.get(id));
await Promise.all([producer.close(), consumer.close(), processing]);
