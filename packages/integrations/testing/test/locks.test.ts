// A lock passes to a waiter when it is released or expires, without polling. The test uses the
// in-memory cluster, and does not advance its clock while a lock changes hands.
import { once } from 'node:events';
import { expect, it, jest } from '@jest/globals';
import { Contender } from '../../../client/test/support/contender.js';
import { TestCluster } from '../src/index.js';
import { stopRealTime } from './support/real-time.js';

stopRealTime();

it('a released lock goes to a waiter, also for a cluster-wide load', async () => {
  const cluster = new TestCluster();
  const [holder, waiter] = [cluster.connect(), cluster.connect()];
  const attempts = jest.spyOn(Contender.prototype, 'take');
  const lock = await holder.lock('l');
  const next = waiter.lock('l', { timeoutMs: 3_600_000 });
  await cluster.advance(600_000);
  expect(attempts.mock.calls.length).toBeLessThan(100);
  expect(await lock.release()).toBe(true);
  expect((await next).token).toBeGreaterThan(lock.token);

  let finish = (_value: string): void => undefined;
  const load = (): Promise<string> =>
    new Promise((resolve) => {
      finish = resolve;
    });
  const how = { lock: 'cluster', timeoutMs: 3_600_000 } as const;
  const loaded = holder.getOrSet('k', load, how);
  await cluster.advance(10);
  const before = attempts.mock.calls.length;
  const waited = waiter.getOrSet('k', () => 'another', how);
  await cluster.advance(50_000);
  expect(attempts.mock.calls.length - before).toBeLessThan(40);
  finish('value');
  expect(await Promise.all([loaded, waited])).toEqual(['value', 'value']);
  await cluster.close();
});

it('a closed client keeps no watch and opens none', async () => {
  const cluster = new TestCluster();
  const cashe = cluster.connect();
  const watch = cashe.watch({ key: 'k' });
  await watch.ready;
  await cashe.close();
  expect(await watch.next()).toEqual({ done: true, value: undefined });
  await expect(cashe.watch({ key: 'k' }).next()).rejects.toMatchObject({ code: 'CLOSED' });
  await cluster.close();
});

it('ordinary writes evict no lock, election key or load lock', async () => {
  const cluster = new TestCluster({ capacity: 20 });
  const [holder, writer] = [cluster.connect(), cluster.connect()];
  await holder.lock('lock');
  void holder.elect('leader', ({ signal }) => once(signal, 'abort'));
  holder.getOrSet('k', () => new Promise(() => undefined), { lock: 'cluster' }).catch(String);
  await cluster.advance(10);
  await writer.setMany(Array.from({ length: 100 }, (_, n) => [`page:${n}`, 'x']));
  const held = await writer.getMany(['lock', 'leader', 'loading:{k}']);
  expect(held).toEqual(Array(3).fill(expect.any(String)));
  expect(await writer.count()).toBe(20);
  await cluster.close();
});

it('a client beyond its share of the lock quota gets an error, and others get locks', async () => {
  const cluster = new TestCluster({ capacity: 8 });
  const [greedy, other] = [cluster.connect(), cluster.connect()];
  for (const key of ['a', 'b', 'c']) await greedy.lock(key);
  const error = { code: 'RESOURCE_EXHAUSTED', message: expect.stringContaining('lock quota') };
  await expect(greedy.lock('d')).rejects.toMatchObject(error);
  await expect(greedy.elect('d', () => 'led')).rejects.toMatchObject(error);
  expect((await other.lock('d')).signal.aborted).toBe(false);
  await cluster.close();
});

it.each([
  ['delete', (cashe) => cashe.delete('lock')],
  ['set', (cashe) => cashe.set('lock', 'overwritten')],
  ['delete and lock', (cashe) => cashe.delete('lock').then(() => cashe.lock('lock'))],
])('a holder learns of a %s long before its next renewal', async (_, remove) => {
  const cluster = new TestCluster();
  const lock = await cluster.connect().lock('lock', { ttlMs: 600_000 });
  await cluster.advance(1_000);
  expect(lock.signal.aborted).toBe(false);
  await remove(cluster.connect());
  await cluster.advance(500);
  expect(String(lock.signal.reason)).toContain('the lock is gone');
  await cluster.close();
});

it('a load that times out says what it waited for, and a freed quota lets it run', async () => {
  const cluster = new TestCluster({ capacity: 2 });
  const [holder, waiter] = [cluster.connect(), cluster.connect()];
  const lock = await holder.lock('loading:{held}');
  const load = (key: string, timeoutMs: number) =>
    waiter.getOrSet(key, () => 'loaded', { lock: 'cluster', timeoutMs }).catch(String);
  const results = [load('held', 1_000), load('impatient', 1_000), load('patient', 5_000)];
  await cluster.advance(2_000);
  await lock.release();
  await cluster.advance(1_000);
  expect(await Promise.all(results)).toEqual([
    expect.stringContaining('another process holds the lock'),
    expect.stringContaining('the lock quota is used up'),
    'loaded',
  ]);
  await cluster.close();
});

it('tryLock tells a held lock from an outage, as does the reason of a timeout', async () => {
  const cluster = new TestCluster();
  const [holder, other] = [cluster.connect(), cluster.connect()];
  const lock = await holder.tryLock('job');
  expect(await other.tryLock('job')).toBeUndefined();
  const timedOut = other.lock('job', { timeoutMs: 100 }).catch((error) => error);
  await cluster.advance(200);
  expect(await timedOut).toMatchObject({ code: 'DEADLINE_EXCEEDED', reason: 'LOCK_HELD' });
  expect(await lock.release()).toBe(true);
  expect((await other.tryLock('job')).token).toBeGreaterThan(lock.token);
  await cluster.close();
});

it('emptying the cache leaves locks and registrations, but not the keys of SET NX', async () => {
  const cluster = new TestCluster();
  const [cashe, other] = [cluster.connect(), cluster.connect()];
  const services = cashe.namespace<{ port: number }>('services');
  const held = [await cashe.lock('lock'), await services.register('a', { port: 1 })];
  let kept = 0;
  const onProgress = (_: number, keptLocks: number): void => {
    kept = keptLocks;
  };
  const ways = [
    () => other.commands.flushdb(),
    () => other.commands.flushall(),
    () => other.clear({ all: true, onProgress }),
    // These share a listing, and delete the keys of their client's unfinished writes.
    () => {
      const clear = () => other.clear({ all: true });
      const miss = () => other.set('lock', '', { ifAbsent: true });
      return Promise.all([clear(), miss(), clear(), clear(), clear()]);
    },
    () =>
      Promise.all(
        [0, 1, 2, 3].map((at) => (at === 1 ? cashe.lock('new') : cashe.clear({ all: true }))),
      ),
  ];
  for (const empty of ways) {
    await other.set('value', 'v');
    await other.commands.execute(['SET', 'implied', 'v', 'NX', 'PX', '60000']);
    await empty();
    expect(await other.getMany(['value', 'implied'])).toEqual([undefined, undefined]);
    expect([await other.has('lock'), await services.get('a')]).toEqual([true, { port: 1 }]);
  }
  await cluster.advance(30_000);
  expect([kept, await other.has('new')]).toEqual([2, true]);
  expect(held.map(({ signal }) => signal.aborted)).toEqual([false, false]);
  await cluster.close();
});

it('a registration is renewed unseen, resists a twin, and ends with its client', async () => {
  const cluster = new TestCluster({ capacity: 20 });
  const [cashe, twin, reader] = [cluster.connect(), cluster.connect(), cluster.connect()];
  const watch = reader.watch({ prefix: 'service/' });
  await watch.ready;
  await cashe.register('service/a', 'address');
  const second = twin.register('service/a', 'address').catch((error) => error);
  for (let at = 0; at < 50; at++) await reader.set(`filler-${at}`, 'v');
  await cluster.advance(60_000);
  expect(await second).toMatchObject({ reason: 'LOCK_HELD' });
  expect(await reader.get('service/a')).toBe('address');
  await cashe.close();
  const events = [(await watch.next()).value, (await watch.next()).value];
  expect(events).toMatchObject([{ kind: 'set', value: 'address' }, { kind: 'delete' }]);
  await cluster.close();
});
