// Runs the short form of `npm run chaos` with the seed TEST_SEED. Under all faults, joins and
// the greedy client, histories must be linearizable, writes must execute at most once, and the
// nodes must converge and recover. Without faults every call must succeed.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { type ChaosResult, ciRun, describeRun, faultKinds, runChaos } from '../src/index.js';

const parentDir = mkdtempSync(join(tmpdir(), 'cashe-chaos-'));
let results: ChaosResult | undefined;

// Keep the files of a failed run for debugging.
afterAll(() => {
  if (results?.outcome.kind !== 'survived') return;
  rmSync(parentDir, { recursive: true, force: true });
});

it('a cluster survives joins, all faults and steady load with a greedy client', async () => {
  results = await runChaos({
    ...ciRun(Number(process.env.TEST_SEED)),
    parentDir,
    say: () => undefined,
  });
  process.stdout.write(`${describeRun(results)}\n`);
  expect(results.outcome).toEqual({ kind: 'survived', violations: [], unchecked: [] });
  const { faults, steady, greedy } = results.cluster ?? {};
  const done = new Set(faults?.steps.map(({ name }) => name));
  expect(faultKinds.filter((kind) => !done.has(kind))).toEqual([]);
  expect(faults?.counts.writes.ok).toBeGreaterThan(1_000);
  expect(faults?.redisOps).toBeGreaterThan(50);
  expect(steady?.ops).toBeGreaterThan(100);
  expect(greedy?.rejectedOps).toBeGreaterThan(0);
});
