// A database that 0.11.0 to 0.15.0 has installed keeps working, and `install` upgrades all of it.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { migrationSql } from '../../src/index.js';
import { Application, eventually, NEVER_MS, PRODUCTS } from '../support/application.js';
import {
  asRole,
  command,
  definitions,
  releasedMigration,
  runProgram,
} from '../support/installation.js';
import { type Server, startPostgres } from '../support/servers.js';

const TABLES = `${PRODUCTS} GRANT ALL ON products TO pool;
  CREATE TABLE events (id int PRIMARY KEY) PARTITION BY LIST (id);`;
const install = (options = {}) => migrationSql({ lockTimeoutMs: NEVER_MS, ...options });
const update = (id: number) => `UPDATE products SET price = price + 1 WHERE id = ${id};`;

describe.each([
  ['0.11.0', 15, 2],
  ['0.11.0', 18, 2],
  ['0.12.0 to 0.14.0', 18, '2-0.12.0'],
  ['0.15.0', 18, '2-0.15.0'],
] as const)('%s on PostgreSQL %i', (release, major, fixture) => {
  const RELEASED = releasedMigration(fixture);
  let server: Server;
  let app: Application;

  async function expectExactCaching({ price }) {
    await eventually(() => price.warm(2));
    const before = await price.warm(1);
    await app.sql(update(1));
    expect([await price(1), await price.isHit(2)]).toEqual([before + 1, true]);
  }

  beforeAll(async () => {
    server = await startPostgres(major);
    await server.query('CREATE ROLE pool LOGIN');
  });
  afterAll(() => server?.stop());
  beforeEach(async () => {
    app = new Application(await server.createDatabase());
    await app.sql(`${TABLES} ${RELEASED} SELECT cashe.allow('pool')`);
  });
  afterEach(() => app.close());

  it('caches before and after an upgrade under load, and after the old migration', async () => {
    const instance = await app.instance({}, { connectionString: asRole('pool', app.url) });
    await expectExactCaching(instance);
    expect(await command(await app.outsider(), 'check')).toMatchObject({ ok: true });
    await app.sql('CREATE INDEX ON products (price)');
    let isUpgrading = true;
    const write = async (id: number) => {
      const writer = await app.outsider();
      for (let price = 10 * id + 1; isUpgrading; price++) {
        await writer.query(update(id));
        expect(await instance.price(id)).toBe(price);
      }
    };
    const upgrade = async () => {
      await eventually(async () => expect(await instance.price(3)).toBeGreaterThan(35));
      await app.sql(install()).finally(() => {
        isUpgrading = false;
      });
    };
    await Promise.all([write(3), write(4), upgrade()]);
    await expectExactCaching(instance);
    const upgraded = await definitions(server, app.url);
    await app.sql(RELEASED);
    expect(await definitions(server, app.url)).toEqual(upgraded);
    await expectExactCaching(instance);
  });

  it('ends up with the definitions of a new installation, also for unnamed tables', async () => {
    await app.sql("SELECT cashe.track_keys('products', '{price}', '{}')");
    await app.sql(install({ tables: [] }), asRole('postgres', app.url));
    const url = await server.createDatabase();
    await app.sql(TABLES + install({ keys: ['products.price'] }), url);
    // Triggers and their functions keep their names, by which older dumps refer to them.
    const unnamed = async (one: string) =>
      (await definitions(server, one, '-Ox'))
        .filter((line) => !line.startsWith('-- Name'))
        .map((line) => line.replace(/(\w+\.)?cashe_(log|rows|truncate)_\w+/g, '$2'))
        .sort();
    expect(await unnamed(app.url)).toEqual(await unnamed(url));
  });

  it('upgrades a table whose key column is gone', async () => {
    await app.sql(`ALTER TABLE products DROP code; ${install({ tables: [] })}`);
    const { price } = await app.instance();
    await price.warm(50);
    await app.sql('UPDATE products SET id = 50 WHERE id = 1');
    expect(await price(50)).toBe(10);
  });

  // Later releases have neither the materialized view nor the sequences' fault.
  if (release === '0.11.0') {
    it('repairs a dropped secret, and the sequences that a promotion has zeroed', async () => {
      await app.sql('DROP MATERIALIZED VIEW cashe.secret');
      expect(await command(await app.outsider(), 'check')).toMatchObject({ ok: false });
      const files = await app.sql(
        "SELECT pg_relation_filepath(oid) AS path FROM pg_class WHERE relkind = 'S'",
      );
      await server.query('CHECKPOINT');
      await server.crash();
      for (const { path } of files)
        writeFileSync(join(server.directory, 'data', `${path}_init`), Buffer.alloc(8192));
      await server.start();
      await expect(app.sql(update(1))).rejects.toThrow('bad magic number');
      await app.sql(install());
      await expectExactCaching(await app.instance());
    });
  }

  it('restores its dump of only data after the upgrade', async () => {
    const file = join(server.directory, 'dump');
    await app.sql("SELECT setval('cashe.log_gap', -5), cashe.maintain(true)");
    await app.sql(update(1));
    await runProgram(server, 'pg_dump', '-Fc', '-a', '-f', file, app.url);
    await app.sql(`${install()} TRUNCATE products`);
    await runProgram(server, 'pg_restore', '-1', '-d', app.url, file);
    await expectExactCaching(await app.instance());
  });

  it('lets a second owner deploy before the first has upgraded', async () => {
    await app.sql('GRANT CREATE ON SCHEMA public TO pool');
    await app.sql(`CREATE TABLE own (id int); ${install()}`, asRole('pool', app.url));
    expect(await app.sql("SELECT FROM cashe.tracked WHERE name = 'public.own'")).toHaveLength(1);
  });
});
