import { expect, it } from '@jest/globals';
import { releaseFreedMemory } from '../../src/node/page-memory.js';

/** Returns the steps in which a GC starts, if the data has these sizes in MiB, one per step. */
function collections(sizes: number[], stepMs = 2000) {
  const started: number[] = [];
  let check = () => undefined;
  let at = 0;
  let periodMs = 0;
  const every = (ms, run) => {
    periodMs = ms;
    check = run;
  };
  releaseFreedMemory(
    { every },
    () => sizes[at] * 2 ** 20,
    () => started.push(at),
  );
  for (let nowMs = periodMs; nowMs <= sizes.length * stepMs; nowMs += periodMs) {
    at = Math.ceil(nowMs / stepMs) - 1;
    check();
  }
  return started;
}

it('collects when the data has stopped shrinking, and once more for what a snapshot held', () => {
  expect(collections([400, 300, 100, 0, ...Array(60).fill(0)])).toEqual([4, 24]);
});

it('collects data that was stored for less than a second', () => {
  expect(collections([0, 400, 0, 0, 0, 0, 0, 0], 500)).toEqual([3]);
});

it('does not collect while the size only fluctuates', () => {
  expect(collections([10, 0, 0, 400, 350, 350, 400, 310, 310])).toEqual([]);
});
