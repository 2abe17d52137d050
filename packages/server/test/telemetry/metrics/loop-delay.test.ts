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
