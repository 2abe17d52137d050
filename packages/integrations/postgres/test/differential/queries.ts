// Generates queries whose results are determined, apart from the order of their rows. Every
// subquery and view has the integer columns id, a and b, so it can stand wherever a table can.
import type { SeededRandom } from '@cashe/simulator';
import { keyCount, literal, names, uuidOf } from './schema.js';

export interface GeneratedQuery {
  readonly text: string;
  readonly values: unknown[];
}

interface Range {
  readonly alias: string;
  readonly isTable: boolean;
}

export const views = ['v0', 'v1'];
const keys = ['id', 'a', 'b'];

export function generateQuery(random: SeededRandom, tables: readonly string[]): GeneratedQuery {
  const values: unknown[] = [];
  const generator = new Generator(random, tables, values);
  return { text: generator.select(random.pick([0, 1, 1, 1, 1, 2]), []), values };
}

export function generateView(random: SeededRandom, tables: readonly string[], name: string) {
  const select = new Generator(random, tables).select(0, [], true);
  return `CREATE OR REPLACE VIEW ${name} AS SELECT id::int, a::int, b::int FROM (${select}) s`;
}

class Generator {
  readonly #random: SeededRandom;
  readonly #tables: readonly string[];
  /** Undefined in a view, which has no parameters and uses no column that DDL alters. */
  readonly #values: unknown[] | undefined;
  #next: number;

  constructor(random: SeededRandom, tables: readonly string[], values?: unknown[]) {
    this.#random = random;
    this.#tables = tables;
    this.#values = values;
    this.#next = random.below(tables.length);
  }

  select(depth: number, outer: readonly Range[], isInner = false): string {
    const random = this.#random;
    const [from, own] = this.#from(depth, outer, isInner);
    const conditions = [];
    if (outer.length > 0) conditions.push(`${this.#key(own)} = ${this.#key(outer)}`);
    if (random.chance(isInner ? 0.3 : 0.9)) conditions.push(this.#condition(depth, own, outer));
    const rest = `FROM ${from} WHERE ${conditions.join(' AND ') || 'true'}`;
    const [x, y, z] = [this.#key(own), this.#key(own), this.#key([...own, ...outer])];
    const list = (last = z) => `${x} AS id, ${y} AS a, ${last} AS b`;
    if (!isInner && random.chance(0.7)) {
      if (depth === 0 || random.chance(0.8)) return `SELECT * ${rest}`;
      const nested = this.select(depth - 1, own, true);
      return `SELECT *, (SELECT json_agg(s ORDER BY s) FROM (${nested}) s) ${rest}`;
    }
    return this.#oneOf(
      () => `SELECT ${list()} ${rest}`,
      () => `SELECT DISTINCT ${list()} ${rest}`,
      () => `SELECT ${list(`coalesce(${z}, 1)`)} ${rest}`,
      () => `SELECT ${list()} ${rest} ORDER BY 3, 2, 1 LIMIT 3`,
      () => `SELECT ${list()} ${rest} ORDER BY 3, 2, 1 OFFSET 2`,
      () => `SELECT DISTINCT ON (3) ${list()} ${rest} ORDER BY 3, 2, 1`,
      () => `SELECT ${list(`sum(${z}) OVER ()`)} ${rest}`,
      () => `SELECT ${list('count(*)')} ${rest} GROUP BY ${random.pick(['1, 2', 'CUBE (1, 2)'])}`,
      () => `SELECT min(${x}) AS id, max(${y}) AS a, count(*) AS b ${rest}`,
      () => {
        const operator = random.pick(['UNION', 'UNION ALL', 'EXCEPT', 'INTERSECT']);
        return `SELECT ${list()} ${rest} ${operator} (${this.select(0, outer, true)})`;
      },
    );
  }

  #from(depth: number, outer: readonly Range[], isInner: boolean): [string, Range[]] {
    const random = this.#random;
    const first = this.#item(depth, []);
    let text = first.text;
    const own: Range[] = [first];
    for (let left = random.pick(isInner ? [0, 0, 0, 1] : [0, 0, 1, 1, 2, 3]); left > 0; left--) {
      const kind = random.pick(['INNER', 'LEFT', 'LEFT', 'RIGHT', 'FULL']);
      const isLateral = depth > 0 && /INNER|LEFT/.test(kind) && random.chance(0.3);
      const item = this.#item(random.chance(0.5) ? depth : 0, isLateral ? [...own] : []);
      const previous = random.pick(own);
      const column = random.pick(['name', 'token', 'amount']);
      let on = `ON ${this.#key([item])} = ${this.#key(own)}`;
      if (this.#values && item.isTable && previous.isTable && random.chance(0.2)) {
        on = `ON ${item.alias}.${column} = ${previous.alias}.${column}`;
      }
      own.push(item);
      if (isLateral) on = 'ON true';
      else if (own.length === 2 && random.chance(0.15)) on = `USING (${random.pick(keys)})`;
      else if (random.chance(0.4)) on += ` AND ${this.#condition(0, own, outer, false)}`;
      text += ` ${kind} JOIN ${item.text} ${on}`;
    }
    return [text, own];
  }

  #item(depth: number, lateral: readonly Range[]): Range & { text: string } {
    // Tables rarely repeat in a query, because one dependency on a table could hide a missing one.
    const table = this.#tables[this.#next % this.#tables.length];
    const alias = `r${this.#next++}`;
    const inner = () => this.select(Math.max(0, depth - 1), lateral, true);
    if (lateral.length > 0) return { alias, isTable: false, text: `LATERAL (${inner()}) ${alias}` };
    if (depth === 0 || this.#random.chance(0.35)) {
      const only = this.#random.chance(0.1) ? 'ONLY ' : '';
      const columns = this.#random.chance(0.15) ? ' (b, id, a)' : '';
      return { alias, isTable: true, text: `${only}${table} ${alias}${columns}` };
    }
    const text = this.#oneOf(
      () => `(${inner()}) ${alias}`,
      () => `(${inner()}) ${alias} (a, b, id)`,
      () => `${this.#random.pick(views)} ${alias}`,
      () => `(WITH ${table} AS (${inner()}) SELECT * FROM ${table}) ${alias}`,
      () => `(WITH c AS (${inner()}) SELECT x.* FROM c x JOIN c y ON x.a = y.b) ${alias}`,
      () => `(WITH RECURSIVE c AS (SELECT id, a, b FROM ${table} WHERE id = ${this.#integer()}
        UNION SELECT t.id, t.a, t.b FROM ${table} t JOIN c ON t.id = c.b) TABLE c) ${alias}`,
    );
    return { alias, isTable: false, text };
  }

  #condition(
    depth: number,
    own: readonly Range[],
    outer: readonly Range[],
    mayNest = true,
  ): string {
    const random = this.#random;
    const isBare = own.length === 1 && random.chance(0.5);
    const key = isBare ? random.pick(keys) : this.#key([...own, ...outer]);
    const not = random.pick(['', '', 'NOT']);
    if (depth > 0 && random.chance(0.3)) {
      const inner = (ranges: readonly Range[]) => this.select(depth - 1, ranges, true);
      const simple = (list: string, isCorrelated: boolean) => {
        const item = this.#item(0, []);
        const link = isCorrelated ? `AND ${this.#key([item])} = ${this.#key(own)}` : '';
        return `SELECT ${list} FROM ${item.text} WHERE id = ${this.#integer()} ${link}`;
      };
      return this.#oneOf(
        () => `${not} EXISTS (${inner(own)})`,
        () => `${not} EXISTS (${simple(random.pick(['1', 'count(*)']), true)})`,
        () => `${key} ${not} IN (SELECT a FROM (${inner([])}) s)`,
        () => `${key} ${random.pick(['IN', '= ALL', '< ANY'])} (${simple('b', false)})`,
        () => `${key} = (${simple('a', false)} ORDER BY 1 LIMIT 1)`,
      );
    }
    if (mayNest && random.chance(0.25)) {
      const part = () => this.#condition(depth, own, outer, false);
      return `${not} (${part()} ${random.pick(['AND', 'OR', 'OR'])} ${part()})`;
    }
    const { alias, isTable } = random.pick(own);
    if (this.#values && isTable && random.chance(0.25)) {
      const uuid = uuidOf(random.below(keyCount));
      const spellings = [uuid, uuid.toUpperCase(), `{${uuid}}`];
      const cast = () => random.pick(['', '', '::text', '::varchar(3)', '::bpchar']);
      return this.#oneOf(
        () => `${alias}.name${cast()} = ${this.#text(random.pick(names))}${cast()}`,
        () => `${alias}.token = ${this.#text(random.pick(spellings))}`,
        () => `${alias}.amount = ${this.#integer()}`,
      );
    }
    if (random.chance(0.06)) {
      const digit = random.below(2);
      return `${not} ${this.#oneOf(
        () => random.pick(['false', 'true', 'NULL', `1 = ${digit}`, `1 <> ${digit}`]),
        () => `1 = ${this.#parameter(digit) ?? digit}`,
        () =>
          `${key} = ${random.pick(['ANY', 'ALL'])} (${random.pick(["'{}'", 'ARRAY[]::int[]'])})`,
      )}`;
    }
    if (random.chance(0.55)) return `${key} = ${this.#integer()}`;
    return this.#oneOf(
      () => `${key} ${not} IN (${this.#integer()}, ${this.#integer()})`,
      () => `${key} = ANY (${this.#parameter([random.below(keyCount), null, 1]) ?? 'ARRAY[1]'})`,
      () => `${this.#integer()} ${random.pick(['=', '<', '<>', 'IS DISTINCT FROM'])} ${key}`,
      () => `${key} ${random.pick(['IS NULL', 'IS NOT DISTINCT FROM NULL', '= NULL', '= 1.0'])}`,
      () => `${key} = ${random.pick([this.#key(own), this.#key(own), 'hidden()'])}`,
    );
  }

  #key(ranges: readonly Range[]): string {
    return `${this.#random.pick(ranges).alias}.${this.#random.pick(keys)}`;
  }

  #integer(): string {
    const key = this.#random.below(keyCount + 1);
    return this.#oneOf(
      () => `${key}`,
      () => this.#parameter(key) ?? `${key}::int8`,
      () => this.#text(this.#random.pick([`${key}`, `0${key}`, `+${key}`, ` ${key}`])),
    );
  }

  #text(text: string): string {
    return (this.#random.chance(0.5) && this.#parameter(text)) || literal(text);
  }

  #parameter(value: unknown): string | undefined {
    return this.#values && `$${this.#values.push(value)}`;
  }

  #oneOf(...choices: (() => string)[]): string {
    return this.#random.pick(choices)();
  }
}
