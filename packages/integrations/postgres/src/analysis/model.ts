// The terms in which a query is described. See docs/internals/postgres.md#analyzing-queries.
import type { ColumnKind } from '../tags.js';
import type { Relation, TableColumn } from './catalog.js';
import type { ParameterTest } from './constants.js';

/** One mention of a table. A view or a CTE has separate scans each time that it is mentioned. */
export interface Scan {
  readonly table: Relation;
  /** Each of these holds by itself, so a plan may choose any one. */
  readonly filters: Filter[];
  /** The outer joins that can put nulls in place of its rows, with the scans that they preserve. */
  readonly outerJoins: { readonly facts: readonly Fact[]; readonly preserved: readonly Scan[] }[];
}

/** Only the rows that meet at least one of these terms can affect the result. It may be empty. */
export type Filter = readonly Term[];

export interface Term {
  readonly column: TableColumn;
  readonly equals: Operand;
}

export type Operand =
  | { readonly constant: string | null }
  | { readonly parameter: number; readonly isArray: boolean }
  | Origin;

/** Says that an expression is either null or this column of a row of this scan. */
export interface Origin {
  readonly scan: Scan;
  readonly column: TableColumn;
}

export interface Description {
  readonly scans: readonly Scan[];
  /** The kind of each parameter, by index, if all its uses agree on one. */
  readonly parameterKinds: ReadonlyMap<number, ColumnKind | undefined>;
  /** It holds for all values of the parameters that fail the same ones of these tests. */
  readonly parameterTests: readonly ParameterTest[];
}

/** Says that a condition can be true only for a row of the scan that meets the filter. */
export interface Fact {
  readonly scan: Scan;
  readonly filter: Filter;
}
