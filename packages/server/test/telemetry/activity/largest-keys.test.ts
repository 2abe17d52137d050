import { expect, it } from '@jest/globals';
import { LargestKeys } from '../../../src/telemetry/activity/largest-keys.js';

/** A shard whose keys are all in database 0, with the given sizes. */
function viewOf(sizes: Map<string, number>) {
  return {
    scan: (database: number, cursor: number, count: number) => {
      const keys = database === 0 ? [...sizes.keys()] : [];
      const end = cursor + count;
      return { keys: keys.slice(cursor, end), cursor: end < keys.length ? end : 0 };
    },
    lookup: (key: string) => {
      const dataBytes = sizes.get(key);
      if (dataBytes === undefined) return undefined;
      return { type: 'string' as const, value: '', elements: undefined, dataBytes, expireAtMs: 0 };
    },
  };
}

it('walks all shards in steps, and follows deletions', () => {
  const first = new Map(Array.from({ length: 1_000 }, (_, at) => [`a${at}`, at]));
  const second = new Map([['b', 5_000]]);
  const views = new Map([
    [2, viewOf(second)],
    [1, viewOf(first)],
  ]);
  const largest = new LargestKeys();
  const topKeys = () => largest.all(views).map(({ key }) => key);
  expect(largest.step(views, () => true)).toBe(false);
  expect(largest.examinedCount).toBe(64);
  while (!largest.step(views, () => true));
  expect(largest.examinedCount).toBe(1_001);
  expect(topKeys().slice(0, 3)).toEqual(['b', 'a999', 'a998']);
  expect(topKeys().length).toBeLessThan(256);

  second.clear();
  for (let at = 10; at < 1_000; at++) first.delete(`a${at}`);
  expect(topKeys()).toEqual([]);
  expect(largest.step(views, () => false)).toBe(true);
  expect(topKeys().slice(0, 2)).toEqual(['a9', 'a8']);
});
