// Resolves the names of columns as PostgreSQL does, or gives up where it cannot be sure.
import type { CommonTableExpr, Node } from 'libpg-query';
import type { Budget } from './budget.js';
import type { Fact, Origin, Scan } from './model.js';
import { namesOf } from './syntax.js';

/** Without a name, it stands for any number of columns that could have any names. */
export interface Column {
  readonly name?: string | undefined;
  readonly origin?: Origin | undefined;
  /** Whether it is known to hold a date or a time. */
  readonly isTemporal?: boolean;
}

/** What a subquery or an item of a FROM list produces. */
export interface Rows {
  readonly columns: readonly Column[];
  /** The scans to which a condition on these rows can be pushed down. */
  readonly filterable: readonly Scan[];
  /** What holds for the rows of outer queries if there is any row at all. */
  readonly factsIfAny?: readonly Fact[];
}

export interface FromItem extends Rows {
  /** The names that can qualify a column. A join has several. */
  readonly ranges: readonly Range[];
}

interface Range {
  readonly name: string | undefined;
  readonly schema?: string | undefined;
  readonly columns: readonly Column[];
}

export interface Cte {
  readonly definition: CommonTableExpr;
  readonly scope: Scope;
}

export interface Scope {
  readonly items: readonly FromItem[];
  /** A later one hides an earlier one of the same name. */
  readonly ctes: readonly Cte[];
  readonly budget: Budget;
  readonly outer?: Scope;
}

export const unknownRows: Rows = { columns: [{}], filterable: [] };

/** The columns of `*`, `table.*` or `schema.table.*`. */
export function columnsOf(qualifiers: readonly string[], scope: Scope): readonly Column[] {
  const { items, budget } = scope;
  if (qualifiers.length === 0) return budget.concat(items, ({ columns }) => columns);
  const [name, schema] = qualifiers.toReversed();
  const range = budget
    .concat(items, ({ ranges }) => ranges)
    .find((one) => one.name === name && (schema === undefined || one.schema === schema));
  return range?.columns ?? (scope.outer ? columnsOf(qualifiers, scope.outer) : unknownRows.columns);
}

export function findColumn(names: readonly string[], scope: Scope): Column | undefined {
  const columns = columnsOf(names.slice(0, -1), scope);
  // If a second column has the same name, PostgreSQL rejects the query.
  const found = scope.budget.pass(columns).find(({ name }) => name === names.at(-1));
  if (found || names.length > 1 || hasUnknown(columns)) return found;
  return scope.outer && findColumn(names, scope.outer);
}

export function hasUnknown(columns: readonly Column[]): boolean {
  return columns.some(({ name }) => name === undefined);
}

/** Applies a list of column aliases, as in `AS t (a, b)`. */
export function renamed({ columns, filterable }: Rows, aliases: readonly Node[] = []): Rows {
  const names = namesOf(aliases);
  return {
    filterable,
    columns: hasUnknown(columns.slice(0, names.length))
      ? [...names.map((name) => ({ name })), ...unknownRows.columns]
      : columns.map((column, index) => ({ ...column, name: names[index] ?? column.name })),
  };
}
