/** Mutants (deliberate bugs) in how @cashe/postgres matches queries with changed rows. */
import type { Mutant } from './mutant.js';

const pruned = { test: 'need only the rows that they depend on, in PGlite', isSimulated: false };
const played = { test: 'generated queries return from the cache what PGlite', isSimulated: false };

export const sqlMutants: readonly Mutant[] = [
  {
    ...pruned,
    name: 'sql-left-join-filtered',
    breaks: 'ON filters the side that a left join preserves',
    find: 'if (!keepsLeft) pushDown(',
    put: 'pushDown(',
  },
  {
    ...pruned,
    name: 'sql-right-join-filtered',
    breaks: 'ON filters the side that a right join preserves',
    find: 'if (!keepsRight) pushDown(',
    put: 'pushDown(',
  },
  {
    ...pruned,
    name: 'sql-filter-below-limit',
    breaks: 'a condition is pushed below a LIMIT or a window function',
    find: 'mixesRows ? [] : filterable',
    put: 'filterable',
  },
  {
    ...pruned,
    name: 'sql-or-as-and',
    breaks: 'one branch of an OR filters a scan',
    find: "node.BoolExpr.boolop === 'AND_EXPR'",
    put: 'true',
  },
  {
    ...pruned,
    name: 'sql-not-ignored',
    breaks: 'a negated equality filters a scan',
    find: "|| node.BoolExpr.boolop === 'NOT_EXPR'",
    put: '',
  },
  {
    ...pruned,
    name: 'sql-not-false-is-false',
    breaks: 'the negation of a false condition counts as false',
    find: "'boolean' ? !truth : truth",
    put: "'boolean' ? truth : truth",
  },
  {
    ...pruned,
    name: 'sql-any-operator',
    breaks: 'every comparison counts as an equality',
    find: "|| namesOf(name).join() !== '='",
    put: '',
  },
  {
    ...pruned,
    name: 'sql-exists-aggregate',
    breaks: 'EXISTS filters by an aggregate, which always has a row',
    find: 'mayAggregate ? [] : facts',
    put: 'facts',
  },
  {
    ...pruned,
    name: 'sql-union-half-read',
    breaks: "a set operation's second branch is not analyzed",
    find: 'this.#select(rarg, outer);',
    put: ';',
  },
  {
    ...pruned,
    name: 'sql-aliases-ignored',
    breaks: 'a list of column aliases renames nothing',
    find: 'names[index] ?? column.name',
    put: 'column.name',
  },
  {
    ...pruned,
    name: 'sql-children-missed',
    breaks: 'a result does not depend on inheriting tables',
    find: 'ARRAY(SELECT name FROM members)',
    put: 'ARRAY(SELECT name FROM members WHERE oid = own.oid)',
  },
  {
    ...pruned,
    name: 'sql-untagged-column',
    breaks: 'a result depends on a column that no trigger tags',
    find: 'isKey(term.column) ? sourcesOf(term) : undefined',
    put: 'sourcesOf(term)',
  },
  {
    ...pruned,
    name: 'sql-spelling-kept',
    breaks: "'07' and 7 have different tags",
    find: 'kind && canonicalValue(kind, value)',
    put: 'kind && canonicalValue(kind, value) && String(value)',
  },
  {
    ...pruned,
    name: 'sql-first-key-only',
    breaks: 'a join depends on only one of its keys',
    find: 'joinedRowsMax + 1',
    put: '1',
  },
  {
    ...pruned,
    name: 'sql-function-trusted',
    breaks: 'a function that reads a table is trusted',
    find: 'this.#vocabulary.checkFunction(names);',
    put: ';',
  },
  {
    ...pruned,
    name: 'sql-never-narrow',
    breaks: 'every result depends on whole tables',
    find: 'if (best === undefined) break; steps.set(',
    put: 'break; steps.set(',
  },
  {
    ...pruned,
    name: 'sql-wrong-side-rejects',
    breaks: 'a filter on the preserved side makes an outer join an inner one',
    find: 'of nullable.filterable)',
    put: 'of preserved)',
  },
  {
    ...played,
    name: 'sql-old-value-untagged',
    breaks: 'a trigger tags only the new values of a row',
    find: "digestOf('OLD')",
    put: "digestOf('NEW')",
  },
];
