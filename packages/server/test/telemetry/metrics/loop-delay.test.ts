import { expect, it } from '@jest/globals';
import { LoopDelay } from '../../../src/telemetry/metrics/loop-delay.js';

it('reports a stall for one to two windows', () => {
  const delay = new LoopDelay();
  const seconds = () => delay.samples().map(({ value }) => value.toFixed(2));
  expect(seconds()).toEqual(['0.00', '0.00', '0.00']);
  for (let tick = 0; tick < 5000; tick++) delay.record(tick === 7 ? 300 : -1, 10 * tick);
  expect(seconds()).toEqual(['0.00', '0.00', '0.30']);
  delay.record(20, 60_000);
  expect(seconds()).toEqual(['0.02', '0.02', '0.02']);
});

it.each([
  [120, 1400],
  [400, 1400],
  [2000, 20_000],
])('shows stalls of %d ms after every %d ms in the 99th percentile', (stallMs, gapMs) => {
  const delay = new LoopDelay();
  for (let nowMs = 0, tick = 1; nowMs < 59_000; tick++) {
    const lateMs = tick % (gapMs / 10) === 0 ? stallMs : 0;
    nowMs += 10 + lateMs;
    delay.record(lateMs, nowMs);
  }
  expect(delay.samples().map(({ value }) => value > 0.1)).toEqual([false, true, true]);
});
