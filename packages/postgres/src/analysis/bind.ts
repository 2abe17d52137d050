// Turns a plan and the values of its parameters into dependencies.
import { canonicalValue, type Dependency } from '../tags.js';
import type { Query, Relation, TableColumn } from './catalog.js';
import { mayMeanNow } from './expressions.js';
import type { Keys, Plan, Source, Step } from './plan.js';
import { Uncacheable } from './syntax.js';

/** If a join starts from more rows than this, the query depends on the whole joined table. */
const joinedRowsMax = 100;
/** Likewise if a column is compared with more values, which are more tags than an entry holds. */
const valuesMax = 1_000;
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
  const binding = new Binding(parameters);
  await binding.fetchKeys(
    plan.steps.filter(({ table }) => !readWhole.has(table)),
    query,
  );
  const wholeTables = new Set(plan.wholeTables);
  for (const step of plan.steps) {
    if (readWhole.has(step.table) || !binding.valuesOf(step)) wholeTables.add(step.table);
  }
  for (const table of wholeTables) readWhole.add(table);
  const dependencies: Dependency[] = [...wholeTables].flatMap(({ taggedAs }) =>
    taggedAs.map((table) => ({ table })),
  );
  for (const step of plan.steps.filter(({ table }) => !wholeTables.has(table))) {
    for (const [{ name: column }, values] of binding.valuesOf(step) ?? []) {
      for (const table of step.table.taggedAs) dependencies.push({ table, column, values });
    }
  }
  return dependencies;
}

class Binding {
  readonly #parameters: readonly unknown[];
  /** The parts of the key query. Joins that need the same keys share one. */
  readonly #selects: string[] = [];
  readonly #selectOf = new Map<Keys, number>();
  readonly #arrays = new Map<string, { readonly position: number; readonly values: string[] }>();
  readonly #values = new Map<Step, Map<TableColumn, string[]> | undefined>();
  #fetched: (string | null)[][] = [];

  constructor(parameters: readonly unknown[]) {
    this.#parameters = parameters;
  }

  /** Fetches the keys of all joins in one statement, so that they come from one snapshot. */
  async fetchKeys(steps: readonly Step[], query: Query): Promise<void> {
    for (const { sources } of steps) {
      for (const keys of [...sources.values()].flat().filter(isKeys)) this.#select(keys);
    }
    if (this.#selects.length === 0) return;
    const ctes = this.#selects.map((select, n) => `k${n} (keys) AS MATERIALIZED (${select})`);
    const rows = this.#selects.map((_, n) => `to_json((TABLE k${n})::text[])::text AS k${n}`);
    const result = await query(
      `WITH ${ctes.join(', ')} SELECT ${rows.join(', ')}`,
      [...this.#arrays.values()].map(({ values }) => values),
    );
    this.#fetched = this.#selects.map((_, n) => JSON.parse(String(result.rows[0]?.[`k${n}`])));
  }

  /** Returns undefined if the values of any column are not all known. */
  valuesOf(step: Step): Map<TableColumn, string[]> | undefined {
    if (this.#values.has(step)) return this.#values.get(step);
    this.#values.set(step, undefined);
    const all = new Map<TableColumn, string[]>();
    for (const [column, sources] of step.sources) {
      const values = this.#givenValues(column, sources);
      if (values === undefined) return undefined;
      for (const keys of sources.filter(isKeys)) {
        const fetched = this.#fetched[this.#selectOf.get(keys) ?? -1];
        if (!fetched || fetched.length > joinedRowsMax) return undefined;
        if (!this.valuesOf(keys.step)) return undefined;
        values.push(...fetched.filter((key) => key !== null));
      }
      all.set(column, [...new Set(values)]);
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
      for (const value of list) {
        // Nothing equals null.
        if (value === null || value === undefined) continue;
        const canonical = kind && canonicalValue(kind, value);
        if (canonical === undefined) return undefined;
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
      const arrays = sources.filter(isKeys).map((one) => `(TABLE k${this.#select(one)})::${type}`);
      if (!sources.every(isKeys)) {
        arrays.push(this.#placeholder(this.#givenValues(column, sources) ?? [], type));
      }
      return `${columnSql(column)} = ANY (${arrays.join(' || ')})`;
    });
    // The default collation gives way to that of the column with which the keys are compared.
    const key = columnSql(keys.column) + (keys.column.kind === 'text' ? ' COLLATE "default"' : '');
    const rows = `FROM ${tableSql(keys.step.table)} WHERE ${conditions.join(' OR ') || 'false'}`;
    const select = `SELECT ARRAY(SELECT ${key} ${rows} LIMIT ${joinedRowsMax + 1})`;
    if (!this.#selects.includes(select)) this.#selects.push(select);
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
