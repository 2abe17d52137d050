import fc from 'fast-check';
import { Routines } from '../../src/analysis/routines.js';

it.each([
  ['INSERT INTO t VALUES (1) ON CONFLICT DO NOTHING', false, false],
  ['INSERT INTO t VALUES (1) ON CONFLICT (id) DO\n UPDATE SET created = 1', false, false],
  ['BEGIN\n  -- Create the order.\n  RETURN 1; END', false, false],
  ["SELECT '\n-- '; DROP TABLE t\n", true, true],
  ['/*\n-- */ DROP TABLE t\n', true, true],
  ['BEGIN EXECUTE command; END', true, true],
  ['DO $$ run() $$ LANGUAGE plperl', true, true],
  ['SET ROLE clerk', false, true],
  [null, true, true],
])('the body %j may change the schema: %s; the session: %s', (source, schema, session) => {
  const routines = new Routines([['f', source]]);
  const texts = ['SELECT app.F ()', 'EXECUTE prepared_call', 'SELECT g(f_1)'];
  expect(texts.map((text) => routines.mayChangeSchema(text))).toEqual([schema, schema, false]);
  expect(routines.mayChangeSession).toBe(session);
});

it('suspects exactly the functions from which calls lead to DDL', () => {
  const routine = fc.record({ hasDdl: fc.boolean(), calls: fc.array(fc.nat(7), { maxLength: 2 }) });
  fc.assert(
    fc.property(fc.array(routine, { minLength: 8, maxLength: 8 }), (all) => {
      const body = ({ hasDdl, calls }) =>
        `SELECT ${calls.map((n) => `f${n}()`)}; ${hasDdl ? 'DROP TABLE t' : ''}`;
      const reaches = (n, depth = 0) =>
        all[n].hasDdl || (depth < 8 && all[n].calls.some((next) => reaches(next, depth + 1)));
      const routines = new Routines(all.map((one, n) => [`f${n}`, body(one)]));
      for (const n of all.keys()) expect(routines.mayChangeSchema(`CALL f${n}()`)).toBe(reaches(n));
    }),
  );
});

it('finds a function of any name', () => {
  fc.assert(
    fc.property(fc.string({ unit: fc.constantFrom(...'aZ_1$ ".é表'), minLength: 1 }), (name) => {
      const call = `SELECT "${name.replaceAll('"', '""')}"()`;
      expect(new Routines([[name, 'DROP TABLE t']]).mayChangeSchema(call)).toBe(true);
    }),
  );
});
