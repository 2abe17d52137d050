// One cached function over several databases. A call involves only those of its own result.
import { SeededRandom } from '@cashe/simulator';
import { TestCluster } from '@cashe/testing';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { LogReader } from '../../src/log/reader.js';
import { seeds } from '../differential/play.js';
import { ModelDatabase } from './model-database.js';

const NEVER_MS = 3_600_000;
const TENANTS = [0, 1, 2, 3];
let cluster: TestCluster;

beforeEach(() => {
  cluster = new TestCluster();
  jest.spyOn(process, 'emitWarning').mockImplementation(() => {});
});
afterEach(() => cluster.close().finally(() => process.emitWarning.mockRestore()));

function databasesFor(random: SeededRandom): ModelDatabase[] {
  return TENANTS.map((tenant) => {
    const database = new ModelDatabase(random);
    // The model numbers its epochs, and no two databases may share one.
    for (let n = 0; n < 100 * tenant; n++) database.loseLog();
    return database;
  });
}

async function instance(databases: ModelDatabase[], options: object) {
  const cashe = cluster.connect({ timeoutMs: NEVER_MS });
  const settings = { sessionId: 's', maxLagMs: NEVER_MS, waitMs: NEVER_MS, onError() {} };
  const logs = databases.map(({ connection }) => new LogReader(cashe, connection, settings));
  for (const log of logs) await log.start(true);
  async function select(tenant: number, id: string) {
    const { epoch, source } = logs[tenant];
    const tags = epoch.tags.ofDependency({ table: 'a', column: 'id', values: [id] });
    source.currentLoad().dependOn(tags);
    const version = databases[tenant].versions.get(`a:${id}`) ?? 0;
    await databases[tenant].delay();
    return version;
  }
  const how = { ttlMs: NEVER_MS, loadTimeoutMs: NEVER_MS, ...options };
  const row = cashe.cached('row', select, how);
  const rows = cashe.cached('rows', (some, id) => Promise.all(some.map((n) => row(n, id))), how);
  for (const _ of [1, 2]) for (const tenant of databases.keys()) await row(tenant, '0');
  return { cashe, row, rows };
}

describe.each([{}, { storeInBackground: false }, { near: false }])('with %j', (options) => {
  it.each(seeds(7))('a call misses no commit of any tenant (seed %i)', async (seed) => {
    const random = new SeededRandom(seed);
    const databases = databasesFor(random);
    const apps = [await instance(databases, options), await instance(databases, options)];
    async function actor(): Promise<void> {
      for (let step = 0; step < 50; step++) {
        const [{ cashe, rows }, id] = [random.pick(apps), random.pick(['0', '1'])];
        const some = random.pick([[0], [1], [2], [0, 3], [1, 3]]);
        if (random.chance(0.3)) random.pick(databases).begin()([`a:${id}`]);
        if (random.chance(0.02)) random.pick(databases).loseLog();
        const floors = some.map((n) => databases[n].versions.get(`a:${id}`) ?? 0);
        const seen = await (random.chance(0.5)
          ? rows(some, id)
          : cashe.scope(() => rows(some, id)));
        expect(seen.filter((version, at) => version < floors[at])).toEqual([]);
      }
    }
    await Promise.all(Array.from({ length: 6 }, actor));
  });

  it('hits and shared misses of one tenant need no other database', async () => {
    const [own, ...others] = databasesFor(new SeededRandom(1));
    const { cashe, row } = await instance([own, ...others], options);
    for (const other of others) Object.assign(other, { isDown: true, statements: 0 });
    const { loads } = row.stats();
    own.statements = 0;
    await cashe.scope(() => row(0, '0'));
    expect([own.statements, row.stats().loads]).toEqual([1, loads]);
    await Promise.all(Array.from({ length: 20 }, () => row(0, '1')));
    own.begin()(['a:0']);
    expect([await row(0, '0'), row.stats().loads]).toEqual([1, loads + 2]);
    expect(others.map(({ statements }) => statements)).toEqual([0, 0, 0]);
  });

  it('either of two pools of one database gets hits again after a commit', async () => {
    const database = new ModelDatabase(new SeededRandom(1));
    const { row } = await instance([database, database], options);
    database.begin()(['a:0']);
    const { loads } = row.stats();
    for (const pool of [1, 1, 1, 0, 0, 0]) expect(await row(pool, '0')).toBe(1);
    expect(row.stats().loads).toBe(loads + 2);
  });
});
