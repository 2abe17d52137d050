// `trackClients` with plain clients, and a start without a database. Real pools are in `orms`.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  jest,
} from '@jest/globals';
import { Client, type ClientConfig } from 'pg';
import {
  type TrackClientsOptions,
  trackClients,
  trackKnex,
  trackSequelize,
} from '../../src/index.js';
import { Application, eventually, PRICE } from '../support/application.js';
import { type Server, startPostgres, startProxy } from '../support/servers.js';

const UPDATE = 'UPDATE products SET price = 11 WHERE id = 1';
let server: Server;
let app: Application;
let name: string;

beforeAll(async () => {
  server = await startPostgres(18);
  const rules = 'local all +guarded scram-sha-256\nlocal all all trust\n';
  writeFileSync(join(server.directory, 'data/pg_hba.conf'), rules);
  await server.query('CREATE ROLE guarded; SELECT pg_reload_conf()');
});
afterAll(() => server?.stop());
beforeEach(async () => {
  app = await Application.create(await server.createDatabase());
  name = new URL(app.url).pathname.slice(1);
});
afterEach(() => app.close());

const configOf = (config?: ClientConfig): ClientConfig => ({
  host: server.directory,
  port: 5432,
  user: name,
  database: name,
  ...config,
});

/** Its queries use the newest client. */
function instance(options?: TrackClientsOptions) {
  const hook = app.hook(options);
  let newest: Client;
  async function connect(config?: ClientConfig, setup = ''): Promise<Client> {
    const client = new Client(configOf(config)).on('error', () => {});
    await client.connect();
    app.onClose(() => client.end());
    await client.query(setup);
    await hook.track(client);
    newest = client;
    return client;
  }
  const price = hook.cached('price', async (id) => (await newest.query(PRICE, [id])).rows[0].price);
  return { ...hook, connect, price };
}

describe("the log's connection", () => {
  const setPassword = (password: string) =>
    server.query(`GRANT guarded TO ${name}; ALTER ROLE ${name} PASSWORD '${password}'`);
  const disconnectLog = () =>
    server.query(`SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
      WHERE usename = '${name}' AND query LIKE '%cashe.%'`);

  it('has the password of the newest client, and gives no hit with an expired one', async () => {
    const { connect, errors, price } = instance();
    await setPassword('first');
    const client = await connect({ password: async () => 'first' });
    await price.warm(1);
    await setPassword('second');
    await disconnectLog();
    await server.query(UPDATE, server.urlOf(name));
    expect([await price(1), await price.isHit(1)]).toEqual([11, false]);
    expect(errors).toEqual([expect.stringMatching(/password.*the option connection$/)]);
    await client.end();
    await connect({ password: 'second' });
    expect(await price.warm(1)).toBe(11);
  });

  it('stops the hits if an expired password hides where an empty pool would go', async () => {
    const { connect, errors, price } = instance();
    await setPassword('first');
    const client = await connect({ password: 'first' });
    await price.warm(1);
    await setPassword('second');
    await client.end();
    // Only a miss uses the closed client.
    await eventually(() => expect(price(1)).rejects.toThrow('not queryable'));
    expect(errors).toHaveLength(1);
  });

  it('takes its settings from the option connection each time', async () => {
    let password = 'first';
    const { connect, errors, price } = instance({ connection: async () => configOf({ password }) });
    await setPassword(password);
    await connect({ password });
    await price.warm(1);
    password = 'second';
    await setPassword(password);
    await disconnectLog();
    expect([await price.isHit(1), errors]).toEqual([true, []]);
  });

  it('gives no hit while that option fails, or leads to another database', async () => {
    const other = await Application.create(await server.createDatabase());
    app.onClose(() => other.close());
    const failing = () => Promise.reject(new TypeError('fetch failed'));
    for (const connection of [failing, () => ({ connectionString: other.url })]) {
      const { connect, errors, price } = instance({ connection });
      await connect();
      expect(await price.whyNotCached(1)).toMatch(/fetch failed|another server/);
      expect(errors).toHaveLength(1);
    }
  });

  it("has the clients' TLS settings, including a private key", async () => {
    const request = 'req -x509 -newkey ed25519 -nodes -keyout - -subj /CN=db';
    const pem = execFileSync('openssl', request.split(' '), { stdio: 'pipe', encoding: 'utf8' });
    const files = { ca: pem, cert: pem, key: pem };
    const proxy = await startProxy(server, { ...files, requestCert: true });
    app.onClose(async () => proxy.close());
    const { connect, price } = instance();
    await connect({ ...proxy.address, ssl: { ...files, checkServerIdentity: () => undefined } });
    await price(1);
    expect(await price.isHit(1)).toBe(true);
  });
});

it('expects the settings of the first client', async () => {
  const { connect, price } = instance();
  await connect({}, "SET TIME ZONE 'Asia/Tokyo'");
  await price.warm(1);
  await connect();
  expect(await price.whyNotCached(2)).toMatch(/changed TimeZone/);
});

it('releases only a few calls of a slow function beside an idle transaction', async () => {
  const { cached, connect } = instance();
  await (await connect()).query('BEGIN');
  const ends: (() => void)[] = [];
  let isSlow = true;
  const slow = cached('slow', () => isSlow && new Promise((resolve) => ends.push(resolve)));
  const calls = Array.from({ length: 50 }, () => slow());
  await eventually(async () => expect(ends.length).toBeGreaterThan(1));
  isSlow = false;
  expect(ends.length).toBeLessThan(25);
  for (const end of ends) end();
  await Promise.all(calls);
});

it('stores no run that begins while it cannot see the requests for a connection', async () => {
  const { cached, track } = app.hook({}, true);
  const knex = { client: { acquireConnection() {} } };
  const fallback = cached('fallback', (completes) => completes && Boolean(trackKnex(track, knex)));
  expect(await fallback.whyNotCached(false)).toContain('call trackKnex or trackSequelize');
  expect([await fallback.isHit(true), await fallback.isHit(true)]).toEqual([false, false]);
  expect(await fallback.isHit(true)).toBe(true);
});

it('closes the client of another hook, because the pool drops it', async () => {
  const client = await instance().connect();
  await expect(instance().track(client)).rejects.toThrow('another hook');
  await expect(client.query('SELECT 1')).rejects.toThrow('closed');
});

it('closes a client of pg-native', async () => {
  const native = { end: jest.fn() };
  expect(await new Promise((done) => instance().track(native, done))).toBeInstanceOf(TypeError);
  expect(native.end).toHaveBeenCalledTimes(1);
});

it('closes a client whose inspection fails, because the pool does not', async () => {
  const client = new Client(configOf());
  await client.connect();
  app.onClose(() => client.end());
  await expect(client.query('BEGIN; SELECT 1 / 0')).rejects.toThrow('division by zero');
  await expect(instance().track(client)).rejects.toThrow('transaction is aborted');
  await expect(client.query('ROLLBACK')).rejects.toThrow('closed');
});

it('explains wrong calls', async () => {
  const { cashe, connect, track } = instance();
  expect(() => trackClients({})).toThrow('must be a Cashe client');
  expect(() => trackClients(cashe, { connection: app.url })).toThrow('must be a function');
  expect(() => trackClients(cashe, { wait: 1 })).toThrow('trackClients has no option "wait"');
  expect(() => trackClients(cashe, { requireInstall: true })).toThrow('no option "requireInstall"');
  expect(() => trackKnex(track, {})).toThrow('must be a Knex instance');
  expect(() => trackSequelize(track, null)).toThrow('must be a Sequelize instance');
  const knex = { client: { acquireConnection() {} } };
  expect(() => trackKnex(cashe, knex)).toThrow('must be the result of trackClients');
  await expect(track({})).rejects.toThrow('needs a client of pg');
  expect(await new Promise((done) => track({}, done))).toBeInstanceOf(TypeError);
  await expect(track(new Client())).rejects.toThrow('needs a connected client');
  const client = await connect();
  await track(client);
  await expect(instance().track(client)).rejects.toThrow('another hook');
});

describe('trackPool with requireDatabase: false', () => {
  it('serves and stores nothing until the database is up', async () => {
    await (await app.instance()).price.warm(1);
    await app.sql(UPDATE);
    const proxy = await startProxy(undefined);
    app.onClose(async () => proxy.close());
    const config = configOf({ ...proxy.address, connectionString: undefined });
    const { errors, price } = await app.instance({ requireDatabase: false }, config);
    await expect(price(1)).rejects.toThrow();
    proxy.target = server;
    expect([await price(1), await price(2)]).toEqual([11, 20]);
    await app.sql('UPDATE products SET price = 21 WHERE id = 2');
    expect([await price.warm(2), errors.length]).toEqual([21, 1]);
  });

  it('shares no run until then, because its session is unchecked', async () => {
    const proxy = await startProxy(undefined);
    app.onClose(async () => proxy.close());
    const config = configOf({ ...proxy.address, connectionString: undefined });
    const { cached, pool } = await app.instance({ requireDatabase: false }, config);
    let runs = 0;
    const run = cached('run', async () => [++runs, (await pool.query(PRICE, [1])).rowCount]);
    proxy.target = server;
    expect(new Set((await Promise.all([run(), run(), run()])).map(([n]) => n)).size).toBe(3);
  });

  it('does not wait for a database that hangs', async () => {
    let respond = (): void => {};
    const responded = new Promise<void>((resolve) => {
      respond = resolve;
    });
    class Hanging extends Client {
      override connect(callback) {
        void responded.then(() => super.connect(callback));
      }
    }
    const options = { requireDatabase: false, waitMs: 500 };
    const { price } = await app.instance(options, { Client: Hanging });
    respond();
    expect(await price.warm(1)).toBe(10);
  });
});
