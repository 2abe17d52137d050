// INFO, ROLE, WAIT and WAITAOF must agree on the number of replicas.
import { waitUntil } from '@cashe/bench';
import { expect, it } from '@jest/globals';
import { startRedisNodes } from '../../support/redis-nodes.js';

it.each([
  { size: 3, groups: 1 },
  { size: 4, groups: 4 },
])(
  'WAIT reaches the listed replicas on each of $size nodes',
  async ({ size, groups }) => {
    const cluster = await startRedisNodes(size, {}, { cluster: { groups } });
    const check = async (nodes, count) => {
      for (const node of nodes) {
        const client = cluster.connect(node);
        const others = nodes.filter((one) => one !== node).map((one) => one.redisAddress);
        const waits = [`WAIT ${count} 0`, `WAITAOF 1 ${count} 5000`, 'WAIT 9 0'];
        const expected = [['+OK', count, [1, count], count], count, count, count, count];
        // Leaders change while the cluster settles, and WAIT then counts only a majority.
        await waitUntil(`${count} replicas on ${node.id}`, 60_000, async () => {
          const [info, role] = await client.pipeline('INFO', 'ROLE');
          const lines = [...info.matchAll(/^slave\d:ip=(.*),port=(\d+),state=online/gm)];
          const seen = [
            await client.pipeline('SET lock mine', ...waits),
            await cluster.connect(node).call('WAIT', count, 0),
            Number(/connected_slaves:(\d+)/.exec(info)[1]),
            lines.filter(([, host, port]) => others.includes(`${host}:${port}`)).length,
            role[2].length,
          ];
          expect(seen).toEqual(expected);
          return true;
        });
        expect(await client.call('WAIT', 1, 0)).toBe(1);
      }
    };
    try {
      await check(cluster.nodes, 2);
      await cluster.nodes.at(-1).stop();
      await check(cluster.nodes.slice(0, -1), 1);
    } finally {
      await cluster.stop();
    }
  },
  200_000,
);
