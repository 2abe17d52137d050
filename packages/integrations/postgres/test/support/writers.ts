/** Random programs of a writer, and everything that it can observe while it runs one. */
import type { SeededRandom } from '@cashe/simulator';
import type { Client } from 'pg';

const STEPS = 200;

export const WRITERS_SCHEMA = `
  CREATE TABLE orders (id serial PRIMARY KEY, code text UNIQUE, note text, amount int
    CHECK (amount < 90));
  CREATE TABLE items (id int GENERATED ALWAYS AS IDENTITY, order_id int
    REFERENCES orders ON DELETE CASCADE DEFERRABLE) PARTITION BY HASH (id);
  CREATE TABLE items_0 PARTITION OF items FOR VALUES WITH (MODULUS 2, REMAINDER 0);
  CREATE TABLE items_1 PARTITION OF items FOR VALUES WITH (MODULUS 2, REMAINDER 1);
  CREATE FUNCTION report() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    RAISE NOTICE '% % % %', TG_OP, pg_trigger_depth(), current_setting('search_path'), NEW.id;
    RETURN NULL;
  END $$;
  CREATE TRIGGER report AFTER UPDATE ON orders FOR EACH ROW WHEN (NEW.id % 50 = 1)
    EXECUTE FUNCTION report();`;

export function writerProgram(random: SeededRandom): string[] {
  const next = () => {
    const n = random.below(100);
    return random.pick([
      `INSERT INTO orders (code, amount) VALUES ('${n}', ${n}) RETURNING id`,
      `INSERT INTO orders (code) VALUES ('${n % 5}')
        ON CONFLICT (code) DO UPDATE SET amount = ${n}`,
      "INSERT INTO orders (note) VALUES ('é'); INSERT INTO items (order_id) VALUES (lastval())",
      `INSERT INTO orders (amount) SELECT 1 FROM generate_series(1, ${n > 80 ? 600 : 3})`,
      `UPDATE orders SET amount = amount + ${n % 2} WHERE id % 10 = ${n % 10}`,
      `UPDATE orders SET note = repeat(chr(92) || '''', ${n * n}) WHERE id % 100 = ${n}`,
      `WITH gone AS (DELETE FROM orders WHERE id % 3 = ${n % 3} RETURNING id) SELECT sum(id)
        FROM gone`,
      `MERGE INTO orders USING (VALUES (${n})) v (n) ON id = n WHEN MATCHED THEN DELETE`,
      `DO $$ DECLARE n int; BEGIN UPDATE orders SET amount = ${n} WHERE id % 20 = 0;
        GET DIAGNOSTICS n = ROW_COUNT; RAISE NOTICE '% %', n, FOUND;
      EXCEPTION WHEN check_violation THEN RAISE NOTICE '%', SQLERRM; END $$`,
      random.pick(['BEGIN', 'BEGIN ISOLATION LEVEL SERIALIZABLE', 'SAVEPOINT s']),
      random.pick(['COMMIT', 'COMMIT', 'ROLLBACK', 'ROLLBACK TO s']),
      random.pick([
        'TRUNCATE orders CASCADE',
        'ALTER TABLE orders RENAME note TO remark',
        'ALTER TABLE orders DROP note; ALTER TABLE orders ADD note text',
        'ALTER TABLE orders RENAME remark TO note',
        'ALTER TABLE orders ALTER id TYPE bigint',
        'SET CONSTRAINTS ALL DEFERRED',
      ]),
      random.pick([
        'SET search_path = public, pg_catalog',
        'SET standard_conforming_strings = off; SET backslash_quote = off',
        'SET array_nulls = off; SET transform_null_equals = on',
        "SET bytea_output = escape; SET plpgsql.extra_warnings = 'all'",
        'DISCARD SEQUENCES',
        'RESET ALL',
      ]),
    ]);
  };
  // pg_settings lists PL/pgSQL's settings only once it is loaded, as it is by any such trigger.
  return ['SELECT setseed(0.5); DO $$ BEGIN END $$', ...Array.from({ length: STEPS }, next)];
}

const STATE = `SELECT random(), current_user = session_user AS is_itself,
  (SELECT count(*) FROM orders) AS orders, (SELECT last_value FROM orders_id_seq),
  (SELECT string_agg(name || setting, ' ' ORDER BY name) FROM pg_settings
    WHERE source = 'session')`;

export async function observe(client: Client, program: readonly string[]): Promise<unknown[]> {
  let notices: unknown[] = [];
  client.on('notice', ({ message }) => notices.push(message));
  const outcome = (text: string) =>
    client.query(text).then(
      (results) => [results].flat().map(({ command, rowCount, rows }) => [command, rowCount, rows]),
      ({ code, message }) => [code, message],
    );
  const steps = [];
  for (const text of program) {
    notices = [];
    const result = await outcome(text);
    steps.push([text, result, notices, await outcome(STATE), await outcome('SELECT lastval()')]);
  }
  return steps;
}
