// The SDK and the reader of the change log, on a model database.
import { AsyncResource } from 'node:async_hooks';
import { SeededRandom } from '@cashe/simulator';
import { TestCluster } from '@cashe/testing';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { LogReader } from '../../src/log/reader.js';
import { seeds } from '../differential/play.js';
import { ModelDatabase, TABLES } from './model-database.js';

const NEVER_MS = 3_600_000;
const IDS = ['0', '1', '2', '3', '4', '5'];
const KEYS = TABLES.flatMap((table) => IDS.map((id) => `${table}:${id}`));
/** More values than a result has tags. */
const MANY_IDS = Array.from({ length: 300 }, (_, id) => `${id}`);

let cluster: TestCluster;
let random: SeededRandom;
let database: ModelDatabase;

beforeEach(() => {
  cluster = new TestCluster();
  random = new SeededRandom(1);
  database = new ModelDatabase(random);
  jest.spyOn(process, 'emitWarning').mockImplementation(() => {});
});
afterEach(async () => {
  await cluster.close();
  process.emitWarning.mockRestore();
});

/** Each function returns the versions of the rows that it has read. */
async function instance(options = {}, tagsMax = undefined) {
  const cashe = cluster.connect({ timeoutMs: NEVER_MS });
  const settings = { sessionId: 's', maxLagMs: NEVER_MS, waitMs: NEVER_MS, onError() {}, tagsMax };
  const log = new LogReader(cashe, database.connection, settings);
  await log.start(true);
  const counts = { queries: 0 };
  async function select(table: string, values?: string[]) {
    const [load, tags] = [log.source.currentLoad(), log.epoch?.tags];
    if (tags === undefined) load.doNotCache('there is no log');
    else load.dependOn(tags.ofDependency(values ? { table, column: 'id', values } : { table }));
    counts.queries++;
    await database.delay();
    const keys = IDS.filter((id) => values?.includes(id) ?? true).map((id) => `${table}:${id}`);
    const rows = Object.fromEntries(keys.map((key) => [key, database.versions.get(key) ?? 0]));
    await database.delay();
    return rows;
  }
  const how = { ttlMs: NEVER_MS, loadTimeoutMs: NEVER_MS, ...options };
  const row = cashe.cached('row', (table, id) => select(table, [id]), how);
  const table = cashe.cached('table', (name) => select(name), how);
  const list = cashe.cached('list', (name) => select(name, MANY_IDS), how);
  const pair = cashe.cached(
    'pair',
    async (id) => ({ ...(await row('a', id)), ...(await row('b', id)) }),
    how,
  );
  const page = cashe.cached('page', async (id) => ({ ...(await pair(id)) }), how);
  return { cashe, log, counts, select, row, table, list, pair, page };
}

const commit = (...keys: string[]) => database.begin()(keys);

describe('with random commits, pruning, lost logs and forgetful processes', () => {
  const variants = [
    {},
    { storeInBackground: false },
    { near: false },
    { ttlMs: null },
    { staleIfErrorMs: NEVER_MS },
  ];
  const cases = variants.flatMap((options, n) =>
    seeds(1_001 * n).map((seed) => [seed, options, seed % 2 === 1]),
  );

  it.each(cases)(
    'a call sees every commit before its scope, and those of its process (seed %i, %j)',
    async (seed, options, hasLongTransaction) => {
      random = new SeededRandom(seed);
      database = new ModelDatabase(random);
      const start = () => instance(options, random.pick([4, 1_000]));
      const instances = [await start(), await start(), await start()];
      const stale = [];
      let calls = 0;

      async function write(): Promise<string[]> {
        const end = database.begin();
        await database.delay();
        const keys = random.chance(0.8)
          ? [random.pick(KEYS)]
          : KEYS.filter(() => random.chance(0.3));
        end(keys, random.chance(0.03));
        return keys;
      }

      function request(app): Promise<void> {
        const floors = new Map(database.versions);
        return app.cashe.scope(async () => {
          do {
            const [table, id] = [random.pick(TABLES), random.pick(IDS)];
            const [name, ...args] = random.pick([
              ...[
                ['row', table, id],
                ['row', table, id],
                ['pair', id],
                ['page', id],
              ],
              [random.chance(0.95) ? 'table' : 'list', table],
            ]);
            calls++;
            for (const [key, version] of Object.entries(await app[name](...args))) {
              if (version < (floors.get(key) ?? 0)) stale.push({ name, args, key, version });
            }
            if (!random.chance(0.05)) continue;
            for (const key of await write()) floors.set(key, database.versions.get(key));
            await app.log.committed('rows');
          } while (random.chance(0.5));
        });
      }

      let endLong = hasLongTransaction ? database.begin() : undefined;
      async function actor(): Promise<void> {
        for (let step = 0; step < 60; step++) {
          // The last instance is rarely used, so it falls behind.
          await request(instances[random.chance(0.05) ? 2 : random.below(2)]);
          if (random.chance(0.15)) await write();
          if (random.chance(0.06)) database.prune();
          if (random.chance(0.003)) database.loseLog();
          if (random.chance(0.02)) instances[random.below(3)] = await start();
          if (endLong === undefined || !random.chance(0.01)) continue;
          endLong([random.pick(KEYS)]);
          endLong = database.begin();
        }
      }
      await Promise.all(Array.from({ length: 6 }, actor));
      expect(stale).toEqual([]);
      const queries = instances.reduce((sum, { counts }) => sum + counts.queries, 0);
      expect(queries).toBeLessThan(calls);
    },
  );
});

describe("another process's commit", () => {
  const NEW = { 'a:1': 1 };
  const TOLERANT = { near: { maxStaleMs: NEVER_MS / 4 } };
  async function warm(options) {
    const app = await instance({ storeInBackground: false, ...options });
    for (const _ of ['miss', 'hit']) await app.row('a', '1');
    return app;
  }

  it.each([
    ['a function without near', { near: false }, (app) => app.row('a', '1')],
    ['a hit in the cluster', {}, (app) => app.table('a')],
    ['a run', {}, (app) => app.page('1')],
    ['a run with maxStaleMs', TOLERANT, (app) => app.page('1')],
  ])('during a scope is seen by %s', async (_name, options, call) => {
    const app = await warm(options);
    await (await warm(options)).table('a');
    await app.cashe.scope(async () => {
      await app.row('a', '1');
      commit('a:1');
      expect(await call(app)).toMatchObject(NEW);
    });
  });

  it('during a scope is seen by a miss that finds a newer result in the cluster', async () => {
    const [app, other] = [await warm({}), await warm({})];
    commit('a:1');
    await app.cashe.scope(async () => {
      await app.row('a', '0');
      await other.row('a', '1');
      commit('a:1');
      expect(await app.row('a', '1')).toEqual({ 'a:1': 2 });
    });
  });

  describe.each([{}, { lock: 'cluster' }])('during a scope, with %j, is seen by a miss', (how) => {
    /** Its first run waits after it has read the row. */
    function slowIn(app) {
      const opened = [];
      const read = async () => {
        const rows = await app.select('a', ['1']);
        if (opened.length === 0) await new Promise((resolve) => opened.push(resolve));
        return rows;
      };
      const options = { ttlMs: NEVER_MS, loadTimeoutMs: NEVER_MS, storeInBackground: false };
      return Object.assign(app.cashe.cached('slow', read, { ...options, ...how }), { opened });
    }

    it.each(['its own', 'another'])('while a load of %s process runs', async (whose) => {
      const app = await warm({});
      const slow = slowIn(app);
      const earlier = whose === 'its own' ? slow : slowIn(await warm({}));
      const first = earlier();
      while (earlier.opened.length === 0) await database.delay();
      await app.cashe.scope(async () => {
        await app.row('a', '0');
        commit('a:1');
        const { misses } = slow.stats();
        const second = slow();
        while (slow.stats().misses === misses) await database.delay();
        earlier.opened[0]();
        await first;
        const opening = setInterval(() => slow.opened[0]?.());
        expect(await second.finally(() => clearInterval(opening))).toEqual(NEW);
      });
    });
  });

  it('during a scope costs each later miss only one load', async () => {
    const app = await warm({ storeInBackground: false });
    const ids = IDS.slice(1);
    await app.cashe.scope(async () => {
      await app.row('a', '0');
      commit(...ids.map((id) => `b:${id}`));
      for (const id of ids) await app.row('b', id);
    });
    const { queries } = app.counts;
    for (const id of ids) expect(await app.row('b', id)).toEqual({ [`b:${id}`]: 1 });
    expect(app.counts.queries).toBe(queries);
  });

  it('during a run is seen by an inner function without near', async () => {
    const { cashe, row } = await warm({ near: false });
    const outer = cashe.cached('outer', () => {
      commit('a:1');
      return row('a', '1');
    });
    expect(await outer()).toEqual(NEW);
  });

  describe.each([{}, TOLERANT])('before a loader of getOrSet, with %j', (options) => {
    it.each([
      ['its own', false],
      ['its own', true],
      ["another request's", false],
      ["another request's", true],
    ])('is in what that stores, from a call in %s context (outage: %s)', async (whose, isDown) => {
      const { cashe, row } = await warm(options);
      const pages = cashe.namespace('pages');
      await cashe.scope(async () => {
        const read = () => row('a', '1');
        await read();
        commit('a:1');
        database.isDown = isDown;
        await pages.getOrSet('1', whose === 'its own' ? read : AsyncResource.bind(read));
      });
      // A loader that is seen to use a tracked result is not stored at all.
      const isStored = whose !== 'its own' && !(isDown && options === TOLERANT);
      expect(await pages.get('1')).toEqual(isStored ? NEW : undefined);
    });
  });
});

describe('a result', () => {
  const AWAITED = { storeInBackground: false };
  const queriesOf = async (app, call) => {
    const before = app.counts.queries;
    await call(app);
    return app.counts.queries - before;
  };
  const page = (app) => app.page('1');

  it('in use outlives pruning and forgotten changes, beside a long transaction', async () => {
    const app = await instance(AWAITED, 4);
    database.begin();
    await page(app);
    for (let n = 0; n < 30; n++) {
      commit(`a:${10 + n}`);
      database.prune();
      expect(await queriesOf(app, page)).toBe(0);
    }
  });

  it('is a hit in a new process, unless the history has a change', async () => {
    const app = await instance(AWAITED);
    await Promise.all([app.row('a', '1'), app.row('a', '2')]);
    commit('a:2');
    const next = await instance();
    expect(await queriesOf(next, ({ row }) => row('a', '1'))).toBe(0);
    expect(await next.row('a', '2')).toEqual({ 'a:2': 1 });
  });

  it('of a quiet table outlives the rows of a busy one, in a process that has slept', async () => {
    const app = await instance(AWAITED);
    await app.pair('1');
    commit('a:1');
    for (let n = 0; n < 30; n++) database.prune(commit('a:2'));
    expect(await queriesOf(app, ({ row }) => row('b', '1'))).toBe(0);
    expect(await app.row('a', '1')).toEqual({ 'a:1': 1 });
  });

  it('that another process has reloaded is a hit, despite later commits', async () => {
    const [app, other] = [await instance(AWAITED), await instance(AWAITED)];
    await Promise.all([app, other].map(page));
    commit('a:1');
    await page(other);
    commit('a:2');
    expect(await queriesOf(app, page)).toBe(0);
  });

  it('is not shared with a call that began after a change to it', async () => {
    const app = await instance();
    await app.row('a', '0');
    const opened = [];
    const slow = app.cashe.cached('slow', async () => {
      const rows = await app.row('a', '1');
      if (opened.length === 0) await new Promise((resolve) => opened.push(resolve));
      return rows;
    });
    const first = slow();
    while (opened.length === 0) await database.delay();
    commit('a:1');
    const second = slow();
    while (slow.stats().misses < 2) await database.delay();
    opened[0]();
    expect(await Promise.all([first, second])).toEqual([{ 'a:1': 0 }, { 'a:1': 1 }]);
  });

  it('with maxStaleMs needs no read within that bound, but sees its own process', async () => {
    const app = await instance({ ...AWAITED, near: { maxStaleMs: NEVER_MS / 4 } });
    for (const _ of ['miss', 'hit']) await page(app);
    const statements = database.statements;
    commit('a:1');
    expect([await page(app), database.statements]).toEqual([{ 'a:1': 0, 'b:1': 0 }, statements]);
    await cluster.advance(NEVER_MS / 4 + 1);
    expect(await page(app)).toEqual({ 'a:1': 1, 'b:1': 0 });
    commit('b:1');
    await app.log.committed('rows');
    expect(await page(app)).toEqual({ 'a:1': 1, 'b:1': 1 });
  });

  it('is never served as stale once a row has changed', async () => {
    const app = await instance({ ...AWAITED, ttlMs: 1_000, staleWhileRevalidateMs: NEVER_MS });
    await app.row('a', '1');
    await cluster.advance(1_001);
    commit('a:1');
    expect(await app.row('a', '1')).toEqual({ 'a:1': 1 });
  });

  it('is replaced without a delete, also under the cluster lock', async () => {
    const app = await instance({ ...AWAITED, ttlMs: null, lock: 'cluster' });
    await app.row('a', '1');
    commit('a:1');
    expect(await app.row('a', '1')).toEqual({ 'a:1': 1 });
    expect((await app.cashe.getEntry((await app.row.explain('a', '1')).key)).version).toBe(2);
  });

  it('of a busy process is served at once, and stored soon after with others', async () => {
    const [app, other] = [await instance(), await instance()];
    const ids = MANY_IDS.slice(0, 120);
    for (const id of ids) {
      expect(await queriesOf(app, ({ row }) => row('a', id).then(() => row('a', id)))).toBe(1);
    }
    await app.row('b', '1');
    await app.row.invalidate('b', '1');
    expect(await queriesOf(app, ({ row }) => row('b', '1'))).toBe(1);
    await app.cashe.close();
    expect(await queriesOf(other, ({ row }) => Promise.all(ids.map((id) => row('a', id))))).toBe(0);
  });

  it('is not used while the log cannot be read', async () => {
    const app = await instance(AWAITED);
    await page(app);
    database.isDown = true;
    commit('a:1');
    expect(await page(app)).toEqual({ 'a:1': 1, 'b:1': 0 });
    expect((await app.page.explain('1')).reason).toContain('the database is down');
  });

  it('is explained with the tags of its rows, until one changes', async () => {
    const app = await instance(AWAITED);
    await page(app);
    expect((await app.page.explain('1')).tags.join()).toMatch(/:a:id:.*:b:id:/);
    commit('b:1');
    expect(await app.page.explain('1')).toMatchObject({ isCached: false, tags: [] });
  });

  it('is removed by an invalidation of any tag that explain lists', async () => {
    const app = await instance(AWAITED);
    await page(app);
    for (const tag of (await app.page.explain('1')).tags) {
      await app.cashe.invalidateTag(tag);
      expect([tag, (await app.page.explain('1')).isCached]).toEqual([tag, false]);
      await page(app);
    }
  });

  it('is not reported by verify if the log has its change', async () => {
    const onMismatch = jest.fn();
    const app = await instance({ ...AWAITED, verify: 1, onMismatch });
    await app.row('a', '1');
    await app.cashe.scope(async () => {
      await app.row('a', '0');
      commit('a:1');
      expect(await app.row('a', '1')).toEqual({ 'a:1': 0 });
    });
    await app.cashe.close();
    expect([app.counts.queries, onMismatch.mock.calls]).toEqual([3, []]);
  });
});
