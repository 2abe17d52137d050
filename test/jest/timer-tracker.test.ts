import { expect, it } from '@jest/globals';

const { trackTimers } = require('./timer-tracker.cjs');

it('cancels the timers that a test file left behind, and no later ones', async () => {
  const scope = { setTimeout, setInterval };
  const cancelTimers = trackTimers(scope);
  const fired = [];
  scope.setTimeout(() => fired.push('timeout'), 1);
  scope.setInterval(() => fired.push('interval'), 1);
  cancelTimers();
  await new Promise((resolve) => scope.setTimeout(() => resolve(fired.push('later')), 2));
  expect(fired).toEqual(['later']);
});
