import { expect, it } from '@jest/globals';
import { releaseFreedMemory } from '../../src/node/page-memory.js';

/** Returns the checks at which a GC starts, if each check finds the next of these sizes in MiB. */
function collections(sizes: number[]) {
  const started: number[] = [];
  let check = () => undefined;
  let at = 0;
  const every = (_ms, run) => {
    check = run;
  };
  releaseFreedMemory(
    { every },
    () => sizes[at] * 2 ** 20,
    () => started.push(at),
  );
  for (; at < sizes.length; at++) check();
  return started;
}

it('collects when the data has stopped shrinking, and once more for what a snapshot held', () => {
  expect(collections([400, 300, 100, 0, ...Array(60).fill(0)])).toEqual([4, 24]);
});

it('does not collect while the size only fluctuates', () => {
  expect(collections([10, 0, 0, 400, 350, 350, 400, 310, 310])).toEqual([]);
});
