// Deadline checks must not blame a node for time in which the client's own event loop stalled.
import { expect, it } from '@jest/globals';
import { StallMeter } from '../src/workload/stall-meter.js';

it('measures the time that the event loop was blocked', () => {
  const meter = new StallMeter();
  const untilMs = performance.now() + 300;
  while (performance.now() < untilMs);
  expect(meter.end()).toBeGreaterThanOrEqual(300);
});
