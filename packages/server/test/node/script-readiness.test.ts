import { waitUntil } from '@cashe/bench';
import { expect, it } from '@jest/globals';
import { fakeLogger } from '../support/fake-logger.js';
import { startRedisNodes } from '../support/redis-nodes.js';
import { until } from '../support/until.js';

it('starts Lua on the other node after the first script, and again after its restart', async () => {
  const log = fakeLogger();
  const startCount = () => log.lines.filter((line) => line.includes('Lua started')).length;
  const cluster = await startRedisNodes(2, { log, tuning: { api: { callDeadlineMs: 60_000 } } });
  try {
    expect([await cluster.connect().call('SET', 'a', 1), startCount()]).toEqual(['+OK', 0]);
    expect(await cluster.connect().call('EVAL', 'return 7', 0)).toBe(7);
    await until(() => startCount() === 1, 'the follower to start Lua');
    await cluster.restart(cluster.nodes[0]);
    await until(() => startCount() === 2, 'the restarted node to start Lua');
  } finally {
    await cluster.stop();
  }
});

it.each(['EVAL', 'EVAL_RO'])('announces a pause when %s starts Lua, and no more', async (name) => {
  const cluster = await startRedisNodes(1, { tuning: { api: { callDeadlineMs: 60_000 } } });
  try {
    const client = cluster.connect();
    const pauseCount = async () => {
      const entries = await client.call('SLOWLOG', 'GET', 100);
      return entries.filter((entry) => entry[3][0] === 'cashe.pause').length;
    };
    expect(await client.call(name, 'return 7', 0)).toBe(7);
    await waitUntil('the pause to end', 60_000, async () => (await pauseCount()) || undefined);
    expect(await client.call(name, 'return 8', 0)).toBe(8);
    expect(await client.call('SET', 'a', 1)).toBe('+OK');
    expect(await pauseCount()).toBe(1);
  } finally {
    await cluster.stop();
  }
});
