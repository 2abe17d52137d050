// The log's connection is refused or blocked, while those of the pool go on.
import { AsyncLocalStorage } from 'node:async_hooks';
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
import { Client } from 'pg';
import { Application, eventually, PRICE } from '../support/application.js';
import { type Server, startPostgres } from '../support/servers.js';

describe.each([15, 18] as const)('on PostgreSQL %i', (major) => {
  let server: Server;
  let app: Application;
  beforeAll(async () => {
    server = await startPostgres(major);
  });
  afterAll(() => server?.stop());
  beforeEach(async () => {
    app = await Application.create(await server.createDatabase());
  });
  afterEach(() => app.close());

  it("shares all runs but a transaction's", async () => {
    const role = new URL(app.url).pathname.slice(1);
    const { cached, errors, pool, withClient } = await app.instance(
      {},
      { max: 2, idleTimeoutMillis: 0 },
    );
    const held = new AsyncLocalStorage();
    const price = cached(
      'held',
      async () => (await (held.getStore() ?? pool).query(PRICE, [1])).rows[0].price,
    );
    const pids = await withClient((a) => withClient(async (b) => [a.processID, b.processID]));
    await price.warm();
    await server.query(`ALTER ROLE ${role} NOLOGIN`);
    await server.query(`SELECT pg_terminate_backend(pid, 120000) FROM pg_stat_activity
      WHERE usename = '${role}' AND pid NOT IN (${pids})`);

    await pool.query('UPDATE products SET price = 11');
    const { loads } = price.stats();
    const prices = await Promise.all(Array.from({ length: 50 }, () => price()));
    expect([new Set(prices), errors.length]).toEqual([new Set([11]), 1]);
    expect(price.stats().loads - loads).toBeLessThanOrEqual(2);

    await withClient(async (client) => {
      await client.query('BEGIN; UPDATE products SET price = 12');
      // The second call starts the run that the third waits for.
      expect(await Promise.all([price(), held.run(client, price), price()])).toEqual([11, 12, 11]);
      await client.query('ROLLBACK');
    });

    await server.query(`ALTER ROLE ${role} LOGIN`);
    expect(await price.warm()).toBe(11);
  });

  it('starts, and leaves no backends waiting, while a script has locked the log', async () => {
    const running = await app.instance({}, { application_name: 'running' });
    await running.price.warm(1);
    const script = await app.outsider();
    await script.query('BEGIN; LOCK cashe.log_state');
    const starting = app.instance();
    const waiting = `SELECT pid FROM pg_stat_activity
      WHERE application_name = 'running' AND wait_event_type = 'Lock'`;

    // A read that has failed, as when it is abandoned, is repeated with a lock timeout.
    const price = running.price(1);
    await eventually(async () => expect(await app.sql(waiting)).toHaveLength(1));
    await app.sql(`SELECT pg_cancel_backend(pid) FROM (${waiting}) backends`);
    expect(await price).toBe(10);
    expect(await app.sql(waiting)).toEqual([]);

    const started = await starting;
    await started.pool.query('UPDATE products SET price = 11');
    for (const instance of [running, started]) {
      expect(await instance.price(1)).toBe(11);
      expect(instance.errors).toEqual(['another transaction has locked the schema "cashe"']);
    }
    await script.query('ROLLBACK');
    for (const instance of [running, started]) expect(await instance.price.warm(1)).toBe(11);
  });

  it('does not blame another server if the log comes back during a run', async () => {
    let pause: (() => Promise<unknown>) | undefined;
    class PausingClient extends Client {
      override query(config, ...rest) {
        const send = () => super.query(config, ...rest);
        if (pause === undefined || !(config.text ?? config).includes('hasTemporary')) return send();
        const paused = pause();
        pause = undefined;
        return paused.then(send);
      }
    }
    const { price } = await app.instance({}, { Client: PausingClient });
    await price.warm(1);
    await app.sql('ALTER SCHEMA cashe RENAME TO away');
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => {});
    pause = () => app.sql('ALTER SCHEMA away RENAME TO cashe').then(() => price.warm(2));
    expect([await price(1), pause]).toEqual([10, undefined]);
    const warnings = warn.mock.calls.join();
    warn.mockRestore();
    expect(warnings).toContain('no Cashe triggers');
    expect(warnings).not.toContain('another server');
  });
});
