import { afterEach, expect, it, jest } from '@jest/globals';

afterEach(() => void jest.useRealTimers());

it.each([
  ['real', 'fake'],
  ['fake', 'real'],
])('fire if they were loaded under %s timers, and are used under %s ones', async (first, then) => {
  const use = (kind) => (kind === 'fake' ? jest.useFakeTimers() : jest.useRealTimers());
  use(first);
  jest.resetModules();
  const { realTimers } = await import('../src/real-timers.js');
  use(then);
  const fired: string[] = [];
  realTimers.after(1, () => fired.push('cancelled'))();
  await new Promise<void>((resolve) => realTimers.nextTick(resolve));
  await new Promise<void>((resolve) => realTimers.after(2, resolve, true));
  expect(fired).toEqual([]);
});
