// Expired keys share their log entries, unless a client would notice the delay.
import { describe, expect, it } from '@jest/globals';
import { set } from '../../../../core/host/test/support/host-client.js';
import { Watcher } from '../../../../core/host/test/support/watcher.js';
import { startCommands } from '../support/command-client.js';

/** One tick and one commit. */
const PROMPT_MS = 20;

const keys = (count: number, ttlOf: (at: number) => number) =>
  Array.from({ length: count }, (_, at) => set(`page${at}`, 'x', ttlOf(at)));

describe('an expired key', () => {
  it('is reclaimed with others, also while other keys are watched', async () => {
    const { sim, leader, client } = await startCommands();
    await new Watcher(sim, { prefix: 'other' }).at(leader);
    leader.replica.executor.replica.commands.watches.register('other');
    await client.write(
      leader,
      keys(50, (at) => 100 + 20 * at),
    );
    const { store } = leader.replica;
    const before = store.appliedIndex;
    await sim.time.until(() => store.stats().entries === 0, 1_500, 'an empty cache');
    expect(store.appliedIndex - before).toBeLessThanOrEqual(5);
  });

  it('is absent before that', async () => {
    const { sim, leader, client, read } = await startCommands();
    await client.write(leader, [set('kept', 'x'), ...keys(9, (at) => 100 + at)]);
    await sim.time.run(150);
    expect(await read('DBSIZE')).toEqual([1]);
    expect(leader.replica.store.stats().entries).toBe(10);
    expect(await client.text(leader, 'page0')).toBeUndefined();
  });

  const reasons = {
    'a follower has a watcher': ({ sim, leader }) =>
      new Watcher(sim, { prefix: 'page' }).at(sim.nodes.find((node) => node !== leader)),
    'keyspace events are on': ({ leader }) => {
      leader.wantsEvents = true;
    },
    'clients cache keys': ({ leader }) =>
      leader.replica.caching.keyFeed.read('reader', { epoch: '', offset: 0 }),
    'a transaction watches it': ({ leader }) =>
      leader.replica.executor.replica.commands.watches.register('page0'),
  };
  it.each(Object.keys(reasons))('is reclaimed at once if %s', async (reason) => {
    const started = await startCommands();
    const { sim, leader, client } = started;
    for (const ttlMs of [200, 210, 220, 230]) {
      const dueMs = sim.time.nowMs + ttlMs;
      await client.write(leader, [set('unwatched', 'x', ttlMs - 50), set('page0', 'x', ttlMs)]);
      await reasons[reason](started);
      await sim.time.run(dueMs + PROMPT_MS - sim.time.nowMs);
      expect(leader.replica.store.stats().entries).toBe(0);
    }
  });

  it.each([
    ['many have expired', 200, {}],
    ['a cache that cannot evict is nearly full', 9, { entriesMax: 10, eviction: 'noeviction' }],
  ])('is reclaimed at once if %s', async (_, count, settings) => {
    const { sim, leader, client } = await startCommands({ settings });
    await client.write(
      leader,
      keys(count, () => 100),
    );
    await sim.time.run(100 + PROMPT_MS);
    expect(leader.replica.store.stats().entries).toBe(0);
  });
});
