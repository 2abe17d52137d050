import { expect, it } from '@jest/globals';
import { ChangeBatches } from '../../../src/frontends/rest/console/change-batches.js';

const change = (key, database = 0, kind = 'set') => ({ kind, database, key, writer: 0 });

function batchesOf(filter = {}, steps = 1_000) {
  const batches = new ChangeBatches({ patterns: [], mayRead: () => true, ...filter });
  batches.allow(steps);
  return batches;
}

it('keeps the readable keys that match, and the flushes of the database', () => {
  const batches = batchesOf({ database: 3, patterns: ['a*', 'b?'], mayRead: (k) => k !== 'ax' });
  const kept = [change('a\xff', 3), change('b1', 3), change('', 3, 'flush')];
  batches.changed([change('a'), change('ax', 3), change('c', 3), change('', 2, 'flush'), ...kept]);
  expect(batches.take()).toEqual({ hasGap: false, skipped: 0, changes: kept });
  expect(batches.take()).toBeUndefined();
});

it('keeps the latest changes of a burst, and counts the others', () => {
  const batches = batchesOf();
  const burst = Array.from({ length: 1_234 }, (_, at) => change(`k${at}`));
  batches.changed(burst);
  expect(batches.take()).toEqual({ hasGap: false, skipped: 1_034, changes: burst.slice(-200) });
});

it('reports a gap when a pattern takes too much work', () => {
  const batches = batchesOf({ patterns: [`*${'a'.repeat(500)}b`] });
  batches.changed([change('a'.repeat(10_000))]);
  expect(batches.take()).toEqual({ hasGap: true, skipped: 0, changes: [] });
});
