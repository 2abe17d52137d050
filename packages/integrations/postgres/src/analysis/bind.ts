// Turns a plan and the values of its parameters into dependencies.
import { canonicalValue, type Dependency } from '../tags.js';
import { Budget, OverBudget } from './budget.js';
import type { Query, Relation, TableColumn } from './catalog.js';
import { mayMeanNow } from './expressions.js';
import { type Keys, type Plan, type Source, type Step, valuesMax } from './plan.js';
import { Uncacheable } from './syntax.js';

/** If a join starts from more rows than this, the query depends on the whole joined table. */
const joinedRowsMax = 100;
/**
 * What a value costs, which is hashed into a tag, and a part of the key query. See Budget. Binding
 * has a budget of its own, which thus limits the size of the key query.
 */
const valueUnits = 10;
const selectUnits = 1_000;
const sqlTypes = { integer: 'int8', text: 'text', uuid: 'uuid' } as const;

/** `readWhole` has the tables on which the caller already depends as a whole. This adds to it. */
export async function bind(
  plan: Plan,
  parameters: readonly unknown[],
  query: Query,
  readWhole: Set<Relation>,
): Promise<Dependency[]> {
  for (const index of plan.untypedParameters) {
    if (!mayHoldNow(parameters[index])) continue;
    throw new Uncacheable(
      `parameter $${index + 1} of a query may be a text such as 'now', which may mean the time`,
    );
  }
  const open = plan.steps.filter(({ table }) => !readWhole.has(table));
  const narrowed = await valuesOfAll(open, parameters, query);
  const wholeTables = new Map(plan.wholeTables);
  for (const step of plan.steps) if (!narrowed.get(step)) wholeTables.set(step.table, []);
  const dependencies: Dependency[] = [];
  for (const [whole, wouldNarrow] of wholeTables) {
    readWhole.add(whole);
    for (const table of whole.taggedAs) {
      dependencies.push(wouldNarrow.length > 0 ? { table, wouldNarrow } : { table });
    }
  }
  for (const step of plan.steps.filter(({ table }) => !wholeTables.has(table))) {
    const found = [...(narrowed.get(step) ?? [])].map(([{ name }, values]) => ({ name, values }));
    // A scan that no row can reach depends on no value of any column.
    if (found.length === 0) found.push({ name: step.table.columns[0]?.name ?? '', values: [] });
    for (const { name: column, values } of found) {
      for (const table of step.table.taggedAs) dependencies.push({ table, column, values });
    }
  }
  return dependencies;
}

type Values = Map<TableColumn, string[]>;

/** A step has no values if they are not all known, and none has any beyond the budget. */
async function valuesOfAll(
  steps: readonly Step[],
  parameters: readonly unknown[],
  query: Query,
): Promise<Map<Step, Values | undefined>> {
  try {
    const binding = new Binding(parameters);
    await binding.fetchKeys(steps, query);
    return new Map(steps.map((step) => [step, binding.valuesOf(step)]));
  } catch (error) {
    if (error instanceof OverBudget) return new Map();
    throw error;
  }
}

class Binding {
  readonly #parameters: readonly unknown[];
  readonly #budget = new Budget();
  /** The parts of the key query. Joins that need the same keys share one. */
  readonly #selects: string[] = [];
  /** The positions of the parts that other parts read. */
  readonly #shared = new Set<number>();
  readonly #selectOf = new Map<Keys, number>();
  readonly #arrays = new Map<string, { readonly position: number; readonly values: string[] }>();
  readonly #values = new Map<Step, Values | undefined>();
  #fetched: (string | null)[][] = [];

  constructor(parameters: readonly unknown[]) {
    this.#parameters = parameters;
  }

  /** Fetches the keys of all joins in one statement, so that they come from one snapshot. */
  async fetchKeys(steps: readonly Step[], query: Query): Promise<void> {
    for (const { sources } of steps) {
      for (const keys of [...sources.values()].flat().filter(isKeys)) this.#select(keys);
    }
    const arrays = [...this.#arrays.values()].map(({ values }) => values);
    // Every chain of joins starts from these arrays, so without a value it finds no row.
    if (arrays.every((values) => values.length === 0)) {
      this.#fetched = this.#selects.map(() => []);
      return;
    }
    // A CTE costs PostgreSQL more than a subquery, so only the keys that lead to others have one.
    const ctes = [...this.#shared]
      .sort((a, b) => a - b)
      .map((n) => `k${n} (keys) AS MATERIALIZED (SELECT ${this.#selects[n]})`);
    const rows = this.#selects.map((select, n) => {
      const keys = this.#shared.has(n) ? `(TABLE k${n})` : select;
      return `to_json(${keys}::text[])::text AS k${n}`;
    });
    const withClause = ctes.length > 0 ? `WITH ${ctes.join(', ')} ` : '';
    const result = await query(`${withClause}SELECT ${rows.join(', ')}`, arrays);
    this.#fetched = this.#selects.map((_, n) => JSON.parse(String(result.rows[0]?.[`k${n}`])));
  }

  /** Returns undefined if the values of any column are not all known. */
  valuesOf(step: Step): Values | undefined {
    if (this.#values.has(step)) return this.#values.get(step);
    this.#values.set(step, undefined);
    const all: Values = new Map();
    for (const [column, sources] of step.sources) {
      const values = this.#givenValues(column, sources);
      if (values === undefined) return undefined;
      for (const keys of sources.filter(isKeys)) {
        const fetched = this.#fetched[this.#selectOf.get(keys) ?? -1];
        if (!fetched || fetched.length > joinedRowsMax) return undefined;
        if (!this.valuesOf(keys.step)) return undefined;
        this.#budget.spend(fetched.length);
        values.push(...fetched.filter((key) => key !== null));
      }
      const distinct = [...new Set(values)];
      this.#budget.spend(valueUnits * distinct.length * step.table.taggedAs.length);
      all.set(column, distinct);
    }
    this.#values.set(step, all);
    return all;
  }

  #givenValues({ kind }: TableColumn, sources: readonly Source[]): string[] | undefined {
    const values: string[] = [];
    for (const source of sources) {
      if (isKeys(source)) continue;
      const given = 'constant' in source ? source.constant : this.#parameters[source.parameter];
      const list = 'isArray' in source && source.isArray ? (given ?? []) : [given];
      if (!Array.isArray(list) || values.length + list.length > valuesMax) return undefined;
      this.#budget.spend(list.length);
      for (const value of list) {
        // Nothing equals null.
        if (value === null || value === undefined) continue;
        const canonical = kind && canonicalValue(kind, value);
        if (canonical === undefined) return undefined;
        this.#budget.read(canonical);
        // No row holds such a number, and the key query must not fail on it.
        if (kind !== 'integer' || fitsBigint(canonical)) values.push(canonical);
      }
    }
    return values;
  }

  #select(keys: Keys): number {
    const known = this.#selectOf.get(keys);
    if (known !== undefined) return known;
    const conditions = [...keys.step.sources].map(([column, sources]) => {
      const type = `${sqlTypes[column.kind ?? 'text']}[]`;
      const earlier = sources.filter(isKeys).map((one) => this.#select(one));
      for (const n of earlier) this.#shared.add(n);
      const arrays = earlier.map((n) => `(TABLE k${n})::${type}`);
      if (arrays.length === 0 || !sources.every(isKeys)) {
        arrays.push(this.#placeholder(this.#givenValues(column, sources) ?? [], type));
      }
      return `${columnSql(column)} = ANY (${arrays.join(' || ')})`;
    });
    // The default collation gives way to that of the column with which the keys are compared.
    const key = columnSql(keys.column) + (keys.column.kind === 'text' ? ' COLLATE "default"' : '');
    const rows = `FROM ${tableSql(keys.step.table)} WHERE ${conditions.join(' OR ')}`;
    const select = `ARRAY(SELECT ${key} ${rows} LIMIT ${joinedRowsMax + 1})`;
    if (!this.#budget.pass(this.#selects).includes(this.#budget.read(select))) {
      this.#budget.spend(selectUnits);
      this.#selects.push(select);
    }
    this.#selectOf.set(keys, this.#selects.indexOf(select));
    return this.#selects.indexOf(select);
  }

  #placeholder(values: string[], type: string): string {
    const identity = type + JSON.stringify(values);
    const array = this.#arrays.get(identity) ?? { position: this.#arrays.size + 1, values };
    this.#arrays.set(identity, array);
    return `$${array.position}::${type}`;
  }
}

function isKeys(source: Source): source is Keys {
  return 'step' in source;
}

function fitsBigint(digits: string): boolean {
  return BigInt.asIntN(64, BigInt(digits)) === BigInt(digits);
}

function mayHoldNow(value: unknown): boolean {
  if (typeof value === 'string') return mayMeanNow(value);
  if (Array.isArray(value)) return value.some(mayHoldNow);
  // Such an object decides for itself which text the driver sends.
  return typeof value === 'object' && value !== null && 'toPostgres' in value;
}

function identifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

function tableSql({ schema, name }: Relation): string {
  return `${identifier(schema)}.${identifier(name)}`;
}

function columnSql({ name, kind }: TableColumn): string {
  return identifier(name) + (kind === 'text' ? '::text' : '');
}
