import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { Rounds } from '../../src/drain/rounds.js';

beforeEach(() => void jest.useFakeTimers());
afterEach(() => void jest.useRealTimers());

function setUp() {
  const [drains, errors, ended] = [[], [], []];
  const rounds = new Rounds(
    (checksSchema) =>
      new Promise((resolve, reject) => drains.push({ checksSchema, resolve, reject })),
    ({ message }) => errors.push(message),
  );
  const commit = (name, checksSchema = false) => {
    void rounds.wait(checksSchema, 1_000).then(() => ended.push(name));
    return jest.advanceTimersByTimeAsync(0);
  };
  const finish = (error?: Error) => {
    drains.at(-1)[error ? 'reject' : 'resolve'](error);
    return jest.advanceTimersByTimeAsync(0);
  };
  return { drains, errors, ended, commit, finish };
}

it('lets commits share the next drain, but not the running one', async () => {
  const { drains, ended, commit, finish } = setUp();
  for (const name of 'abc') await commit(name, name === 'b');
  await finish();
  expect(ended).toEqual(['a']);
  await finish();
  expect(ended).toEqual(['a', 'b', 'c']);
  expect(drains.map(({ checksSchema }) => checksSchema)).toEqual([false, true]);
});

it('holds up no more commits after one has waited in vain, until a drain succeeds', async () => {
  const { ended, commit, finish } = setUp();
  await commit('a');
  await jest.advanceTimersByTimeAsync(1_000);
  await commit('b');
  expect(ended).toEqual(['a', 'b']);
  await finish();
  await commit('c');
  expect(ended).toEqual(['a', 'b']);
});

it('retries a failing drain for a commit or after a pause, and reports it once', async () => {
  const { drains, errors, commit, finish } = setUp();
  await commit('a');
  for (const attempts of [4, 8]) {
    await finish(new Error('down'));
    await finish(new Error('down'));
    await commit('early');
    await finish(new Error('down'));
    await finish(new Error('down'));
    await commit('b');
    expect(drains).toHaveLength(attempts);
    await jest.advanceTimersByTimeAsync(500);
  }
  expect(errors).toEqual(['down']);
});
