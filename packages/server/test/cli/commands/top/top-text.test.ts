import { GetOverviewResponse } from '@cashe/proto';
import { expect, it } from '@jest/globals';
import { topLines } from '../../../../src/cli/commands/top/top-text.js';

const overview = GetOverviewResponse.create({
  problems: ['Node b does not respond.'],
  bytesMax: 2 ** 30,
  nodes: [
    { nodeId: 'a', reachable: true, ready: true, leads: [0], opsPerSecond: 1200 },
    { nodeId: 'b' },
  ],
  shards: [{ slots: 1024, entries: 1 }],
  history: [{}, { reads: 1000, writes: 200, hits: 3, misses: 1, latencyP99Us: 2500, bytes: 2048 }],
  samples: {
    hotKeys: [
      { key: { name: 'x\x1b[2J\n! fake\u009b\u202e', database: 2 }, readsPerMinute: 600 },
      { key: { name: 'long'.repeat(100) }, writesPerMinute: 60 },
    ],
  },
});

it('shows the problems, measurements, nodes and hot keys', () => {
  const text = topLines(overview, { columns: 100, rows: 50 }).join('\n');
  expect(text).toContain('2 nodes  1 shard  1 key  1 problem\n! Node b does not respond.');
  expect(text).toMatch(/^reads +1,000\/s +▁█$/m);
  expect(text).toMatch(/^p99 +2\.50 ms /m);
  expect(text).toMatch(/^hit rate +75\.0% /m);
  expect(text).toMatch(/^memory +2 KiB of 1 GiB +▁▁$/m);
  expect(text).toMatch(/^a +ready +leader +0 +1,200 /m);
  expect(text).toMatch(/^b +unreachable$/m);
  expect(text).toMatch(/^ +10 +0 {2}x\\u001b\[2J\\u000a! fake\\u009b\\u202e \(database 2\)$/m);
});

it.each([
  [80, 24],
  [20, 5],
  [1, 1],
])('fits %i columns and %i rows', (columns, rows) => {
  const lines = topLines(overview, { columns, rows });
  expect(lines.length).toBeLessThanOrEqual(rows);
  expect(Math.max(...lines.map((line) => line.length))).toBe(columns);
});
