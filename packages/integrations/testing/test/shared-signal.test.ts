// Node.js warns about a signal with more than ten listeners, so all calls share one.
import { getEventListeners } from 'node:events';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';
import { stopRealTime } from './support/real-time.js';

stopRealTime();

const CALLS = 12;
let cluster: TestCluster;
let cashe: ReturnType<TestCluster['connect']>;

beforeEach(async () => {
  cluster = new TestCluster();
  cashe = cluster.connect();
});
afterEach(() => cluster.close());

const never = () => new Promise(() => undefined);
const next = (iterable) => iterable[Symbol.asyncIterator]().next();

/** Starts the calls, and records the most listeners that their signal has had. */
function start(call) {
  const controller = new AbortController();
  const { signal } = controller;
  const seen = { most: 0, now: () => getEventListeners(signal, 'abort').length };
  signal.addEventListener = (...args) => {
    EventTarget.prototype.addEventListener.apply(signal, args);
    seen.most = Math.max(seen.most, seen.now());
  };
  const calls = Array.from({ length: CALLS }, (_, at) => call(`key:${at}`, { signal }));
  return { controller, seen, calls };
}

it.each([
  ['get', (key, options) => cashe.get(key, options)],
  ['setMany', (key, options) => cashe.setMany({ [key]: 'v' }, options)],
  ['a command', (key, options) => cashe.commands.with(options).incr(key)],
  ['getOrSet', (key, options) => cashe.getOrSet(key, () => 'v', options)],
  ['a near read', (key, options) => cashe.namespace('n', { near: true }).get(key, options)],
])('%s has one listener for all calls, and none afterwards', async (_, call) => {
  const { seen, calls } = start(call);
  await Promise.all(calls);
  expect([seen.most, seen.now()]).toEqual([1, 0]);
});

it.each([
  ['getOrSet', (key, options) => cashe.getOrSet(key, never, options)],
  ['a blocking command', (key, options) => cashe.commands.blpop(key, 0, options)],
  ['lock', (_key, options) => cashe.lock('held', options)],
  ['watch', (key, options) => next(cashe.watch({ key, ...options }))],
  ['subscribe', (key, options) => next(cashe.subscribe(key, options))],
  [
    'consume',
    (key, options) => next(cashe.commands.consume(key, { group: 'g', consumer: 'c', ...options })),
  ],
])('%s has one listener for all waiting calls, which ends each', async (_, call) => {
  await cashe.lock('held');
  const { controller, seen, calls } = start(call);
  const outcomes = calls.map((one) =>
    one.then(({ done }) => done && 'ended').catch(({ code }) => code),
  );
  await cluster.advance(100);
  controller.abort();
  for (const outcome of await Promise.all(outcomes)) expect(outcome).toMatch(/^(ended|ABORTED)$/);
  expect([seen.most, seen.now()]).toEqual([1, 0]);
});
