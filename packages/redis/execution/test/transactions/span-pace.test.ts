import { expect, it } from '@jest/globals';
import { SpanPace } from '../../src/transactions/span-pace.js';

it('gives transactions time for a few spans, until spans have ceased', () => {
  const pace = new SpanPace();
  expect(pace.restMs(0)).toBe(0);
  pace.ended(200, 0);
  expect([0, 800, 4001].map((nowMs) => pace.restMs(nowMs))).toEqual([800, 800, 0]);
});
