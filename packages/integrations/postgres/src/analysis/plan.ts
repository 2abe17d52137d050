// Chooses for each scan the filter that leaves the fewest rows.
import type { Budget } from './budget.js';
import type { Relation, TableColumn } from './catalog.js';
import type { ParameterTest } from './constants.js';
import type { Description, Filter, Operand, Origin, Scan, Term } from './model.js';

/** A parameter that is an array is taken to have this many elements. */
const arrayLengthGuess = 5;
/** More values of one column are more tags than an entry holds. */
export const valuesMax = 1_000;
const stepSize = 5;

/** The values of a join's column in the rows that an earlier step reads. */
export interface Keys {
  readonly step: Step;
  readonly column: TableColumn;
}

export type Source = Exclude<Operand, Origin> | Keys;

/** Reads only the rows of a table in which one of these columns has a value of its sources. */
export interface Step {
  readonly table: Relation;
  readonly sources: ReadonlyMap<TableColumn, readonly Source[]>;
  readonly estimatedRows: number;
}

/** What holds for a text, for all parameters that fail the same ones of its `parameterTests`. */
export interface Plan {
  /** Each has the columns that would have narrowed it if the triggers tagged them. */
  readonly wholeTables: ReadonlyMap<Relation, readonly string[]>;
  readonly steps: readonly Step[];
  /** The indexes of the parameters that PostgreSQL might read as a date. */
  readonly untypedParameters: readonly number[];
  readonly parameterTests: readonly ParameterTest[];
  /** About how many objects it keeps alive. */
  readonly size: number;
}

export function planOf(description: Description, budget: Budget): Plan {
  const { scans, parameterKinds, parameterTests } = description;
  const steps = new Map<Scan, Step>();
  /** Once a filter has a step, settling other scans does not change it. */
  const candidates = new Map<Filter, Step | undefined>();

  function sourcesOf({ column, equals }: Term): readonly Source[] | undefined {
    if ('constant' in equals) return [equals];
    if ('parameter' in equals) {
      return parameterKinds.get(equals.parameter) === column.kind ? [equals] : undefined;
    }
    // Only a scan that already has its step can supply keys, so no two scans justify each other.
    const step = steps.get(equals.scan);
    if (step === undefined) return undefined;
    if ([...step.sources.values()].every((sources) => sources.length === 0)) return [];
    const known = step.sources.size === 1 ? step.sources.get(equals.column) : undefined;
    if (known) return known;
    const canFetch = [...step.sources.keys()].every((one) => one.isReadable && one.isCheapToSearch);
    return canFetch && equals.column.isReadable ? [{ step, column: equals.column }] : undefined;
  }

  function stepOf(table: Relation, filter: Filter, isKey: IsKey): Step | undefined {
    const distinct = new Map<TableColumn, Set<Source>>();
    for (const term of filter) {
      const found = isKey(term.column) ? sourcesOf(term) : undefined;
      budget.spend(1 + (found?.length ?? 0));
      if (found === undefined) return undefined;
      const all = distinct.get(term.column) ?? new Set();
      distinct.set(term.column, all);
      for (const source of found) all.add(source);
      if (all.size > valuesMax) return undefined;
    }
    const sources = new Map<TableColumn, Source[]>();
    let estimatedRows = 0;
    for (const [column, all] of distinct) {
      sources.set(column, [...all]);
      for (const source of all) estimatedRows += column.rowsPerValue * estimatedValues(source);
    }
    return { table, sources, estimatedRows };
  }

  /** The columns that are all that keeps some filter of the scan from being used. */
  function missingKeys({ table, filters }: Scan): string[] {
    return filters
      .filter((filter) => stepOf(table, filter, ({ isEnum }) => !isEnum))
      .flatMap((filter) => filter.flatMap(({ column }) => (column.isTagged ? [] : column.name)));
  }

  const open = new Set(scans.filter(({ filters }) => filters.length > 0));
  for (;;) {
    let best: [Scan, Step] | undefined;
    for (const scan of open) {
      for (const filter of budget.pass(scan.filters)) {
        const step = candidates.get(filter) ?? stepOf(scan.table, filter, isTagged);
        candidates.set(filter, step);
        if (step && (!best || step.estimatedRows < best[1].estimatedRows)) best = [scan, step];
      }
    }
    if (best === undefined) break;
    steps.set(...best);
    open.delete(best[0]);
  }

  const wholeTables = new Map<Relation, string[]>();
  for (const scan of scans.filter((one) => !steps.has(one))) {
    const [earlier, own] = [wholeTables.get(scan.table), missingKeys(scan)];
    // One scan that no column would narrow keeps the table whole.
    const isHopeless = own.length === 0 || earlier?.length === 0;
    wholeTables.set(scan.table, isHopeless ? [] : [...new Set([...(earlier ?? []), ...own])]);
  }
  let size = wholeTables.size + parameterKinds.size + parameterTests.length;
  for (const { sources } of steps.values()) size += stepSize + [...sources.values()].flat().length;
  return {
    wholeTables,
    steps: [...steps.values()].filter(({ table }) => !wholeTables.has(table)),
    untypedParameters: [...parameterKinds].flatMap(([index, kind]) => (kind ? [] : index)),
    parameterTests,
    size,
  };
}

type IsKey = (column: TableColumn) => boolean;

function isTagged(column: TableColumn): boolean {
  return column.isTagged;
}

function estimatedValues(source: Source): number {
  // The extra half breaks a tie in favour of values that need no query.
  if ('step' in source) return source.step.estimatedRows + 0.5;
  return 'parameter' in source && source.isArray ? arrayLengthGuess : 1;
}
