import { expect, it } from '@jest/globals';
import { Freshness } from '../../src/replica/freshness.js';

it('a state is not young because of what was said before the latest word (R24)', () => {
  const freshness = new Freshness();
  freshness.heard(95, 1_000);
  freshness.applied(95);
  freshness.heard(200, 2_000);
  // An append that waited, and that heartbeats had overtaken.
  freshness.heard(95, 3_000);
  freshness.applied(95);
  expect(freshness.ageMs(3_000)).toBe(2_000);
  freshness.applied(200);
  expect(freshness.ageMs(3_000)).toBe(1_000);
});
