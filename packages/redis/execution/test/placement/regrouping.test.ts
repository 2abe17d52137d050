// Changes of the key groups that move stored keys between shards.
import { COORDINATOR_KEY, Code, groupOfKey, KeyGroups } from '@cashe/codec';
import { checkInvariants, shardsOf } from '@cashe/store';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { CountingClient } from '../../../../core/host/test/support/counting-client.js';
import { leaderOf, replicaOf } from '../../../../core/host/test/support/groups.js';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import {
  largeGroupError,
  Regrouping,
  SlotMigration,
} from '../../../../core/host/test/support/placement-parts.js';
import { admin, groupsOf, split, untilShards } from '../../../../core/host/test/support/splits.js';
import { Watcher } from '../../../../core/host/test/support/watcher.js';
import { originOf } from '../../../../server/test/support/origins.js';
import { execute, multi, repliesOf } from '../support/command-client.js';
import { startCluster } from '../support/command-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';

const names = (prefix, length) => Array.from({ length }, (_, at) => `${prefix}${at}`);
const keys = names('job:', 12);
const home = groupOfKey('job:', 4);
/** The first move takes this key. */
const moving = keys.find((key) => groupOfKey(key, 4) === (home === 1 ? 2 : 1));

async function start(options = {}, shardCount = 3) {
  const sim = await startCluster(options);
  await split(sim, await sim.waitForLeader(), 0, shardCount);
  await untilShards(sim, shardCount);
  const call = async (request) => admin(sim, await sim.waitForLeader(), request);
  const settings = () => sim.leader()?.replica.store.settings();
  const responses = [];
  const begin = async (keyGroups) => {
    const request = { kind: 'changeSettings', changes: { keyGroups } };
    sim.leader().calls.admin(request, originOf('admin/a'), 60_000, (one) => responses.push(one));
    await sim.time.until(() => Boolean(settings()?.nextKeyGroups), 5_000, 'the start');
  };
  const end = async () => {
    await sim.time.until(() => settings()?.nextKeyGroups === '', 120_000, 'the end');
    await sim.time.run(500);
  };
  const stores = async () => {
    const found = [];
    for (const { group } of shardsOf(groupsOf(sim))) {
      found.push(replicaOf(await leaderOf(sim, group), group).store);
      checkInvariants(found.at(-1));
    }
    return found;
  };
  return {
    ...{ sim, call, settings, responses, begin, end, stores },
    client: new ShardedClient(sim),
    regroup: (keyGroups) => begin(keyGroups).then(end),
    /** The number of keys in each shard that has any. */
    counts: async () => (await stores()).flatMap((store) => store.stats().entries || []),
    /** Resolves to the first node that leads a group whose slots meet the condition. */
    reach: async (isThere) => {
      const has = (node) =>
        [...(node.cluster?.host.replicas.values() ?? [])].some(
          ({ leads, store }) => leads && isThere(store.slots),
        );
      await sim.time.until(() => sim.nodes.some(has), 10_000, 'the step');
      return sim.nodes.find(has);
    },
  };
}

describe.each([
  ['is recorded', ({ keys }) => keys.moves.move !== undefined],
  ['is copying', ({ state }) => state.taking !== undefined],
  ['has left its source', ({ state }) => state.giving !== undefined],
  ['has reached its target', ({ keys, state }) => keys.isHandingOver && !state.giving],
  ['is closed', ({ keys }) => keys.moves.move?.isClosed],
  ['is the last', ({ keys }) => keys.moves.count === 2],
])('when a move of regrouped keys %s,', (_, step) => {
  async function run(disturb) {
    const world = await start();
    const { sim, client } = world;
    await client.run(`RPUSH {${moving}}list ${names('item', 400).join(' ')}`);
    await client.run(`EXPIRE {${moving}}list 1000`);
    const counter = new CountingClient(sim, keys);
    await sim.time.run(300);
    const before = await world.counts();
    const watcher = new Watcher(sim, { prefix: moving, isKey: true });
    await watcher.at(sim.nodes[0]);
    await world.begin('job:*');
    await disturb(world, await world.reach(step));
    await world.end();
    counter.stop();
    await sim.time.run(1_000);
    for (const key of keys)
      expect(await client.run(`INCR ${key}`)).toBe(counter.acknowledged.get(key) + 1);
    expect(await client.run(`LLEN {${moving}}list`)).toBe(400);
    expect(await client.run(`TTL {${moving}}list`)).toBeCloseTo(990, -2);
    return { ...world, before, watcher, last: counter.acknowledged.get(moving) + 1 };
  }

  it('a crash loses and repeats no write', async () => {
    const { counts, settings } = await run(async ({ sim }, node) => {
      node.crash();
      await sim.time.run(1_500);
      await node.start();
    });
    expect([settings().keyGroups, await counts()]).toEqual(['job:*', [13]]);
  });

  it('a cancellation returns every regrouped key', async () => {
    const { before, counts, last, responses, settings, watcher } = await run(async ({ call }) => {
      expect((await call({ kind: 'cancelReshard' })).result).toBe('cancelling');
    });
    expect([settings().keyGroups, await counts()]).toEqual(['', before]);
    expect(responses).toMatchObject([{ message: expect.stringContaining('cancelled') }]);
    const { texts } = watcher;
    expect(texts).toEqual(names(`set ${moving}=`, last + 1).slice(-texts.length));
  });
});

describe('while a key migration is stalled,', () => {
  afterEach(() => jest.restoreAllMocks());

  async function stall() {
    const { sim, begin, client, reach } = await start({ nodes: 1 });
    for (const key of keys) await client.run(`INCR ${key}`);
    const { step } = SlotMigration.prototype;
    const giver = () =>
      [...sim.nodes[0].cluster.host.replicas.values()].find(
        ({ store }) => store.slots.keys.isHandingOver,
      );
    const stalled = jest.spyOn(SlotMigration.prototype, 'step').mockImplementation(function () {
      return giver() === undefined && step.call(this);
    });
    await begin('job:*');
    await reach(({ keys }) => keys.isHandingOver);
    const connect = async (group) => {
      const session = new HostClient(sim, { principal: 'anonymous', address: '' }, group);
      await session.open(sim.nodes[0]);
      return (op) => session.write(sim.nodes[0], [op]);
    };
    return { sim, connect, source: giver().group, resume: () => stalled.mockRestore() };
  }

  it('a transaction counts every key while some are between two shards', async () => {
    const { sim, connect, resume } = await stall();
    const write = await connect(0);
    const count = execute(multi(['COPY a b', 'DBSIZE']));
    sim.time.at(sim.time.nowMs + 500, resume);
    let replies = [];
    for (let attempt = 0; attempt < 1_000 && replies.length === 0; attempt++) {
      replies = repliesOf(await write({ ...count, key: COORDINATOR_KEY }));
      await sim.time.run(10);
    }
    expect(replies).toEqual([[0, keys.length]]);
  });

  it('transactions reach the moved keys before the meta group has closed the move', async () => {
    const { sim, connect, resume } = await stall();
    jest.spyOn(Regrouping.prototype, 'step').mockReturnValue();
    resume();
    await sim.time.run(200);
    const write = await connect(0);
    for (const command of [`MSET ${moving} x other y`, `RENAME ${moving} other`]) {
      expect(repliesOf(await write({ ...execute(command), key: COORDINATOR_KEY }))).toEqual(['OK']);
    }
  });

  it('a shard does not count its keys while some are in transit', async () => {
    const { connect, source } = await stall();
    const write = await connect(source);
    const key = names('other', 20).find((name) => groupOfKey(name, 4) === source);
    const { exceptions } = await write({ ...execute(multi(['cashe.shard', 'DBSIZE'])), key });
    expect(exceptions).toMatchObject([{ code: Code.WRONG_GROUP }]);
  });
});

it('reports its progress, and admits no other change meanwhile', async () => {
  const { begin, call, reach } = await start({ nodes: 1 });
  await begin('job:*');
  await reach(({ keys }) => keys.moves.count === 1 && !keys.moves.move);
  const { splitting, waitsFor } = await call({ kind: 'listMembers' });
  expect([splitting, waitsFor[0]]).toEqual([1, expect.stringContaining('1 of 2 moves are done')]);
  const change = (keyGroups) => call({ kind: 'changeSettings', changes: { keyGroups } });
  expect((await change('none')).message).toContain('cashe cancel');
  expect((await change('other*')).code).toBe(Code.ABORTED);
  expect((await call({ kind: 'splitGroup', group: 1, into: 2 })).message).toMatch(/still changing/);
  expect((await change('job:*')).settings.keyGroups).toBe('job:*');
});

it('a watch follows a regrouped key in order, also after an absence', async () => {
  const { sim, client, regroup } = await start({ nodes: 1 });
  const queries = [{}, { prefix: moving, isKey: true }];
  const [live, away] = [0, 1].map(() => queries.map((query) => new Watcher(sim, query)));
  for (const watcher of [...live, ...away]) await watcher.at(sim.nodes[0]);
  for (const watcher of away) watcher.stop();
  await client.run(`SET ${moving} 0`);
  for (const keyGroups of ['job:*', 'none', 'a job:*', 'c job:*']) {
    await regroup(keyGroups);
    await client.run(`INCR ${moving}`);
  }
  for (const watcher of away) await watcher.at(sim.nodes[0]);
  await sim.time.run(2_000);
  for (const { changes, gaps, texts } of [...live, ...away]) {
    expect([texts, gaps]).toEqual([names(`set ${moving}=`, 5), []]);
    const revisions = changes.map(({ revision }) => revision);
    expect(revisions).toEqual([...new Set(revisions)].sort((a, b) => a - b));
  }
});

it('a watch gets a gap once the moves of its key are forgotten', async () => {
  const { sim, client, regroup } = await start({ nodes: 1 });
  const watcher = new Watcher(sim, { prefix: moving, isKey: true });
  await watcher.at(sim.nodes[0]);
  watcher.stop();
  await regroup('job:*');
  await client.run(`INCR ${moving}`);
  for (const keyGroups of ['none', ...names('a b', 9)]) await regroup(keyGroups);
  await watcher.at(sim.nodes[0]);
  await sim.time.run(1_000);
  expect(watcher.gaps).toContain('compacted');
});

it.each(['lru', 'noeviction'])('memory follows regrouped keys under %s', async (eviction) => {
  const settings = { entriesMax: 300, eviction };
  const { sim, client, counts, regroup, stores } = await start({ nodes: 1, settings });
  for (const key of names('job:', 240)) await client.run(`INCR ${key}`);
  const before = await counts();
  await regroup('job:*');
  await sim.time.run(2_000);
  expect(await counts()).toEqual([240]);
  const limits = (await stores()).map(({ engine }) => engine.capacity.settings.entriesMax);
  expect(limits.reduce((sum, limit) => sum + limit)).toBeLessThanOrEqual(300);
  await regroup('none');
  expect(await counts()).toEqual(before);
});

it('moves keys between shards that have no node in common, if a node can hold them', async () => {
  const options = { joiners: 3, settings: { entriesMax: 40 } };
  const { sim, call, client, counts, regroup, settings, stores } = await start(options, 2);
  for (const joiner of sim.nodes.slice(3)) await sim.join(joiner);
  const hosts = () => sim.leader().replica.store.placement();
  const isApart = () =>
    hosts().length === 6 && new Set(hosts().map((one) => one.nodeUid)).size === 6;
  await sim.time.until(isApart, 60_000, 'the rebalancing');
  for (const key of keys) await client.run(`INCR ${key}`);
  await regroup('job:*');
  expect(await counts()).toEqual([12]);

  await sim.time.until(() => settings().slotsPerNode === 512, 60_000, 'the larger limits');
  await sim.time.run(500);
  for (const key of names('page:', 60)) await client.run(`INCR ${key}`);
  const changes = { keyGroups: 'job:*, page:*' };
  expect(await call({ kind: 'changeSettings', changes })).toMatchObject({
    code: Code.RESOURCE_EXHAUSTED,
    message: expect.stringMatching(/page:\* has about \d+ keys, but a node holds at most 40/),
  });
  const tiny = { settings: () => ({ ...settings(), bytesMax: 100 }) };
  const error = largeGroupError(tiny, await stores(), KeyGroups.parse(changes.keyGroups));
  expect(error).toMatch(/page:\* has about \d+ bytes/);
});
