/** Smoke test: the built skeleton processes serve sets and gets. */
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { SkeletonProcess } from '../src/skeleton/skeleton-process.js';

describe('the skeleton', () => {
  let skeleton: SkeletonProcess;

  beforeAll(async () => {
    skeleton = await SkeletonProcess.start();
  });

  afterAll(() => skeleton.stop());

  for (const op of ['set', 'get'] as const) {
    it(`responds to every ${op}`, async () => {
      const { ops } = await skeleton.run({ op, callers: 10, valueBytes: 64, seconds: 1 });
      expect(ops).toBeGreaterThan(10);
    });
  }
});
