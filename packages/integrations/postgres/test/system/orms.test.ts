// Knex, Sequelize and MikroORM with `trackClients`.
import { AsyncLocalStorage } from 'node:async_hooks';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { ClientConfig } from 'pg';
import { trackClients } from '../../src/index.js';
import { type OpenDriver, play, seeds } from '../differential/play.js';
import { Application, eventually } from '../support/application.js';
import { installLibraries } from '../support/libraries.js';
import { type OrmName, openOrm, ormNames, type Products } from '../support/orms.js';
import { type Server, startPostgres, startProxy } from '../support/servers.js';

let folder: string;
let server: Server;
let app: Application;

beforeAll(async () => {
  [folder, server] = await Promise.all([installLibraries('orms'), startPostgres(18)]);
  await server.query('ALTER ROLE ALL SET jit = off');
}, 600_000);
afterAll(() => server?.stop());
beforeEach(async () => {
  app = await Application.create(await server.createDatabase());
});
afterEach(() => app.close());

function configOf(url: string): ClientConfig {
  const name = new URL(url).pathname.slice(1);
  return { host: server.directory, port: 5432, user: name, database: name };
}

async function instance(name: OrmName, config: ClientConfig = {}, max?: number) {
  const { track, cached, errors } = app.hook({}, true);
  const orm = await openOrm(folder, name, { ...configOf(app.url), ...config }, { track, max });
  app.onClose(() => orm.end());
  return { orm, cached, errors, price: cached('price', (id) => orm.price(id)) };
}

describe.each(ormNames)('%s', (name) => {
  const open: OpenDriver = async (url, cashe, options) => {
    const track = cashe && trackClients(cashe, options);
    const orm = await openOrm(folder, name, configOf(url), { track });
    await orm.withClient(async () => {});
    return {
      rows: async (query) => String((await orm.rows(query)).map((r) => JSON.stringify(r)).sort()),
      withClient: orm.withClient,
      end: () => orm.end().then(track?.end),
    };
  };

  it.each(seeds(100 * ormNames.indexOf(name)))(
    'returns from the cache what the database returns (seed %i)',
    (seed) => play(app.url, seed, { open }),
    600_000,
  );

  it('loads only the changed row again, with and without transactions', async () => {
    const { orm, cached, errors } = await instance(name);
    const either = (id, run) => (id % 2 ? run(orm) : orm.transaction(run));
    const price = cached('either', (id) => either(id, (on) => on.price(id)));
    const ids = [1, 2, 3, 4];
    await Promise.all(ids.map((id) => price.warm(id)));
    for (const id of ids) {
      await either(id > 2 ? 0 : 1, (on) => on.setPrice(id, 7));
      const hits = [];
      for (const one of ids) hits.push(await price.isHit(one));
      expect([hits, await price(id)]).toEqual([ids.map((one) => one !== id), 7]);
    }
    expect(errors).toEqual([]);
  });

  it('shares its runs in a burst before the first connection', async () => {
    const { price } = await instance(name);
    expect(new Set(await Promise.all(Array.from({ length: 50 }, () => price(1))))).toEqual(
      new Set([10]),
    );
    expect(price.stats().loads).toBeLessThanOrEqual(2);
  });

  it.each(['a pool timeout', 'a refused connection', 'an ended pool'])(
    'stores no fallback after %s',
    async (failure) => {
      const { track, cached } = app.hook({}, true);
      const config = { ...configOf(app.url), ...(failure.includes('refused') && { port: 5433 }) };
      const orm = await openOrm(folder, name, config, { track, max: 1, timeoutMs: 500 });
      app.onClose(() => orm.end());
      const tolerant = cached('tolerant', () => orm.price(1).catch(() => 'fallback'));
      const check = async () => {
        expect(await tolerant()).toBe('fallback');
        expect((await tolerant.explain()).reason).toBe('it got no connection to the database');
      };
      if (!failure.includes('refused')) await eventually(() => orm.price(1));
      if (failure.includes('ended')) await orm.end();
      await (failure.includes('timeout') ? orm.withClient(check) : check());
    },
  );

  it('stores nothing that a transaction rolls back', async () => {
    const { orm, cached } = await instance(name);
    const held = new AsyncLocalStorage<Products>();
    const price = cached('held', (id) => (held.getStore() ?? orm).price(id));
    const failed = orm.transaction(async (inside) => {
      await inside.setPrice(1, 7);
      throw new Error(`saw ${await held.run(inside, price, 1)}`);
    });
    await expect(failed).rejects.toThrow('saw 7');
    expect(await price.warm(1)).toBe(10);
  });

  it('lets transactions that hold the whole pool call a function that waits for it', async () => {
    const { orm, cached } = await instance(name, {}, 2);
    const held = new AsyncLocalStorage<Products>();
    const price = cached('held', (id) => (held.getStore() ?? orm).price(id));
    const gates: (() => void)[] = [];
    const holders = [1, 2].map(() =>
      orm.transaction(async (inside) => {
        await new Promise<void>((resolve) => gates.push(resolve));
        return held.run(inside, price, 1);
      }),
    );
    await eventually(async () => expect(gates).toHaveLength(2));
    const first = price(1);
    await eventually(async () => expect(orm.waitingCount()).toBe(1));
    for (const open of gates) open();
    expect(await Promise.all([first, ...holders])).toEqual([10, 10, 10]);
  });

  it('keeps sharing a load while all connections are busy', async () => {
    const { orm, price } = await instance(name, {}, 2);
    const outsider = await app.outsider();
    await outsider.query('BEGIN; UPDATE products SET price = 0 WHERE id = 9');
    const busy = [1, 2].map((n) => orm.transaction((inside) => inside.setPrice(9, n)));
    const locks = `SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock'`;
    await eventually(async () => expect(await app.sql(locks)).toHaveLength(2));
    const calls = Array.from({ length: 50 }, () => price(1));
    await eventually(async () => expect(orm.waitingCount()).toBe(1));
    // A slow statement, during which an idle pool would have released calls.
    await outsider.query('SELECT pg_sleep(0.3); ROLLBACK');
    await Promise.all([...busy, ...calls]);
    expect(price.stats().loads).toBe(1);
  });
});

it.each(['goes on', 'has crashed'])(
  'all follow a promotion while the old primary %s',
  async (old) => {
    const [standby, proxy] = [await startPostgres(18, server), await startProxy(server)];
    try {
      const instances = [];
      for (const name of ormNames) instances.push(await instance(name, proxy.address));
      for (const { price } of instances) await price.warm(1);
      await standby.query('SELECT pg_promote(true, 300)');
      proxy.target = standby;
      if (old === 'has crashed') await server.crash();
      const url = standby.urlOf(configOf(app.url).database);
      for (const [n, { orm, price }] of instances.entries()) {
        await standby.query(`UPDATE products SET price = ${n} WHERE id = 1`, url);
        // The pool learns of a switchover through its first new connection.
        if (old === 'goes on') await orm.withClient((client) => client.end());
        await eventually(() => orm.price(2));
        expect([await price(1), await price.warm(1)]).toEqual([n, n]);
      }
    } finally {
      proxy.close();
      await standby.stop();
      if (old === 'has crashed') await server.start();
    }
  },
);

it('all start while the database is down, and cache once it is up', async () => {
  await (await app.instance()).price.warm(1);
  await app.sql('UPDATE products SET price = 11 WHERE id = 1');
  const proxy = await startProxy(undefined);
  app.onClose(async () => proxy.close());
  const instances = await Promise.all(ormNames.map((name) => instance(name, proxy.address)));
  for (const { price } of instances) await expect(price(1)).rejects.toThrow();
  proxy.target = server;
  for (const { price } of instances) expect(await price.warm(1)).toBe(11);
});
