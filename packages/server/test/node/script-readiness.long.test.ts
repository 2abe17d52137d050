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
