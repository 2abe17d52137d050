import { expect, it } from '@jest/globals';
import { Freshness } from '../../src/replica/freshness.js';

it('a delayed message with an old commit index does not reduce staleness', () => {
  const freshness = new Freshness();
  freshness.onCommitIndex(95, 1_000);
  freshness.applied(95);
  freshness.onCommitIndex(200, 2_000);
  // A delayed append that heartbeats have overtaken.
  freshness.onCommitIndex(95, 3_000);
  freshness.applied(95);
  expect(freshness.ageMs(3_000)).toBe(2_000);
  freshness.applied(200);
  expect(freshness.ageMs(3_000)).toBe(1_000);
});
