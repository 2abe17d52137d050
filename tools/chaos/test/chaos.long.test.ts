// Goal: whatever happens to real nodes and the network between them, every key's history stays
// linearizable, no write takes effect twice, all nodes end equal, and the cluster serves again; so
// it is when nodes join much data, beside a greedy client, and without faults every call succeeds.
// Method: the short form of `npm run chaos`, from a seed that is new each time and told.
import { randomInt } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { ciRun, describeRun, type Figures, faultKinds, runChaos } from '../src/index.js';

const parentDir = mkdtempSync(join(tmpdir(), 'cashe-chaos-'));
let figures: Figures | undefined;

// What went wrong stays, to be read.
afterAll(() => {
  if (figures?.verdict.kind !== 'survived') return;
  rmSync(parentDir, { recursive: true, force: true });
});

it('joins, every kind of fault and a steady load beside a greedy client are survived', async () => {
  figures = await runChaos({ ...ciRun(randomInt(2 ** 31 - 1)), parentDir, say: () => undefined });
  process.stdout.write(`${describeRun(figures)}\n`);
  expect(figures.verdict).toEqual({ kind: 'survived', violations: [], unchecked: [] });
  const { faults, steady, greedy } = figures.cluster ?? {};
  const done = new Set(faults?.steps.map(({ name }) => name));
  expect(faultKinds.filter((kind) => !done.has(kind))).toEqual([]);
  expect(faults?.counts.writes.ok).toBeGreaterThan(1_000);
  expect(steady?.ops).toBeGreaterThan(100);
  expect(greedy?.rejectedOps).toBeGreaterThan(0);
});
