// Every iterator of the client releases what it holds when it is ended, also while it waits and if
// nobody reads it again.
import { getEventListeners } from 'node:events';
import type { Cashe } from '@cashe/client';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { TestChannels } from '../src/channels.js';
import { TestCluster } from '../src/index.js';
import { TestWatches } from '../src/watches.js';

type Open = (cashe: Cashe, options: { signal: AbortSignal }) => AsyncIterator<unknown>;

const member = { group: 'g', consumer: 'c' };
const streams: Record<string, Open> = {
  watch: (cashe, options) => cashe.watch({ key: 'k', ...options }),
  'namespace.watch': (cashe, options) => cashe.namespace('n').watch(options),
  followElected: (cashe, options) => cashe.followElected('leader', options),
  subscribe: (cashe, options) => cashe.subscribe('news', options),
  consume: (cashe, options) => cashe.commands.consume('jobs', { ...member, ...options }),
  'grpc.kv.watch': ({ grpc }, options) => grpc.kv.watch({ key: 'k' }, options),
  'grpc.kv.subscribe': ({ grpc }, options) => grpc.kv.subscribe({ channels: ['news'] }, options),
  'grpc.locks.observe': ({ grpc }, options) => grpc.locks.observe({ key: 'leader' }, options),
};
const scans: Record<string, Open> = {
  scan: (cashe, options) => cashe.scan(options),
  'namespace.keys': (cashe, options) => cashe.namespace('n').keys(options),
  'namespace.entries': (cashe, options) => cashe.namespace('n').entries(options),
  scanIterator: (cashe, options) => cashe.commands.scanIterator(options),
  hscanIterator: (cashe, options) => cashe.commands.with(options).hscanIterator('h'),
  sscanIterator: (cashe, options) => cashe.commands.sscanIterator('s', options),
  zscanIterator: (cashe, options) => cashe.commands.zscanIterator('z', options),
};

let cluster: TestCluster;
let cashe: Cashe;
let controller: AbortController;
const openStreams = new Set<object>();

beforeEach(async () => {
  for (const { prototype } of [TestWatches, TestChannels]) {
    const { open } = prototype;
    jest.spyOn(prototype, 'open').mockImplementation(function (this: unknown, ...args) {
      const stream = Reflect.apply(open, this, args);
      const close = stream.close.bind(stream);
      openStreams.add(stream);
      return Object.assign(stream, { close: () => openStreams.delete(stream) && close() });
    });
  }
  cluster = new TestCluster();
  cashe = cluster.connect({ timeoutMs: 3_600_000 });
  controller = new AbortController();
  await cashe.get('k');
});
afterEach(async () => {
  await cluster.close();
  jest.restoreAllMocks();
  openStreams.clear();
});

const turns = (): Promise<void> => cluster.advance(0);

/** Reads until `next` stays pending, and returns a function that reports how it has settled. */
async function waitIn(iterator: AsyncIterator<unknown>): Promise<() => string> {
  let state = 'value';
  while (state === 'value') {
    state = 'pending';
    iterator.next().then(
      ({ done }) => (state = done ? 'done' : 'value'),
      (error) => (state = error.code),
    );
    for (let round = 0; round < 3; round += 1) await turns();
  }
  expect(state).toBe('pending');
  return () => state;
}

async function expectReleased(): Promise<void> {
  for (let round = 0; round < 3; round += 1) await turns();
  expect(openStreams.size).toBe(0);
  expect(cashe.status().openOps).toBe(0);
  expect(getEventListeners(controller.signal, 'abort')).toEqual([]);
}

describe.each(Object.entries({ ...streams, ...scans }))('%s', (name, open) => {
  const begin = (): AsyncIterator<unknown> => {
    // A scan waits only in an outage.
    if (name in scans) cluster.stop();
    return open(cashe, { signal: controller.signal });
  };

  it('ends a pending next on return', async () => {
    const iterator = begin();
    const state = await waitIn(iterator);
    const returned = iterator.return!();
    await expectReleased();
    expect(state()).toBe('done');
    expect(await returned).toEqual({ done: true, value: undefined });
    expect((await iterator.next()).done).toBe(true);
  });

  it('ends a pending next on abort', async () => {
    const state = await waitIn(begin());
    controller.abort();
    await expectReleased();
    expect(state()).toMatch(/^(done|ABORTED)$/);
  });
});

it.each(Object.entries(streams))('%s is released on abort without a reader', async (_, open) => {
  const iterator = open(cashe, { signal: controller.signal });
  const first = iterator.next();
  await turns();
  await cashe.setMany([
    { key: 'k', value: '1' },
    { key: 'n:k', value: '1' },
  ]);
  await cashe.publish('news', 'hello');
  await cashe.commands.xadd('jobs', '*', { n: '1' });
  const { value } = await first;
  await value?.ack?.();
  controller.abort();
  await expectReleased();
  const consumers = await cashe.commands
    .execute(['xinfo', 'consumers', 'jobs', 'g'])
    .catch(() => []);
  expect(consumers).toEqual([]);
});

it('consume hands back the entries that it has fetched ahead when it is aborted', async () => {
  for (const n of ['1', '2']) await cashe.commands.xadd('jobs', '*', { n });
  const { signal } = controller;
  const jobs = cashe.commands.consume('jobs', { ...member, claimAfterMs: 1_000, signal });
  const { value: running } = await jobs.next();
  controller.abort();
  const other = cashe.commands.consume('jobs', { group: 'g', consumer: 'd', claimAfterMs: 1_000 });
  const taken = other.next();
  await cluster.advance(5_000);
  expect((await taken).value.fields).toEqual({ n: '2' });
  expect(running.signal.aborted).toBe(false);
  await other.return();
});
