// A `consume` loop that asks for the next entry before it has settled the last one.
import type { Commands } from '@cashe/client';
import { realTimers } from '@cashe/engine/api';
import { beforeEach, expect, it, jest } from '@jest/globals';
import type { TestCluster } from '../src/index.js';
import { add, errors, member, take, until, withCluster } from './support/workers.js';

let cluster: TestCluster;
let commands: Commands;
// Only `advance` moves the clock. `withCluster` restores these mocks after each test.
beforeEach(() => {
  jest.spyOn(realTimers, 'nowMs').mockReturnValue(1_000);
  jest.spyOn(realTimers, 'after').mockReturnValue(() => undefined);
});
withCluster((made, cashe) => {
  cluster = made;
  ({ commands } = cashe);
});

it('holds the entries that its loop has moved on from, until each is settled', async () => {
  await add(...'abcd');
  const seen = [];
  const jobs = [];
  const entries = commands.consume('jobs', member('c', { claimAfterMs: 4000 }));
  void (async () => {
    for await (const job of entries) jobs.push(job);
  })();
  await until(() => jobs.length === 4);
  commands.work('jobs', member('other', { claimAfterMs: 4000 }), ({ id }) => seen.push(id));
  await cluster.advance(20_000);
  expect([jobs.length, seen]).toEqual([4, []]);
  await Promise.all([jobs[0].ack(), jobs[1].commit(() => []), commands.xdel('jobs', '3-0')]);
  await until(() => jobs[2].signal.aborted);
  await entries.return();
  await until(() => seen.length > 0);
  expect(seen).toEqual(['4-0']);
});

it('applies timeoutMs to an entry that its loop has moved on from', async () => {
  await add('hung', 'done');
  const entries = commands.consume('jobs', member('c', { timeoutMs: 3000 }));
  const [hung, done] = [await take(entries), await take(entries)];
  const again = take(entries);
  await cluster.advance(1000);
  await done.ack();
  await cluster.advance(3000);
  expect(await again).toMatchObject({ id: '1-0', deliveries: 2 });
  expect([hung.signal.aborted, done.signal.aborted]).toEqual([true, false]);
  expect(errors).toEqual([['DEADLINE_EXCEEDED', '1-0']]);
});

it('hands back an entry that its loop has forgotten for an hour', async () => {
  await add('swallowed', 'done');
  const entries = commands.consume('jobs', member('c', { claimAfterMs: 600_000 }));
  const [swallowed, done] = [await take(entries), await take(entries)];
  await done.ack();
  const again = take(entries);
  await cluster.advance(59 * 60_000);
  expect([swallowed.signal.aborted, errors]).toEqual([false, []]);
  await cluster.advance(3 * 60_000);
  expect(await again).toMatchObject({ id: '1-0', deliveries: 2 });
  expect(errors).toEqual([['DEADLINE_EXCEEDED', '1-0']]);
});

it('takes no more than 10,000 unsettled entries, until one is settled', async () => {
  await add(...Array(10_002).keys());
  const entries = commands.consume('jobs', member('c', { count: 1000 }));
  const first = await take(entries);
  for (let at = 1; at < 10_000; at++) await take(entries);
  const taken = [];
  const waits = [take(entries), take(entries)].map(async (job) => taken.push((await job)?.id));
  await cluster.advance(500);
  expect(taken).toEqual([]);
  await first.ack();
  await cluster.advance(100);
  expect(taken).toEqual(['10001-0']);
  await Promise.all([entries.return(), ...waits]);
  expect([taken, errors]).toEqual([['10001-0', undefined], []]);
});
