import { PassThrough } from 'node:stream';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { LargeInputs } from '../../src/net/large-inputs.js';
import { StreamTurn } from '../../src/net/stream-turn.js';

const MIB = 2 ** 20;
const start = (freeBytes = 64 * MIB) => {
  const readers = [0, 1, 2].map(() => ({ resume: jest.fn() }));
  return { inputs: new LargeInputs(() => freeBytes), readers };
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

it("also limits the inputs to the port's share, while memory is plentiful", () => {
  const { inputs, readers } = start(2 ** 40);
  const [first, second] = readers;
  inputs.reserve(first, 10 * MIB);
  expect(inputs.reserve(second, 10 * MIB, 16 * MIB)).toBe(false);
  expect(inputs.reserve(second, 10 * MIB)).toBe(true);
});

it('only slows large inputs down when no memory is free', async () => {
  const { inputs, readers } = start(-100 * MIB);
  const [silent, waiting] = readers;
  expect(inputs.reserve(silent, 3 * MIB)).toBe(true);
  expect(inputs.reserve(waiting, 3 * MIB)).toBe(false);
  await jest.advanceTimersByTimeAsync(5000);
  expect(inputs.reserve(waiting, 3 * MIB)).toBe(true);
});

it('pauses a stream until the large message of another has been served', async () => {
  const turns = { largeInputs: start().inputs, load: { total: 0 } };
  const streams = [new PassThrough().resume(), new PassThrough().resume()];
  const [first, second] = streams.map((stream) => new StreamTurn(stream, turns));
  const paused = () => streams.map((stream) => stream.isPaused());
  first.received(12 * MIB);
  second.received(3 * MIB);
  expect(paused()).toEqual([false, false]);
  second.received(5 * MIB);
  first.received(20 * MIB);
  expect(paused()).toEqual([false, true]);
  first.received(0);
  turns.load.total = 20 * MIB;
  await jest.advanceTimersByTimeAsync(1000);
  expect(paused()).toEqual([false, true]);
  turns.load.total = 0;
  await jest.advanceTimersByTimeAsync(100);
  expect(paused()).toEqual([false, false]);
});

describe('a large input that grows', () => {
  it('has garbage collected in time for its copies', () => {
    const wanted: number[] = [];
    const inputs = new LargeInputs(undefined, (bytes) => wanted.push(bytes / 2 ** 20));
    const reader = { hasRequestInFlight: false, resume: () => undefined };
    for (const mebibytes of [2, 50, 50, 100]) inputs.reserve(reader, mebibytes * 2 ** 20);
    expect(wanted).toEqual([100, 200]);
  });
});
