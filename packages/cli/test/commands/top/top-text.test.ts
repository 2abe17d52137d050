import { GetOverviewResponse } from '@cashe/proto';
import { expect, it } from '@jest/globals';
import { topLines } from '../../../src/commands/top/top-text.js';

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

const busy = GetOverviewResponse.create({
  nodes: ['a', 'b', 'c'].map((nodeId) => {
    const notices = nodeId === 'a' ? ['The disk of a is slow.'] : [];
    const resources = {
      syncUs: 300_000,
      diskFreeBytes: 2 ** 31,
      certificateExpiryMs: 4e9,
      notices,
    };
    return { nodeId, reachable: true, ready: true, resources };
  }),
  shards: [{ slots: 1024, entries: 900, bytes: 4_096 }],
  samples: {
    keysExamined: 90,
    hotKeys: Array(20).fill({ key: { name: 'hot' } }),
    clients: Array(50).fill({ principal: 'token/app', name: 'web\n!', usesOldSecret: true }),
    prefixes: [
      { pattern: 'sess:*', bytes: 3_072, keys: 800, keysWithoutTtl: 80, hits: 1, misses: 1 },
    ],
  },
});

it('shows resources and a part of every list on a small terminal', () => {
  const text = topLines(busy, { columns: 100, rows: 24 }).join('\n');
  expect(text).toContain('900 keys  1 notice\n! The disk of a is slow.');
  expect(text).toMatch(/^b .* 300\.0 ms +2 GiB +46 d$/m);
  expect(text).toMatch(/token\/app \(old secret, idle 0 s\) +web\\u000a!$/m);
  expect(text).toMatch(/estimated from 90 keys\)\n3 KiB +75% +800 +10% +0 +50% +sess:\*$/m);
});

it('gives the whole screen to one list', () => {
  const lines = topLines(busy, { columns: 100, rows: 24 }, 'clients');
  expect(lines.filter((line) => line.includes('token/app'))).toHaveLength(20);
});
