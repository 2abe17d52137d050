import { afterEach, expect, it, jest } from '@jest/globals';
import { realScheduler } from '../../src/system/real-time.js';

afterEach(() => jest.useRealTimers());

it('runs periodic checks together although they were started apart, until cancelled', () => {
  jest.useFakeTimers();
  const times: number[] = [];
  const timers = [250, 500].map((ms) => {
    jest.advanceTimersByTime(40);
    return realScheduler.every(ms, () => times.push(performance.now()));
  });
  jest.advanceTimersByTime(1_000);
  for (const timer of timers) timer.cancel();
  jest.advanceTimersByTime(1_000);
  expect(times).toEqual([250, 500, 500, 750, 1_000, 1_000]);
});
