import fc from 'fast-check';
import { Classifier } from '../../src/analysis/statements.js';

let classifier: Classifier;
beforeAll(() => {
  classifier = new Classifier();
});

it.each([
  ['', ''],
  ['-- nothing', ''],
  ["SELECT count(*), pg_catalog.lower('; DELETE') FROM t", 'read'],
  ['VALUES (1); TABLE t', 'read read'],
  ['SELECT place_order(1)', 'call'],
  ['SELECT shop.lower(name) FROM t', 'call'],
  ['SELECT 1 UNION SELECT * FROM place_order(1)', 'call'],
  ['WITH gone AS (DELETE FROM t RETURNING *) SELECT * FROM gone', 'write'],
  ['/* first */ UPDATE t SET a = 1', 'write'],
  ['update t set a = 1; commit', 'write commit'],
  ['TRUNCATE t; COPY t FROM STDIN; CALL p(); EXECUTE p', 'write write write write'],
  ["EXPLAIN ANALYZE DELETE FROM t; COMMIT PREPARED 'a'", 'write write'],
  ['START TRANSACTION; SAVEPOINT a; ROLLBACK TO a; END', 'begin savepoint savepoint commit'],
  ['BEGIN; COMMIT AND CHAIN; ABORT', 'begin chain rollback'],
  ['SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SET lock_timeout = 5', 'neutral neutral'],
  ["SET TRANSACTION SNAPSHOT 'a'; SET LOCAL ROLE a", 'local local'],
  ["SET ROLE a; SET SCHEMA 'a'; SET TIME ZONE 'UTC'; RESET ALL", 'session session session session'],
  ["SELECT set_config('role', $1, true)", 'local'],
  ['SELECT set_config($1, $2, $3)', 'session'],
  ["UPDATE t SET a = set_config('role', 'a', false)", 'session'],
  ['CREATE TEMP TABLE t (); CREATE TABLE pg_temp.t ()', 'session session'],
  ['SELECT 1 INTO TEMP t; SELECT 1 INTO t UNION SELECT 2', 'session ddl'],
  ['DISCARD ALL; DISCARD PLANS; SHOW ALL; LOCK t', 'discard other other other'],
  ['ALTER TABLE t DROP a; DO $$ BEGIN END $$', 'ddl ddl'],
  ['SELEC 1', 'ddl'],
])('classifies %j as %j', (text, kinds) => {
  expect(classifier.kindsOf(text).join(' ')).toBe(kinds);
});

it('never takes a text that ends with a write for reads alone', () => {
  const part = fc.constantFrom('SELECT', '1', '(', ')', ';', "'", '"', '$$', '/*', '*/', '--', 'é');
  fc.assert(
    fc.property(fc.array(part), (parts) => {
      const kinds = classifier.kindsOf(`${parts.join(' ')}\n; DELETE FROM t`);
      expect(kinds.at(-1)).toMatch(/write|ddl/);
    }),
  );
});

it('keeps working after a text that is nested too deeply', () => {
  expect(classifier.kindsOf(`SELECT 1${'+1'.repeat(50_000)}`)).toEqual(['ddl']);
  expect(classifier.kindsOf('SELECT 2')).toEqual(['read']);
});
