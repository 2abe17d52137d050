// Checks whom an invalidation waits for, for how long, and when a client has no lease.
import { expect, it } from '@jest/globals';
import { crashLeader } from '../support/sdk-faults.js';
import { type Deployment, scripted } from './support/deployment.js';
import type { Instance } from './support/instance.js';
import { isolate } from './support/lease-faults.js';

const LEASED = { near: { lease: true } };
/** A few round trips and commits on the simulated network. */
const PROMPT_MS = 40;

async function timeOf({ simulation }: Deployment, call: () => Promise<unknown>): Promise<number> {
  const beganMs = simulation.time.nowMs;
  await call();
  return simulation.time.nowMs - beganMs;
}

/** Defines a function, and calls it until a hit takes no time. */
async function leased(deployment: Deployment, { cashe }: Instance, name = 'row', tags?: string[]) {
  const row = { version: 0 };
  const get = cashe.cached(name, () => row.version, { ...LEASED, tags });
  const isLeased = async (): Promise<boolean> => (await timeOf(deployment, get)) === 0;
  const renew = async (): Promise<void> => {
    do await deployment.sleep(10);
    while (!(await isLeased()));
  };
  await renew();
  return { row, get, isLeased, renew };
}

function leaderState(deployment: Deployment) {
  const { caching, store } = deployment.leaderOf(0)!.replica!;
  return { holders: caching.leases.holderCount, isMarked: store.hasLeaseMark };
}

it(
  'an invalidation returns as soon as all holders have it, including its own client',
  scripted({}, async (reader, writer, deployment) => {
    const sites = [await leased(deployment, reader), await leased(deployment, writer)];
    for (let version = 1; version <= 5; version++) {
      for (const { row } of sites) row.version = version;
      expect(await timeOf(deployment, sites[1]!.get.invalidate)).toBeLessThan(PROMPT_MS);
      for (const { get } of sites) expect(await get()).toBe(version);
      await deployment.sleep(100 * version);
      for (const { renew } of sites) await renew();
    }
    await deployment.sleep(3_000);
    expect([await sites[0]!.isLeased(), leaderState(deployment).holders]).toEqual([true, 2]);
  }),
);

it(
  'a cluster without leases delays no invalidation in a failover, also after it has had some',
  scripted({}, async (reader, writer, deployment) => {
    const afterFailover = async (): Promise<number> => {
      crashLeader(deployment.scenario, deployment.simulation.random);
      await writer.cashe.set('key', 'value');
      const waitedMs = await timeOf(deployment, () => writer.cashe.invalidateTag('tag'));
      await deployment.sleep(1_000);
      return waitedMs;
    };
    const plain = reader.cashe.cached('plain', () => 0);
    for (let left = 3; left > 0; left--) await plain();
    expect(await afterFailover()).toBeLessThan(PROMPT_MS);
    await leased(deployment, reader);
    expect(await afterFailover()).toBeGreaterThan(400);
    await deployment.sleep(61_000);
    expect(leaderState(deployment)).toEqual({ holders: 0, isMarked: false });
    expect(await afterFailover()).toBeLessThan(PROMPT_MS);
  }),
);

it(
  'a client returns its lease when it is idle, and when it closes',
  scripted({}, async (reader, writer, deployment) => {
    const { isLeased, renew } = await leased(deployment, reader);
    await deployment.sleep(5_200);
    expect([leaderState(deployment).holders, await isLeased()]).toEqual([0, false]);
    await renew();
    void reader.cashe.close();
    expect(await timeOf(deployment, () => writer.cashe.invalidateTag('row'))).toBeLessThan(
      PROMPT_MS,
    );
    expect(leaderState(deployment).holders).toBe(0);
  }),
);

it(
  'a client that keeps being slow gets no lease for a while',
  scripted({}, async (reader, writer, deployment) => {
    const { get, isLeased, renew } = await leased(deployment, reader);
    const tag = get.tagOf();
    const invalidate = (): Promise<number> =>
      timeOf(deployment, () => writer.cashe.invalidateTag(tag));
    for (let left = 3; left > 0; left--) {
      await renew();
      reader.pause(700);
      expect(await invalidate()).toBeGreaterThan(300);
      await reader.sleep(1);
    }
    for (let left = 8; left > 0; left--) {
      expect(await isLeased()).toBe(false);
      await deployment.sleep(1_000);
    }
    reader.pause(700);
    expect(await invalidate()).toBeLessThan(PROMPT_MS);
    expect(await timeOf(deployment, renew)).toBeLessThan(4_000);
  }),
);

it(
  'a holder that renews its lease, but acknowledges nothing, cannot prolong the wait',
  scripted({}, async (reader, writer, deployment) => {
    const { get } = await leased(deployment, reader);
    const { leases } = reader.caching!.calls;
    const { renew } = leases;
    let offset: number | undefined;
    leases.renew = (group, sync, done) => {
      offset ??= sync?.offset;
      renew.call(leases, group, sync && { ...sync, offset: offset! }, done);
    };
    await deployment.sleep(300);
    const invalidate = (): Promise<void> => writer.cashe.invalidateTag(get.tagOf());
    const waitedMs = await timeOf(deployment, invalidate);
    expect([waitedMs > 500, waitedMs < 550 + PROMPT_MS]).toEqual([true, true]);
    await deployment.sleep(2_000);
    expect(await timeOf(deployment, invalidate)).toBeLessThan(PROMPT_MS);
  }),
);

it(
  'an invalidation waits only for clients that may read its tag',
  scripted({}, async (reader, writer, deployment) => {
    const role = (name: string, prefix: string) => ({
      name,
      grants: (['read', 'write'] as const).map((verb) => ({ verb, prefix })),
    });
    const bindings = [
      { principal: 'client/c0', role: 'rows' },
      { principal: 'client/c1', role: 'all' },
    ];
    const policy = { roles: [role('rows', 'row'), role('all', '')], bindings, tokens: [] };
    const { store } = deployment.leaderOf(0)!.replica!;
    const expectedRevision = store.accessRevision();
    deployment.admin({ kind: 'setAccess', policy, expectedRevision });
    await deployment.until(() => store.accessRevision() > expectedRevision);
    const source = { version: 0 };
    const select = (): number => source.version;
    await writer.cashe.cached('row-view', select, { tags: ['secret'] })();
    const view = reader.cashe.cached('row-view', select, LEASED);
    const { get } = await leased(deployment, reader);
    expect([await view(), view.stats().loads]).toEqual([0, 0]);
    reader.leaseDelay = { ms: 300 };
    const readable = timeOf(deployment, () => writer.cashe.invalidateTag(get.tagOf()));
    await deployment.sleep(10);
    source.version = 1;
    expect(await timeOf(deployment, () => writer.cashe.invalidateTag('secret'))).toBeLessThan(
      PROMPT_MS,
    );
    expect(await view()).toBe(1);
    expect(await readable).toBeGreaterThan(100);
  }),
);

it(
  'a lease does not cover a function that is defined later',
  scripted({}, async (reader, writer, deployment) => {
    await leased(deployment, reader);
    reader.leaseDelay = { ms: 1_000 };
    let version = 0;
    const later = reader.cashe.cached('later', () => version, {
      ...LEASED,
      storeInBackground: false,
    });
    await later();
    await writer.cashe.delete((await later.explain()).key);
    version = 1;
    await writer.cashe.invalidateTag(later.tagOf());
    expect(await later()).toBe(1);
  }),
);

it(
  'a lease ends in a suspension, even if the wall clock is set back meanwhile',
  scripted({}, async (reader, writer, deployment) => {
    const { get, row } = await leased(deployment, reader);
    const resumed = reader.sleep(0).then(() => get());
    reader.suspend(800);
    reader.clock.jumpWall(-700);
    row.version = 1;
    await writer.cashe.invalidateTag(get.tagOf());
    expect(await resumed).toBe(1);
  }),
);

it(
  'a clear that finds no key waits for a holder of that key',
  scripted({}, async (reader, writer, deployment) => {
    const { get, row } = await leased(deployment, reader);
    await writer.cashe.delete((await get.explain()).key);
    row.version = 1;
    expect(await writer.cashe.clear({ prefix: 'row:' })).toBe(0);
    expect(await get()).toBe(1);
  }),
);

it(
  'a load that the application runs with its own token reads no leased value without a sync',
  scripted({}, async (reader, writer, deployment) => {
    const { get, row } = await leased(deployment, reader);
    reader.leaseDelay = { ms: 300 };
    row.version = 1;
    const invalidated = writer.cashe.invalidateTag(get.tagOf());
    await deployment.sleep(PROMPT_MS);
    expect(await get()).toBe(0);
    await reader.cashe.getForLoad('page', { tags: [get.tagOf()] });
    expect(await get()).toBe(1);
    await invalidated;
  }),
);

it(
  'a dead holder delays a clear of several pages, but not the calls after it',
  scripted({}, async (reader, { cashe }, deployment) => {
    const keys = Array.from({ length: 4_100 }, (_, at) => `row:${at}`);
    await cashe.setMany(keys.map((key) => ({ key, value: '' })));
    await leased(deployment, reader);
    await deployment.sleep(200);
    isolate(deployment, reader);
    const cleared = timeOf(deployment, () => cashe.clear({ prefix: 'row:' }));
    expect(await timeOf(deployment, () => cashe.set('row:0', 'new'))).toBeLessThan(150);
    expect([(await cleared) > 200, (await cleared) < 700]).toEqual([true, true]);
  }),
);

it(
  'the batches of an invalidation wait for a dead holder at the same time',
  scripted({}, async (reader, { cashe }, deployment) => {
    const other = await deployment.connect();
    await cashe.set('tagged', '', { tags: ['last'] });
    const { get } = await leased(deployment, reader);
    isolate(deployment, reader);
    const tags = [get.tagOf(), ...Array.from({ length: 1_000 }, (_, at) => `tag${at}`), 'last'];
    const invalidated = timeOf(deployment, () => cashe.invalidateTags(tags));
    await deployment.sleep(100);
    expect(await other.cashe.has('tagged')).toBe(false);
    expect(await invalidated).toBeGreaterThan(200);
  }),
);

it(
  'an invalidation that cannot wait for a lease fails with an unknown outcome',
  scripted({}, async (reader, { cashe }, deployment) => {
    const tag = (await leased(deployment, reader)).get.tagOf();
    reader.pause(700);
    const aborter = new AbortController();
    const calls = [{ timeoutMs: 100 }, { signal: aborter.signal }].map((options) =>
      cashe.invalidateTag(tag, options).catch((error) => error),
    );
    await deployment.sleep(100);
    aborter.abort();
    const failure = {
      outcome: 'unknown',
      message: expect.stringContaining('lease may still cover'),
    };
    expect(await Promise.all(calls)).toMatchObject([failure, failure]);
  }),
);
