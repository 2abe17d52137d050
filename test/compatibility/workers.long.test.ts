// The current SDK's consumers on a node of 0.5.0, which lacks their housekeeping commands.
import { ClusterProcess, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { expect, it } from '@jest/globals';
import { builtRelease, commandOf } from './releases.js';

const timeoutMs = 100_000;

it('consumers retry, claim and keep trimmed entries on an older node', async () => {
  const command = commandOf(builtRelease('0.5.0'));
  const cluster = await ClusterProcess.start({ size: 1, command });
  const cashe = await connect({ endpoints: cluster.endpoints, timeoutMs });
  const { commands } = cashe;
  const errors = [];
  const onError = ({ message }) => errors.push(message);
  const options = { group: 'g', consumer: 'c', removeFinished: true, onError };
  const drained = () =>
    waitUntil('nothing is pending', timeoutMs, async () => {
      const { count } = await commands.xpending('jobs', 'g', {});
      return count === 0 || undefined;
    });
  try {
    for (const id of ['1-0', '2-0']) await commands.xadd('jobs', id, { n: 1 });
    const seen = [];
    for await (const { id } of commands.consume('jobs', options)) {
      if (seen.push(id) === 2) break;
      // The older node drops trimmed entries when they are renewed.
      await commands.xtrim('jobs', 'MAXLEN', 0);
      await drained();
    }
    await commands.xadd('jobs', '3-0', { n: 1 });
    const worker = commands.work('jobs', { ...options, retryDelayMs: 0 }, async (job) => {
      if (job.deliveries === 1) throw new Error('once');
      await job.commit((tx) => [tx.rpush('done', job.id)]);
    });
    const [, done] = await commands.blpop('done', 0);
    await worker.stop();
    expect([seen, done, errors]).toEqual([['1-0', '2-0'], '3-0', ['once']]);
  } finally {
    await cashe.close();
    await cluster.stop('kill');
  }
}, 400_000);
