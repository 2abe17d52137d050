// Workers whose stream, writes and dead letters are in different shards.
import { connect } from '@cashe/client';
import { expect, it } from '@jest/globals';
import { startRedisNodes } from '../support/redis-nodes.js';

it('commits and dead-letters into any shard', async () => {
  const cluster = await startRedisNodes(1, {}, { cluster: { groups: 4 } });
  const cashe = await connect({ endpoints: [cluster.nodes[0]!.clientAddress], timeoutMs: 60_000 });
  const commands = cashe.commands.with({ database: 3 });
  try {
    const tags = [...'abcdefgh'];
    const outcomes = await Promise.all(
      tags.map(async (group) => {
        await commands.xadd(`{jobs}${group}`, '*', { n: 1 });
        const options = { group, consumer: 'c', maxDeliveries: 1, deadLetter: `{${group}}dead` };
        const entries = commands.consume(`{jobs}${group}`, options);
        const { value: job } = await entries.next();
        const commits = group < 'e';
        await (commits ? job.commit((tx) => [tx.incr(`{${group}}n`)]) : job.retry());
        await entries.return();
        const { count } = await commands.xpending(`{jobs}${group}`, group, {});
        const written = [
          await commands.exists(`{${group}}n`),
          await commands.xlen(options.deadLetter),
        ];
        return `${commits} ${written} ${count}`;
      }),
    );
    expect(new Set(outcomes)).toEqual(new Set(['true 1,0 0', 'false 0,1 0']));

    await commands.xadd('{jobs}', '*', { n: 1 });
    const { value: job } = await commands.consume('{jobs}', { group: 'g', consumer: 'c' }).next();
    expect(await job.commit((tx) => [tx.incr('{jobs}n')])).toEqual([1]);
  } finally {
    await cashe.close();
    await cluster.stop();
  }
}, 120_000);
