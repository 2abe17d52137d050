// Checks that an outer result of `cashe.cached` depends on all that its inner results depend on.
import { describe, expect, it } from '@jest/globals';
import type { Swarm } from '../../src/run/swarm.js';
import { links } from '../support/sdk-scenario.js';
import { Deployment, scripted } from './support/deployment.js';
import {
  type Fault,
  failover,
  partition,
  pause,
  splitOrMerge,
  transfer,
} from './support/faults.js';
import { flushes } from './support/invalidations.js';
import { seeds } from './support/seeds.js';
import { Site } from './support/site.js';

const HOUR_MS = 3_600_000;
const READS_FROM = ['leader', 'any', 'leader'] as const;
const RUNNING_MAX = 40;

interface Plan {
  readonly fixed: Partial<Swarm>;
  readonly faults: readonly Fault[];
  readonly ttlsMs: readonly number[];
  readonly updateShare: number;
}

function run(seed: number, { faults, fixed, ttlsMs, updateShare }: Plan): Promise<void> {
  return Deployment.run(fixed, seed, async (deployment) => {
    const random = deployment.simulation.random.fork();
    for (const way of READS_FROM) await deployment.connect(way);
    const site = new Site(deployment, ttlsMs);
    let [isOpen, running] = [true, 0];
    const start = async (): Promise<void> => {
      running += 1;
      const call = random.chance(updateShare) ? site.update() : site.request(updateShare > 0);
      await call.catch((error) => site.violations.push(String(error)));
      running -= 1;
    };
    const serve = async (): Promise<void> => {
      while (isOpen || running > 0) {
        if (isOpen && running < RUNNING_MAX) void start();
        await deployment.sleep(random.between(0, 10));
      }
    };
    const serving = serve();
    await deployment.sleep(300);
    for (const fault of faults) {
      await fault(deployment, random);
      await deployment.sleep(200);
    }
    // An SDK that caches nothing would pass the other checks.
    const hasCached = (): boolean => site.counts.nestedHits >= 20 && site.counts.coarseHits > 0;
    for (let left = 200; left > 0 && !hasCached(); left--) await deployment.sleep(100);
    isOpen = false;
    await serving;
    expect(site.violations.slice(0, 3)).toEqual([]);
    expect({ ...site.counts, hasCached: hasCached() }).toMatchObject({ hasCached: true });
  });
}

const cases: [string, Partial<Swarm>, Fault[]][] = [
  ['one shard', {}, [pause, failover, transfer]],
  ['three shards', { shardCount: 3 }, [partition, failover]],
  ['shards that split and merge', { shardCount: 2 }, [splitOrMerge, splitOrMerge]],
];

/** Without other traffic, no further invalidation hides a wrong result. */
async function invalidateUnevenly(deployment: Deployment): Promise<void> {
  const { nodes } = deployment.simulation;
  for (const [group, node] of nodes.entries()) {
    while (deployment.leaderOf(group) !== node) {
      deployment.admin({ kind: 'transferLeadership', group, nodeId: node.nodeId });
      await deployment.sleep(100);
    }
  }
  for (const way of READS_FROM) await deployment.connect(way);
  const site = new Site(deployment, [HOUR_MS]);
  for (const node of [...nodes, ...nodes]) await site.updateUnevenly(node.clientAddress);
  expect(site.violations.slice(0, 3)).toEqual([]);
  expect(site.counts.nestedHits).toBeGreaterThan(20);
}

async function shareAnInnerResult(deployment: Deployment): Promise<void> {
  const instances = [await deployment.connect('leader'), await deployment.connect('leader')];
  let [revenue, runCount] = [1, 0];
  const sites = instances.map(({ cashe }) => {
    const select = () => {
      runCount += 1;
      return revenue;
    };
    const total = cashe.cached('revenue', select, { storeInBackground: false });
    return { total, page: cashe.cached('page', (_id: number) => total()) };
  });
  for (; revenue <= 2; revenue++) {
    for (const [at, { page }] of sites.entries()) {
      const ids = Array.from({ length: 30 }, (_, id) => 30 * at + id);
      expect(new Set(await Promise.all(ids.map(page)))).toEqual(new Set([revenue]));
    }
    expect(runCount).toBe(3 * revenue);
    await deployment.sleep(100);
    await sites[0]!.total.invalidate();
  }
}

it('runs an inner function once for each shard, for all instances', () =>
  Deployment.run({ shardCount: 3 }, 1, shareAnInnerResult));

async function deleteInnerResults(deployment: Deployment): Promise<void> {
  const random = deployment.simulation.random.fork();
  const operator = (await deployment.connect()).cashe;
  let [version, pageId] = [0, 0];
  const sites = [];
  for (const near of [true, false]) {
    const { cashe } = await deployment.connect();
    // No two runs have the same result.
    const rate = cashe.cached('rate', () => [version, random.fraction()], { near });
    sites.push({ rate, page: cashe.cached('page', (_id: number) => rate()) });
  }
  const { key } = await sites[0].rate.explain();
  for (let step = 0; step < 200; step++) {
    const { page, rate } = random.pick(sites);
    if (random.chance(0.2)) {
      version++;
      await operator.delete(key);
    }
    const [found] = await (random.chance(0.1) ? rate() : page(pageId++));
    expect([step, found]).toEqual([step, version]);
    await deployment.sleep(random.pick([0, 30]));
  }
}

it.each([0, 2_500])("uses a copy every %i ms while its original's shard is silent", (pauseMs) =>
  Deployment.run({ shardCount: 3 }, 1, async (deployment) => {
    const { cashe, caching } = await deployment.connect();
    const rate = cashe.cached('rate', () => 1, { near: false });
    const page = cashe.cached('page', (_id: number) => rate());
    const { groupOf } = caching.client;
    const ids = Array.from({ length: pauseMs === 0 ? 120 : 75 }, (_, id) => id);
    const silent = groupOf((await rate.explain()).key);
    const pageKey = (await page.explain(0)).key;
    const read = caching.ops.read.bind(caching.ops);
    caching.ops.read = async (key, query, policy) => {
      if (groupOf(key) !== silent) return read(key, query, policy);
      await deployment.sleep(policy.deadlineMs - caching.time.nowMs());
      throw new Error('the shard is silent');
    };
    let waits = 0;
    const keyOf = (id) => pageKey.replace('(0)', `(${id})`);
    for (const id of ids.filter((one) => groupOf(keyOf(one)) === (silent % 3) + 1)) {
      const { nowMs } = deployment.simulation.time;
      await page(id);
      if (deployment.simulation.time.nowMs - nowMs > 500) waits++;
      await deployment.sleep(pauseMs);
    }
    expect([waits, rate.stats().loads]).toEqual([1, 1]);
    expect(rate.stats().hits).toBeGreaterThan(20);
  }),
);

describe.each(seeds(1))('with seed %i', (seed) => {
  it('no new outer result is built from a copy of a deleted result', () =>
    Deployment.run({ shardCount: 3 }, seed, deleteInnerResults));

  it.each(cases)('one invalidation is final for nested functions on %s', (_name, fixed, faults) =>
    run(seed, { fixed, faults, ttlsMs: [HOUR_MS], updateShare: 0.06 }),
  );

  it('one invalidation is final for nested functions if it reaches their shards in turn', () =>
    Deployment.run({ shardCount: 3 }, seed, invalidateUnevenly));

  it('no outer result outlives an inner one', () =>
    run(seed, {
      fixed: { shardCount: seed % 2 === 0 ? 2 : 1, network: links(0.5) },
      faults: [(deployment) => deployment.sleep(700)],
      ttlsMs: [300, 200, HOUR_MS, HOUR_MS],
      updateShare: 0,
    }));
});

describe.each([1, 3])('with %i shards', (shardCount) => {
  it.each(Object.entries(flushes))('%s leaves no outer result of an old inner one', (_, flush) =>
    scripted({ shardCount }, async ({ cashe }, writer, deployment) => {
      let version = 0;
      const inner = cashe.cached('inner', () => version, { version: 1, near: false });
      const outer = cashe.cached('outer', (_id: number) => inner(), { version: 1 });
      for (let id = 0; version < 5; ) {
        await Promise.all(Array.from({ length: 12 }, () => outer(id++)));
        await deployment.sleep(100);
        version += 1;
        let isFlushing = true;
        const flushed = flush(writer.cashe).then(() => (isFlushing = false));
        const overlapping: Promise<number>[] = [];
        for (; isFlushing; await deployment.sleep(0.3)) {
          const own = id++;
          overlapping.push(Promise.all([outer(own), flushed]).then(() => own));
        }
        const ids = await Promise.all(overlapping);
        await deployment.sleep(100);
        expect(new Set(await Promise.all(ids.map((one) => outer(one))))).toEqual(
          new Set([version]),
        );
      }
    })(),
  );
});
