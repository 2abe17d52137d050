// Chooses for each scan the filter that leaves the fewest rows.
import type { Relation, TableColumn } from './catalog.js';
import type { Description, Filter, Operand, Origin, Scan, Term } from './model.js';

/** A parameter that is an array is taken to have this many elements. */
const arrayLengthGuess = 5;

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

/** What holds for a text, whatever its parameters are. */
export interface Plan {
  readonly wholeTables: ReadonlySet<Relation>;
  readonly steps: readonly Step[];
  /** The indexes of the parameters that PostgreSQL might read as a date. */
  readonly untypedParameters: readonly number[];
}

export function planOf({ scans, parameterKinds }: Description): Plan {
  const steps = new Map<Scan, Step>();

  function sourcesOf({ column, equals }: Term): readonly Source[] | undefined {
    if (!column.isTagged) return undefined;
    if ('constant' in equals) return [equals];
    if ('parameter' in equals) {
      return parameterKinds.get(equals.parameter) === column.kind ? [equals] : undefined;
    }
    // Only a scan that already has its step can supply keys, so no two scans justify each other.
    const step = steps.get(equals.scan);
    if (step === undefined) return undefined;
    const known = step.sources.size === 1 ? step.sources.get(equals.column) : undefined;
    if (known) return known;
    const canFetch = [...step.sources.keys()].every((one) => one.isReadable && one.isCheapToSearch);
    return canFetch && equals.column.isReadable ? [{ step, column: equals.column }] : undefined;
  }

  function stepOf(table: Relation, filter: Filter): Step | undefined {
    const sources = new Map<TableColumn, Source[]>();
    let estimatedRows = 0;
    for (const term of filter) {
      const found = sourcesOf(term);
      if (found === undefined) return undefined;
      const all = sources.get(term.column) ?? [];
      sources.set(term.column, all);
      for (const source of found) {
        all.push(source);
        estimatedRows += term.column.rowsPerValue * estimatedValues(source);
      }
    }
    return { table, sources, estimatedRows };
  }

  const open = new Set(scans);
  for (;;) {
    let best: [Scan, Step] | undefined;
    for (const scan of open) {
      for (const filter of scan.filters) {
        const step = stepOf(scan.table, filter);
        if (step && (!best || step.estimatedRows < best[1].estimatedRows)) best = [scan, step];
      }
    }
    if (best === undefined) break;
    steps.set(...best);
    open.delete(best[0]);
  }
  const wholeTables = new Set([...open].map(({ table }) => table));
  return {
    wholeTables,
    steps: [...steps.values()].filter(({ table }) => !wholeTables.has(table)),
    untypedParameters: [...parameterKinds].flatMap(([index, kind]) => (kind ? [] : index)),
  };
}

function estimatedValues(source: Source): number {
  // The extra half breaks a tie in favour of values that need no query.
  if ('step' in source) return source.step.estimatedRows + 0.5;
  return 'parameter' in source && source.isArray ? arrayLengthGuess : 1;
}
