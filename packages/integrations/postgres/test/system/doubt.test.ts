// In doubt there is no hit: a cached call returns what the pool itself would read.
import { EventEmitter, once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { SeededRandom } from '@cashe/simulator';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Client, Pool } from 'pg';
import { migrationSql, trackPool } from '../../src/index.js';
import { Application, eventually, NEVER_MS, PRICE } from '../support/application.js';
import { type Server, startPgBouncer, startPostgres } from '../support/servers.js';

const SEED = Number(process.env.TEST_SEED ?? 1);
const setPrice = (price: number) => `UPDATE products SET price = ${price} WHERE id = 1`;

async function drain(pool: Pool): Promise<void> {
  while (pool.idleCount > 0) (await pool.connect()).release(true);
}

describe.each([15, 18] as const)('on PostgreSQL %i', (major) => {
  let server: Server;
  let app: Application;
  let name: string;
  const closers: (() => unknown)[] = [];

  beforeAll(async () => {
    server = await startPostgres(major);
  });
  afterAll(() => server?.stop());
  beforeEach(async () => {
    app = await Application.create(await server.createDatabase());
    name = new URL(app.url).pathname.slice(1);
  });
  afterEach(async () => {
    await app.close();
    for (const close of closers.splice(0).reverse()) await close();
  });

  /** An instance whose address can move to a standby. */
  async function movable() {
    const standby = await startPostgres(major, server);
    const address = { target: server };
    const proxy = createServer((socket) => {
      const upstream = connect(join(address.target.directory, '.s.PGSQL.5432'));
      for (const one of [socket, upstream]) one.on('error', () => socket.destroy());
      socket.pipe(upstream).pipe(socket);
    });
    closers.push(() => proxy.close() && standby.stop());
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    const connectionString = `postgres://${name}@127.0.0.1:${proxy.address().port}/${name}`;
    const instance = await app.instance({}, { connectionString, idleTimeoutMillis: 0 });
    await instance.price.warm(1);
    const promote = () => standby.query('SELECT pg_promote(true, 300)');
    return { ...instance, address, standby, promote };
  }

  const cutLog = (where: Server) =>
    where.query(`SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
      WHERE usename = '${name}' AND query ~ 'cashe[.](read|describe|maintain)'`);

  it(`a pool reads its writes, wherever its connections go (seed ${SEED})`, async () => {
    const random = new SeededRandom(SEED + major);
    const { pool, price, address, standby, promote } = await movable();
    const held = [];
    const actions = {
      move: () => Object.assign(address, { target: address.target === server ? standby : server }),
      drain: () => drain(pool),
      hold: async () => held.length < 3 && held.push(await pool.connect()),
      release: () => held.shift()?.release(),
      cutLog: () => Promise.all([server, standby].map(cutLog)),
      async settle() {
        for (const client of held.splice(0)) client.release();
        await drain(pool);
        await price.warm(1);
      },
    };
    actions.move();
    await drain(pool);
    await pool.query('SELECT 1');
    await promote();
    const steps = 'release settle move cutLog settle hold move hold release settle'.split(' ');
    while (steps.length < 50) steps.push(random.pick(Object.keys(actions)));
    try {
      for (const [n, step] of [...steps, 'settle'].entries()) {
        await actions[step]();
        await pool.query(setPrice(100 + n));
        expect([step, await price(1), await price(1)]).toEqual([step, 100 + n, 100 + n]);
      }
    } finally {
      for (const client of held) client.release();
    }
  });

  it('follows a switchover without a connection, and beside a forgotten one', async () => {
    const { pool, price, address, standby, promote } = await movable();
    const other = await app.instance({}, pool.options);
    await other.withClient(async (forgotten) => {
      await Promise.all([drain(pool), promote()]);
      address.target = standby;
      await other.pool.query(setPrice(11));
      expect(await other.price.whyNotCached(2)).toMatch(/another server/);
      await Promise.all([
        eventually(async () => expect(await price(1)).toBe(11)),
        other.price.warm(2),
      ]);
      await forgotten.query(setPrice(12));
      expect(await other.price.isHit(2)).toBe(false);
    });
  });

  it('has hits behind a load balancer, until a replica of the pool is promoted', async () => {
    const { pool, price, address, standby, promote, withClient } = await movable();
    async function useReplica(use) {
      await drain(pool);
      address.target = standby;
      await withClient((client) => {
        address.target = server;
        return use(client);
      });
    }
    await useReplica(async () => {});
    await price.warm(1);
    await useReplica(async (client) => {
      await client.query(PRICE, [1]);
      expect(await price.isHit(1)).toBe(true);
      await promote();
      await client.query(setPrice(11));
    });
    expect(await price(1)).toBe(11);
  });

  it.each(['dropped', 'elsewhere'])('shares only plain reads while the log is %s', async (how) => {
    const { cached, pool, price, rows, address, standby, withClient } =
      how === 'dropped' ? await app.instance() : await movable();
    const page = cached('page', (id) => price(id));
    let held = pool;
    const own = cached('own', async () => (await held.query(PRICE, [1])).rows);
    await Promise.all([page.warm(1), rows.warm('SELECT id FROM products'), own.warm()]);
    if (how === 'dropped') await app.sql('DROP SCHEMA cashe CASCADE');
    else address.target = standby;
    await drain(pool);
    await pool.query('SELECT 1');
    async function runsOf(call, ...args): Promise<number> {
      const { loads } = call.stats();
      await Promise.all(Array.from({ length: 20 }, () => call(...args)));
      return call.stats().loads - loads;
    }
    for (const call of [price, page, own]) {
      expect(await runsOf(call, 1)).toBeLessThanOrEqual(3);
      expect(await call.isHit(1)).toBe(false);
    }
    expect(await runsOf(rows, 'SELECT random()')).toBe(20);
    await withClient(async (client) => {
      held = client;
      for (const text of ['BEGIN', "COMMIT; SET TIME ZONE 'Asia/Tokyo'"]) {
        await client.query(text);
        expect(await runsOf(own)).toBe(20);
      }
    });
  });

  it('keeps caching when the user changes, if all users assume one role', async () => {
    await server.query(`CREATE ROLE next_${name} LOGIN IN ROLE ${name}`);
    const login = { host: server.directory, port: 5432, user: name, database: name };
    const config = { connectionString: '', options: `-c role=${name}`, ...login };
    const { pool, price } = await app.instance({}, config);
    pool.options.user = `next_${name}`;
    await Promise.all([drain(pool), cutLog(server)]);
    expect(await price.warm(1)).toBe(10);
  });

  it('has hits again when PgBouncer has kept its connections through a restart', async () => {
    const bouncer = await startPgBouncer(server, name);
    closers.push(() => bouncer.stop());
    await bouncer.query('SELECT 1', bouncer.urlOf(name, name));
    const config = { connectionString: bouncer.urlOf(name, name), idleTimeoutMillis: 0 };
    const { price, withClient } = await app.instance({}, config);
    await withClient(async (held) => {
      await price.warm(1);
      await server.crash();
      await server.start();
      await eventually(() => app.sql(setPrice(11), config.connectionString));
      await eventually(async () => {
        await held.query('SELECT 1');
        expect(await price.isHit(1)).toBe(true);
      });
      expect(await price(1)).toBe(11);
    });
  });

  it("uses the pool's current password and database", async () => {
    const rules = join(server.directory, 'data/pg_hba.conf');
    await server.query(`ALTER ROLE ${name} PASSWORD 'first'`);
    await eventually(() => server.query(`CREATE DATABASE moved TEMPLATE ${name} OWNER ${name}`));
    writeFileSync(rules, `local all ${name} password\n${readFileSync(rules)}`);
    await server.query('SELECT pg_reload_conf()');
    const login = { host: server.directory, port: 5432, user: name, password: 'first' };
    const { pool, price, errors } = await app.instance({}, { connectionString: '', ...login });
    await price.warm(1);
    await server.query(`ALTER ROLE ${name} PASSWORD 'second'`);
    pool.options.password = 'second';
    await cutLog(server);
    expect([await price.isHit(1), errors]).toEqual([true, []]);
    pool.options.database = 'moved';
    await drain(pool);
    await pool.query(setPrice(11));
    expect(await price.warm(1)).toBe(11);
  });

  describe('before tracking has begun', () => {
    function untracked(config = {}, afterQuery = async () => {}) {
      const cashe = app.cluster.connect({ timeoutMs: NEVER_MS });
      const pool = new Pool({ connectionString: app.url, ...config }).on('error', () => {});
      closers.push(() => pool.ending || pool.end());
      const load = async (id) => (await pool.query(PRICE, [id]).finally(afterQuery)).rows[0].price;
      const price = cashe.cached('price', load, { ttlMs: NEVER_MS, storeInBackground: false });
      return { pool, price, track: (waitMs = NEVER_MS) => trackPool(cashe, pool, { waitMs }) };
    }

    it('no call stays stale, at whichever statement of trackPool it runs', async () => {
      const ids = [];
      let isCalling = false;
      class Interrupted extends Client {
        override query(...args) {
          if (isCalling) return super.query(...args);
          isCalling = true;
          return early.price(ids.push(ids.length + 1)).then(() => {
            isCalling = false;
            return super.query(...args);
          });
        }
      }
      const early = untracked({ Client: Interrupted });
      // A call may wait for the read of the log that it has interrupted.
      await early.track(50);
      isCalling = true;
      await app.sql('UPDATE products SET price = 0');
      const other = await app.instance();
      expect(ids.length).toBeGreaterThan(2);
      for (const id of ids) expect([await other.price(id), await early.price(id)]).toEqual([0, 0]);
    });

    it('concurrent calls share their runs', async () => {
      let runs = 0;
      const { price, track } = untracked({}, async () => void runs++);
      await server.query(`ALTER DATABASE ${name} ALLOW_CONNECTIONS false`);
      await expect(track()).rejects.toThrow('not currently accepting');
      await server.query(`ALTER DATABASE ${name} ALLOW_CONNECTIONS true`);
      await Promise.all(Array.from({ length: 100 }, () => price(1)));
      expect(runs).toBeLessThan(50);
    });

    it('the waiting calls of a run that has already queried go on sharing it', async () => {
      let runs = 0;
      const { price, track } = untracked({}, () => track().then(() => void runs++));
      await Promise.all(Array.from({ length: 100 }, () => price(1)));
      expect(runs).toBeLessThan(50);
    });

    it('a run that has already queried is not stored', async () => {
      const { price, track } = untracked({}, () => track());
      await price(1);
      await app.sql(setPrice(11));
      expect(await price(1)).toBe(11);
    });

    it('a pool whose database was unreachable stores nothing, and begins by itself', async () => {
      const { price, track } = untracked();
      await server.query(`ALTER DATABASE ${name} ALLOW_CONNECTIONS false`);
      await expect(track()).rejects.toThrow('not currently accepting');
      await server.query(`ALTER DATABASE ${name} ALLOW_CONNECTIONS true`);
      await eventually(async () => {
        await price(1);
        expect((await price.explain(1)).isCached).toBe(true);
      });
      await app.sql(setPrice(11));
      expect(await price(1)).toBe(11);
    });

    it('a pool rejected for missing triggers stores nothing until it has them', async () => {
      const { price, track } = untracked();
      await app.sql('DROP SCHEMA cashe CASCADE');
      await expect(track()).rejects.toThrow('install');
      await price(1);
      await app.sql(setPrice(11));
      expect(await price(1)).toBe(11);
      await app.sql(migrationSql({ lockTimeoutMs: NEVER_MS }));
      await eventually(async () => {
        await price(1);
        expect((await price.explain(1)).isCached).toBe(true);
      });
    });

    it('nothing is stored beside a pool of pg-native, whose queries are invisible', async () => {
      class Native extends EventEmitter {
        connect = (done) => done();
        query = (_text, _values, done) => done(null, { rows: [{ price: 10 }] });
        end = (done) => done?.();
      }
      const { price, track } = untracked({ Client: Native });
      await expect(track()).rejects.toThrow('pg-native');
      await price(1);
      expect((await price.explain(1)).reason).toContain('pg-native');
    });
  });
});
