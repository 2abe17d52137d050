// However keys are read and written, a full cache evicts those that were used longest ago.
import { Consistency, opFor, unitOf } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import { newEngine } from '../../../lua/test/support/script-server.js';
import { execute, query, repliesOf } from '../support/command-client.js';
import { startCluster } from '../support/command-cluster.js';

const named = (prefix: string, length: number) =>
  Array.from({ length }, (_, at) => `${prefix}:${at}`);
const chunks = (keys: string[], size = 500) =>
  Array.from({ length: Math.ceil(keys.length / size) }, (_, at) =>
    keys.slice(at * size, (at + 1) * size),
  );

/** Fills a cache with `keys`, of which the first are the coldest. */
async function fullCache(keys: string[], eviction = 'lru') {
  const settings = { entriesMax: keys.length, eviction, defaultTtlMs: 3_600_000 };
  const sim = await startCluster({ nodes: 3, settings, scripts: () => newEngine() });
  const leader = await sim.waitForLeader();
  const follower = sim.nodes.find((node) => node !== leader);
  const client = new HostClient(sim);
  await client.open(leader);
  const untilDone = async (commands: unknown[]) => {
    while (commands.length > 0) {
      commands.splice(
        0,
        repliesOf(await client.write(sim.leader(), [execute(...commands)])).length,
      );
    }
  };
  const ways = {
    get: (some) => client.read(leader, some),
    MGET: (some) => client.read(leader, [query(`MGET ${some.join(' ')}`)]),
    follower: (some) => client.read(follower, some),
    stale: (some) => client.read(follower, some, { consistency: Consistency.STALE }),
    set: (some) =>
      client.write(
        sim.leader(),
        some.map((key) => opFor.set(key, Uint8Array.of(1), 0)),
      ),
    SET: (some) => untilDone(some.map((key) => `SET ${key} v`)),
    EVAL: ({ length }) =>
      untilDone([unitOf(['EVAL', `for n = 1, ${length} do redis.call('SET', n, 1) end`, '0'])]),
    MSET: (some) => untilDone([`MSET ${some.join(' v ')} v`]),
  };
  const use = async (way: string, all: string[], size?: number) => {
    for (const some of chunks(all, size)) await ways[way](some);
  };
  await use('set', keys);
  await sim.time.run(300);
  const lost = (all: string[]) => {
    const view = sim.leader().replica.store.keyView(0);
    return all.filter((key) => view.lookup(key, false) === undefined).length;
  };
  return { sim, leader, client, use, lost };
}

it.each([
  ['get', 'set', 3000, 'lru'],
  ['get', 'set', 3000, 'volatile-lru'],
  ['get', 'SET', 10, 'lru'],
  ['MGET', 'SET', 3000, 'lru'],
  ['MGET', 'MSET', 3000, 'lru'],
  ['follower', 'set', 3000, 'lru'],
  ['stale', 'SET', 3000, 'lru'],
])('keeps what %s has read when %s adds %i keys (%s)', async (read, write, count, eviction) => {
  const [hot, cold] = [named('hot', count), named('cold', count)];
  const { sim, use, lost } = await fullCache([...hot, ...cold], eviction);
  await use(read, hot);
  await sim.time.run(2);
  await use(write, named('new', count));
  expect([lost(hot), lost(cold)]).toEqual([0, count]);
});

it.each(['MSET', 'EVAL'])('keeps them when a short %s adds many keys', async (way) => {
  const [cold, hot] = [named('cold', 1000), named('hot', 1000)];
  const { use, lost } = await fullCache([...cold.slice(0, 900), ...hot, ...cold.slice(900)]);
  await use('get', hot);
  await use(way, named('', 1000), 1000);
  expect([lost(hot), lost(cold)]).toEqual([0, 1000]);
});

it('goes by the last read if every key has been read', async () => {
  const [hot, cold] = [named('hot', 4000), named('cold', 8000)];
  const { use, lost } = await fullCache([...hot, ...cold]);
  await use('get', [...hot, ...cold, ...hot]);
  await use('set', named('new', 8000));
  expect(lost(hot)).toBe(0);
});

it('logs only the endangered keys of a long queue ahead of a write', async () => {
  const [hot, cold, warm] = [named('hot', 100), named('cold', 2000), named('warm', 10_000)];
  const { leader, use, lost } = await fullCache([...hot, ...cold, ...warm]);
  await use('get', [...warm, ...hot]);
  const { appliedIndex } = leader.replica.store;
  await use('set', named('new', 100));
  expect([lost(hot), leader.replica.store.appliedIndex - appliedIndex]).toEqual([0, 2]);
});

it.each(['crashes', 'is replaced'])('keeps them if the leader %s', async (event) => {
  const hot = named('hot', 3000);
  const { sim, leader, use, lost } = await fullCache([...hot, ...named('cold', 3000)]);
  await use('get', hot);
  if (event === 'crashes') {
    await sim.time.run(300);
    leader.crash();
  } else {
    const { replicaId } = sim.nodes.find((node) => node !== leader).replica;
    leader.replica.raft.transferLeadership(replicaId);
  }
  await sim.waitForLeader(leader);
  await sim.time.run(200);
  await use('set', named('new', 3000));
  expect(lost(hot)).toBe(0);
});

it.each(['get', 'stale'])('passes on few hints under a load of only reads (%s)', async (way) => {
  const keys = named('key', 8000);
  const { sim, leader, use } = await fullCache(keys);
  const { store } = leader.replica;
  const { appliedIndex } = store;
  for (let pass = 0; pass < 20; pass++) {
    await use(way, keys, 1000);
    await sim.time.run(10);
  }
  expect(store.appliedIndex - appliedIndex).toBeLessThan(20);
  if (way === 'stale') expect(store.hints.reads).toBeLessThan(5 * keys.length);
});

it.each([1000, 30_000])(
  'seldom logs hints ahead of a steady load of %i-byte values',
  async (bytes) => {
    const keys = named('key', 10_000);
    const { sim, leader, client, use } = await fullCache(keys.toReversed());
    const { store } = leader.replica;
    const { appliedIndex } = store;
    const writes = 100;
    let draws = 0;
    // Zipf's law, from an evenly spread sequence.
    const skewed = () => keys[Math.floor(keys.length ** ((++draws * Math.SQRT2) % 1))];
    for (const key of named('new', writes)) {
      await use('get', Array.from({ length: 100 }, skewed));
      await client.write(leader, [execute(`SET ${key} ${'v'.repeat(bytes)}`)]);
    }
    const entries = store.appliedIndex - appliedIndex;
    await use('stale', keys);
    await sim.time.run(3_000);
    expect(sim.nodes.map(({ replica }) => replica.store.hints.size)).toEqual([0, 0, 0]);
    expect(entries).toBeLessThan(1.1 * writes);
  },
);
