// Goal: a check of deadlines does not blame a node for the time in which the process itself stood.
import { expect, it } from '@jest/globals';
import { StallMeter } from '../src/stall-meter.js';

it('counts the time in which the loop stood still', () => {
  const meter = new StallMeter();
  const untilMs = performance.now() + 300;
  while (performance.now() < untilMs);
  expect(meter.end()).toBeGreaterThanOrEqual(300);
});
