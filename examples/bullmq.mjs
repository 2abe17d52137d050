// A BullMQ job queue on the Redis port. Once `add` resolves, the job is on a majority's disks.
// Run `npm install --no-save bullmq ioredis` and start a cluster with `npm start`, then run
// `node examples/bullmq.mjs`. BullMQ warns of the eviction policy, although it keeps the jobs.
import { Queue, QueueEvents, Worker } from 'bullmq';

const connection = { url: process.env.REDIS_URL ?? 'redis://localhost:6379' };
const queue = new Queue('example-mail', { connection });
const events = new QueueEvents('example-mail', { connection, lastEventId: '0' });

async function send(job) {
  if (job.data.to === 'bob' && job.attemptsMade === 0) throw new Error('the mail server is busy');
  return `sent to ${job.data.to} in attempt ${job.attemptsMade + 1}`;
}
const worker = new Worker('example-mail', send, { connection });

for (const to of ['ada', 'bob']) {
  const job = await queue.add('welcome', { to }, { attempts: 3, backoff: 100 });
  console.log(await job.waitUntilFinished(events));
}
await Promise.all([worker.close(), events.close(), queue.close()]);
