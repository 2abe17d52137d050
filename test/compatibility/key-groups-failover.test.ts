// The previous release's SDK with key groups, through leader changes, a split and a merge.
import { deepStrictEqual } from 'node:assert';
import { once } from 'node:events';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { ClusterProcess, waitUntil } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { CheckedLoad, keyValueLane, type Lane } from './checked-load.js';
import { collidingKeys, LOW, MIDDLE, migrated, range, splitWithGroups } from './grouped-keys.js';
import { previousRelease, sdkOf } from './releases.js';

const timeoutMs = 100_000;
jest.setTimeout(400_000);
const closers: (() => unknown)[] = [];
let cluster: ClusterProcess;
let other: Cashe;

beforeAll(async () => {
  cluster = await ClusterProcess.start({ size: 3 });
  other = await connect({ endpoints: cluster.endpoints, timeoutMs });
  closers.push(() => other.close());
  await splitWithGroups(other);
});
afterAll(async () => {
  await Promise.all(closers.map((close) => close()));
  await cluster?.stop('kill');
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
