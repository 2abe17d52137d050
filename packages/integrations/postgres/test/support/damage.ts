/**
 * Damage to Cashe's objects fails no write and leaves nothing stale. `check` reports it, `install`
 * repairs it, and `uninstall` succeeds. The cases are generated from the catalog.
 */
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { Client } from 'pg';
import { Application, eventually, PRODUCTS } from './application.js';
import { asRole, command } from './installation.js';
import { type Server, startPostgres } from './servers.js';

const OBJECTS = `SELECT upper(type) AS kind, identity, owner::regrole::text, definition FROM (
    SELECT tableoid, oid, relowner AS owner,
      concat(relpersistence, relnatts, relchecks, relforcerowsecurity) AS definition
    FROM pg_class WHERE relnamespace = to_regnamespace('cashe') AND relname !~ '_pkey$'
    UNION ALL SELECT tableoid, oid, proowner, md5(pg_get_functiondef(oid)) FROM pg_proc
    WHERE oid::regproc::text ~ '^cashe'
    UNION ALL SELECT tableoid, oid, NULL, tgenabled::text FROM pg_trigger
    UNION ALL SELECT tableoid, oid, NULL, NULL FROM pg_namespace WHERE nspname = 'cashe'
  ) objects, pg_identify_object(tableoid, oid, 0) ORDER BY 1, 2`;

const DROP = 'DROP $kind IF EXISTS $name CASCADE';
const GIVE_AWAY = 'ALTER $kind $name OWNER TO stranger';
const rights = (kind: string): string[] => [
  GIVE_AWAY,
  `REVOKE ALL ON ${kind} $name FROM $owner, PUBLIC`,
  `GRANT ALL ON ${kind} $name TO PUBLIC`,
];
const SCRIPTS: Record<string, string[]> = {
  SCHEMA: [DROP, ...rights('SCHEMA')],
  TABLE: [
    ...[DROP, ...rights('TABLE'), 'TRUNCATE $name', 'DELETE FROM $name', 'ANALYZE $name'],
    'ALTER TABLE $name ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY',
    'ALTER TABLE $name DISABLE TRIGGER ALL',
  ],
  SEQUENCE: [
    ...[DROP, ...rights('SEQUENCE'), 'ALTER SEQUENCE $name RESTART'],
    "SELECT setval('$name', 9223372036854775807)",
    'ALTER SEQUENCE $name AS smallint RESTART',
  ],
  VIEW: [DROP, ...rights('TABLE')],
  INDEX: [DROP, 'REINDEX INDEX $name'],
  FUNCTION: [DROP, ...rights('FUNCTION'), 'ALTER FUNCTION $name SECURITY INVOKER'],
  TRIGGER: [DROP],
};
const LOG_CHANGES = [
  'DELETE FROM cashe.log',
  'ALTER TABLE cashe.log ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY',
  'ALTER TABLE cashe.log DROP names',
  'ALTER TABLE cashe.log ADD CHECK (false) NOT VALID',
  'TRUNCATE cashe.log; ALTER TABLE cashe.log ADD tenant int NOT NULL',
  'TRUNCATE cashe.log; ALTER TABLE cashe.log ADD PRIMARY KEY (xid)',
  'CREATE RULE skip AS ON INSERT TO cashe.log DO INSTEAD NOTHING',
  `CREATE TRIGGER audit BEFORE INSERT ON cashe.log
    FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()`,
];
const OPTIONS = { tables: ['products'] };
const raise = (id: number): string => `UPDATE products SET price = price + 1 WHERE id = ${id}`;
const BULK = `INSERT INTO products SELECT generate_series(100, 400);
  DELETE FROM products WHERE id >= 100`;

/** `choose` gets the scripts for all objects of a kind, and those for single objects. */
export function describeDamage(
  choose: (forKinds: string[], forObjects: string[], major: number) => string[],
): void {
  describe.each([15, 18] as const)('on PostgreSQL %i', (major) => {
    let server: Server;
    let app: Application;
    let [admin, owner, writer]: Client[] = [];
    const objects = async () => (await admin.query(OBJECTS)).rows;
    const succeeds = async (client: Client, name, options?) =>
      expect(await command(client, name, options)).toEqual({
        ok: true,
        output: expect.any(String),
      });

    beforeAll(async () => {
      server = await startPostgres(major);
      await server.query('CREATE ROLE stranger; CREATE ROLE writer LOGIN');
      app = new Application(await server.createDatabase());
      await app.sql(`${PRODUCTS} GRANT ALL ON products TO writer`);
      owner = await app.outsider();
      admin = await app.outsider(asRole('postgres', app.url));
      writer = await app.outsider(asRole('writer', app.url));
    });
    afterAll(async () => {
      await app?.close();
      await server?.stop();
    });

    async function survive(script: string, { price, pool }): Promise<void> {
      const expectExactCaching = async () => {
        // DDL ends the pause that follows a failed read of the log.
        await pool.query('DROP TABLE IF EXISTS nothing');
        await eventually(() => price.warm(2));
        const before = await price.warm(1);
        await writer.query(raise(1));
        expect([await price(1), await price.isHit(2)]).toEqual([before + 1, true]);
      };
      const repairer = script.includes('OWNER TO') ? admin : owner;
      const intact = await objects();
      await expectExactCaching();
      let expected = await price.warm(1);
      await writer.query(raise(1));
      await admin.query(script);
      expect(await price(1)).toBe(++expected);
      await writer.query(raise(1));
      expect(await price(1)).toBe(++expected);
      await app.sql(`${BULK}; ${raise(1)}`, asRole('writer', app.url));
      expect(await price(1)).toBe(++expected);

      if ((await command(owner, 'check')).ok) {
        expect(script).not.toMatch(/^(DROP|REVOKE)|OWNER TO/);
        await expectExactCaching();
      }
      await admin.query('BEGIN');
      await succeeds(admin, 'uninstall');
      expect(await objects()).toEqual([]);
      await admin.query('ROLLBACK');

      await succeeds(repairer, 'install', OPTIONS);
      await succeeds(owner, 'check');
      expect(await objects()).toEqual(intact);
      await expectExactCaching();
    }

    it('survives what maintenance scripts do', async () => {
      await succeeds(owner, 'install');
      const all = await objects();
      expect(new Set(all.map(({ kind }) => kind))).toEqual(new Set(Object.keys(SCRIPTS)));
      const groups = Object.entries(SCRIPTS).flatMap(([kind, scripts]) =>
        scripts.map((script) =>
          all
            .filter((one) => one.kind === kind)
            .map(({ identity }) =>
              script
                .replace('$kind', kind)
                .replace('$name', identity)
                .replace('$owner', owner.user),
            ),
        ),
      );
      const forKinds = [...groups.map((group) => group.join(';')), ...LOG_CHANGES];
      const instance = await app.instance({ maxLagMs: 0 });
      for (const script of choose(forKinds, groups.flat(), major)) {
        await survive(script, instance).catch((error) => {
          throw new Error(`after ${script.slice(0, 200)}: ${error.stack} ${error.where ?? ''}`);
        });
        await succeeds(admin, 'uninstall');
        await succeeds(owner, 'install');
      }
    });

    it.each(['TABLE cashe.log', 'SEQUENCE cashe.log_rows'])(
      'completes a write that has waited for DROP %s',
      async (object) => {
        await succeeds(owner, 'install');
        await admin.query(`BEGIN; DROP ${object} CASCADE`);
        const write = writer.query(BULK);
        const waiting = 'SELECT FROM pg_locks WHERE NOT granted';
        await eventually(async () => expect((await admin.query(waiting)).rowCount).toBe(1));
        await Promise.all([admin.query('COMMIT'), write]);
      },
    );

    it('notices a write during damage that was undone before the next read', async () => {
      await succeeds(owner, 'install');
      const { price } = await app.instance({ maxLagMs: 0 });
      const before = await price.warm(1);
      await owner.query('REVOKE ALL ON cashe.log, cashe.log_gap FROM CURRENT_USER');
      await writer.query(raise(1));
      await owner.query('GRANT ALL ON cashe.log, cashe.log_gap TO CURRENT_USER');
      expect(await price(1)).toBe(before + 1);
    });
  });
}
