import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { LargeInputs } from '../../../src/frontends/redis/large-inputs.js';

const MIB = 2 ** 20;
const start = () => {
  const readers = [0, 1, 2].map(() => ({ resume: jest.fn() }));
  return { inputs: new LargeInputs(() => 16 * MIB), readers };
};

beforeEach(() => void jest.useFakeTimers({ doNotFake: ['queueMicrotask'] }));
afterEach(() => void jest.useRealTimers());

it('makes a large input wait for an earlier one, but never a small or the oldest one', async () => {
  const { inputs, readers } = start();
  const [first, second, small] = readers;
  expect(inputs.reserve(first, 10 * MIB)).toBe(true);
  expect(inputs.reserve(second, 10 * MIB)).toBe(false);
  expect(inputs.reserve(first, 100 * MIB)).toBe(true);
  expect(inputs.reserve(small, MIB)).toBe(true);
  inputs.reserve(first, 0);
  await Promise.resolve();
  expect(second.resume).toHaveBeenCalledTimes(1);
  expect(inputs.reserve(second, 100 * MIB)).toBe(true);
});

it('waits longer for a slow commit, and then does not admit all at once', async () => {
  const { inputs, readers } = start();
  const [first, second, third] = readers;
  inputs.reserve({ ...first, hasRequestInFlight: true }, 16 * MIB);
  const turns = () => [second, third].map((reader) => inputs.reserve(reader, 10 * MIB));
  turns();
  await jest.advanceTimersByTimeAsync(10_000);
  expect(turns()).toEqual([false, false]);
  await jest.advanceTimersByTimeAsync(20_000);
  expect(turns()).toEqual([true, false]);
});

it('stops waiting for a client that announces a large input and does not send it', async () => {
  const { inputs, readers } = start();
  const [silent, waiting] = readers;
  inputs.reserve(silent, 16 * MIB);
  expect(inputs.reserve(waiting, 2 * MIB)).toBe(false);
  await jest.advanceTimersByTimeAsync(5000);
  expect(waiting.resume).toHaveBeenCalledTimes(1);
  expect(inputs.reserve(waiting, 2 * MIB)).toBe(true);
});
