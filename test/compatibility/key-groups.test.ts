// The previous release's SDK on a cluster in which a hash slot has keys in three shards.
import { deepStrictEqual } from 'node:assert';
import { once } from 'node:events';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { ClusterProcess, waitUntil } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { afterAll, beforeAll, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { CheckedLoad, keyValueLane, type Lane } from './checked-load.js';
import { collidingKeys, LOW, MIDDLE, migrated, range, splitWithGroups } from './grouped-keys.js';
import { previousRelease, sdkOf } from './releases.js';

const timeoutMs = 100_000;
jest.setTimeout(400_000);
const KEYS = collidingKeys('');
const closers: (() => unknown)[] = [];
let cluster: ClusterProcess;
let other: Cashe;

beforeAll(async () => {
  cluster = await ClusterProcess.start({ size: 3 });
  other = await connect({ endpoints: cluster.endpoints, timeoutMs });
  await splitWithGroups(other);
  // The client routes by the groups once it has used them.
  expect(await other.commands.sunion(KEYS[0], KEYS[2])).toHaveLength(0);
});
beforeEach(() => other.commands.flushall());
afterAll(async () => {
  await Promise.all(closers.map((close) => close()));
  await other?.close();
  await cluster?.stop('kill');
});

async function beside(load: () => Promise<unknown>, work: () => Promise<void>): Promise<void> {
  let isOver = false;
  const repeat = async () => {
    while (!isOver) await load();
  };
  const end = () => {
    isOver = true;
  };
  await Promise.all([repeat(), work().finally(end)]);
}

describe('with key groups, the previous SDK', () => {
  let cashe: Cashe;
  beforeAll(async () => {
    const sdk = sdkOf(previousRelease());
    cashe = await sdk.connect({ endpoints: cluster.endpoints, timeoutMs });
  });
  afterAll(() => cashe.close());
  const mset = (keys, value) =>
    cashe.commands.execute(['MSET', ...keys.flatMap((key) => [key, value(key)])]);

  it('runs commands on many keys', async () => {
    const many = range(900).map((at) => `${[LOW, MIDDLE, 'k-'][at % 3]}x${at}`);
    for (const keys of [KEYS, many]) {
      await mset(keys, String);
      expect(await cashe.commands.mget(...keys, 'none')).toEqual([...keys, null]);
      expect(await cashe.getMany(keys)).toEqual(keys);
      expect(await cashe.commands.exists(...keys)).toBe(keys.length);
      expect(await cashe.commands.del(...keys)).toBe(keys.length);
    }
    expect(await cashe.commands.dbsize()).toBe(0);
  });

  it('counts every write once while its keys join a group', async () => {
    const prefix = 'new:';
    const keys = range(9).map((at) => prefix + at);
    let count = 0;
    const load = async () => {
      await Promise.all(keys.flatMap((key) => [cashe.increment(key), cashe.commands.incr(key)]));
      count += 2;
      expect(await cashe.commands.mget(...keys)).toEqual(keys.map(() => `${count}`));
    };
    await load();
    await beside(load, async () => {
      const { settings } = await other.admin.getSettings({});
      await other.admin.changeSettings({
        changes: { keyGroups: `${settings.cache.keyGroups}, ${prefix}*` },
      });
    });
    await load();
    expect([await cashe.count({ prefix }), await cashe.commands.dbsize()]).toEqual([9, 9]);
  });

  it('reads values that do not fit into one response', async () => {
    const values = KEYS.map((key) => key.padEnd(600_000));
    await other.setMany(KEYS.map((key, at) => ({ key, value: values[at] })));
    expect(await cashe.getMany(KEYS)).toEqual(values);
    expect(await cashe.commands.mget(...KEYS)).toEqual(values);
  });

  it('reads a key while it keeps using others of the slot', async () => {
    await other.set(KEYS[0], 'v');
    await beside(
      () => Promise.all([cashe.get(KEYS[1]), cashe.set(KEYS[2], 'x')]),
      async () => {
        for (const _ of range(15)) {
          expect([await cashe.get(KEYS[0]), await cashe.commands.get(KEYS[0])]).toEqual(['v', 'v']);
        }
      },
    );
  });

  it('keeps the order of pipelined calls, and fails none', async () => {
    const counts = async (key) => {
      for (const done of [0, 3, 6, 9]) {
        const [first, second, third, read] = await Promise.all([
          cashe.commands.incr(key),
          cashe.increment(key),
          cashe.commands.incr(key),
          cashe.get(key),
        ]);
        expect([first, second.count, third, Number(read)]).toEqual(
          [1, 2, 3, 3].map((by) => done + by),
        );
      }
    };
    const tagged = KEYS.map((key) => `{${key}}`);
    await Promise.all(KEYS.map((key) => cashe.delete(key)));
    await Promise.all(KEYS.map(counts));
    await other.commands.del(...KEYS);
    await beside(
      () => mset(tagged, String),
      async () => void (await Promise.all(KEYS.map(counts))),
    );
  });

  it('gets elements in blocked pops', async () => {
    const push = async () => {
      for (const key of KEYS) await cashe.commands.rpush(key, key);
    };
    const pops = KEYS.map((key) => cashe.commands.execute(['BLPOP', key, 0]));
    await cashe.commands.dbsize();
    await push();
    expect(await Promise.all(pops)).toEqual(KEYS.map((key) => [key, key]));
  });

  it('clears only the keys that were written before the call', async () => {
    const old = range(4_500).map((at) => `${at % 9 === 0 ? 'k-' : LOW}${10_000 + at}`);
    await other.setMany(old.map((key) => ({ key, value: 'old' })));
    const watch = other.watch({ key: old[1] });
    await watch.ready;
    const cleared = cashe.clear({ prefix: 'k' });
    for await (const _ of watch) break;
    const newer = range(30).map((at) => `${[LOW, MIDDLE, 'kz'][at % 3]}z${at}`);
    await other.setMany(newer.map((key) => ({ key, value: 'new' })));
    await cleared;
    expect((await other.commands.keys('*')).sort()).toEqual(newer.sort());
  });
});

describe('calls that are not awaited', () => {
  /** Each call on many keys must see the writes before it, and none after it. */
  async function expectOrder(cashe: Cashe, keys: string[]): Promise<void> {
    const { commands } = cashe;
    const setAll = (value: string) => keys.map((key) => cashe.set(key, value, { tags: ['t'] }));
    const mset = () => commands.execute(['MSET', ...keys.flatMap((key) => [key, 'many'])]);
    const expectAfter = async (calls: Promise<unknown>[], value: string | null) => {
      const [values] = await Promise.all([commands.mget(...keys), ...calls]);
      expect([values, await commands.mget(...keys)]).toEqual(
        [0, 1].map(() => keys.map(() => value)),
      );
    };
    await expectAfter([mset(), ...setAll('one')], 'one');
    await expectAfter([...setAll('one'), mset()], 'many');
    await expectAfter([...setAll('one'), commands.del(...keys)], null);
    for (const remove of [() => cashe.invalidateTag('t'), () => cashe.clear({ prefix: 'k' })]) {
      await Promise.all([...setAll('one'), remove()]);
      await expectAfter([], null);
    }
    await expectAfter([cashe.invalidateTag('t'), ...setAll('kept')], 'kept');
  }
  const spread = range(12).map((at) => `${[LOW, 'k-'][at % 2]}${at}`);

  it('keep their order with the previous SDK in a configured group', async () => {
    const { endpoints } = cluster;
    const cashe = await sdkOf(previousRelease()).connect({ endpoints, timeoutMs });
    try {
      await waitUntil('the topology', timeoutMs, async () => cashe.status().topology);
      for (const keys of [KEYS, spread, ...KEYS.map((key) => [key])])
        await expectOrder(cashe, keys);
    } finally {
      await cashe.close();
    }
  });
});

/** Keeps several batches in flight. Each count shows that its write ran once and in order. */
function pipelinedLane(cashe: Cashe, key: string): Lane {
  const length = 6;
  return async (n) => {
    const calls: Promise<unknown>[] = [];
    for (const at of range(length)) {
      const call =
        at % 2 ? cashe.increment(key).then(({ count }) => count) : cashe.commands.incr(key);
      calls.push(call.catch(String));
      await new Promise((resolve) => setImmediate(resolve));
    }
    const counts = range(length).map((at) => n * length + at + 1);
    const replies = await Promise.all([...calls, cashe.get(key)]);
    deepStrictEqual([key, ...replies].join(), [key, ...counts, counts.at(-1)].join());
  };
}

/** Begins a clear and writes newer keys. The returned function finishes and checks it. */
async function pausedClear(): Promise<() => Promise<void>> {
  const prefix = 'clear ';
  // A group matches a key's hash tag.
  const keysOf = (name: string, count: number) =>
    range(count).map((at) => `${prefix}${name}{${[MIDDLE, 'k-'][at % 9] ?? LOW}${at}}`);
  const write = (keys: string[]) => other.setMany(keys.map((key) => ({ key, value: 'v' })));
  const [old, newer] = [keysOf('old', 4_000), keysOf('young', 90)];
  await write(old);
  const resumed = new Int32Array(new SharedArrayBuffer(4));
  const options = { endpoints: cluster.endpoints, timeoutMs };
  const workerData = { checkout: previousRelease(), options, prefix, resumed };
  const worker = new Worker(join(__dirname, 'paused-clear.mjs'), { workerData });
  closers.push(() => worker.terminate());
  expect((await once(worker, 'message'))[0]).toBeLessThan(old.length);
  await write(newer);
  return async () => {
    Atomics.store(resumed, 0, 1);
    Atomics.notify(resumed, 0);
    expect((await once(worker, 'message'))[0]).toBe(old.length);
    expect((await other.commands.keys(`${prefix}*`)).sort()).toEqual(newer.sort());
  };
}

async function changeLeaders(): Promise<void> {
  for (const at of range(8)) {
    const request = { group: at % 4, nodeId: '' };
    await waitUntil('a transfer', timeoutMs, () => other.admin.transferLeadership(request));
  }
}

async function killLeader(): Promise<void> {
  const node = cluster.node(0);
  for (const group of [1, 3]) {
    const request = { group, nodeId: node.id };
    await waitUntil('a transfer', timeoutMs, () => other.admin.transferLeadership(request));
  }
  await node.kill();
  node.start();
  await cluster.waitUntilServing();
}

async function split(): Promise<void> {
  await waitUntil('a split', timeoutMs, () => other.admin.splitGroup({ group: 3, into: 2 }));
  await migrated(other);
}

async function merge(): Promise<void> {
  await waitUntil('a merge', timeoutMs, () => other.admin.mergeGroup({ group: 1, into: 2 }));
  await migrated(other);
}

// This comes last, because it changes the shards.
it('fails, repeats and reorders no call, and clears no newer key', async () => {
  const cashe = await sdkOf(previousRelease()).connect({ endpoints: cluster.endpoints, timeoutMs });
  closers.push(() => cashe.close());
  const lanes = collidingKeys('old').map((key) => pipelinedLane(cashe, key));
  lanes.push(await keyValueLane(cashe, `${LOW}old`));
  const finishClear = await pausedClear();
  const load = new CheckedLoad(lanes);
  await load.during(changeLeaders, 2);
  await load.during(killLeader, 2);
  await load.during(split, 2);
  await load.during(merge, 2);
  await finishClear();
});
