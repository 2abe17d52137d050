// Generates tables and writes. All tables have the same column names and few distinct values, so
// that any two can be joined, and most writes matter to some query.
import type { SeededRandom } from '@cashe/simulator';

export const tables = ['t0', 't1', 't2', 't3', 't4', 't5'];
export const keyCount = 6;
export const names = ['ann', 'Ann', 'ann ', "o'é\\", '', '1'];
export const uuidOf = (key: number) => `abcdef00-0000-0000-0000-00000000000${key}`;
export const literal = (text: string) => `'${text.replaceAll("'", "''")}'`;

export interface Write {
  readonly kind: string;
  readonly statements: readonly string[];
  /** The rows of a COPY. */
  readonly input?: string;
}

const columns = ['id', 'a', 'b', 'name', 'token', 'amount'];

export class Schema {
  /** All that a statement can name as a table. */
  readonly targets = [...tables];
  readonly #random: SeededRandom;
  readonly #partitioned: string;
  readonly #parent: string;
  #isAttached = true;
  #added = 0;

  constructor(random: SeededRandom) {
    this.#random = random;
    this.#partitioned = random.pick(['t2', 't3']);
    this.#parent = random.pick(['t4', 't5']);
    this.targets.push('low', 'child');
  }

  create(): string[] {
    const random = this.#random;
    const integer = () => random.pick(['int2', 'int4', 'int8']);
    const action = () => random.pick(['CASCADE', 'SET NULL']);
    const indexes = (table: string) =>
      ['a', 'b', 'name', 'token', 'amount', 'b, a']
        .filter(() => random.chance(0.8))
        .map((list) => `CREATE INDEX ON ${table} (${list})`);
    return [
      `CREATE COLLATION loose
        (provider = icu, locale = '@colStrength=primary', deterministic = false)`,
      ...tables.flatMap((table) => [
        `CREATE TABLE ${table} (id ${integer()} PRIMARY KEY, a ${integer()}, b ${integer()},
          name ${random.pick(['text', 'text', 'varchar(9)', 'char(9)', 'text COLLATE loose'])},
          token uuid, amount numeric)
        ${table === this.#partitioned ? 'PARTITION BY RANGE (id)' : ''}`,
        ...indexes(table),
      ]),
      `CREATE TABLE low PARTITION OF ${this.#partitioned} FOR VALUES FROM (0) TO (3)`,
      `CREATE TABLE high PARTITION OF ${this.#partitioned} DEFAULT`,
      `CREATE TABLE child (PRIMARY KEY (id)) INHERITS (${this.#parent})`,
      ...indexes('child'),
      ...[...tables, 'child'].map((table) => this.#fill(table)),
      `ALTER TABLE t1 ADD FOREIGN KEY (a) REFERENCES t0
        ON DELETE ${action()} ON UPDATE ${action()}`,
      `CREATE FUNCTION hidden() RETURNS int STABLE LANGUAGE sql AS 'SELECT sum(b) % 6 FROM t0'`,
      ...(random.chance(0.5) ? [`ANALYZE ${tables}`] : []),
    ];
  }

  /** One write of each kind, with small updates between them. Some will violate a constraint. */
  writes(replaceView: () => string): Write[] {
    const random = this.#random;
    const [table, key] = [() => random.pick(tables), () => random.below(keyCount)];
    const [emptied, bulk, renamed] = [table(), table(), table()];
    const kinds: Record<string, () => string[]> = {
      insert: () => [`INSERT INTO ${table()} (${columns}) VALUES ${this.#row(this.#newId())}`],
      delete: () => [`DELETE FROM ${table()} WHERE id = ${key()}`],
      cascade: () => ['DELETE FROM t0 WHERE id = (SELECT min(a) FROM t1)'],
      'new key': () => [`UPDATE t0 SET id = ${this.#newId()} WHERE id = (SELECT max(a) FROM t1)`],
      'move between partitions': () => [
        `UPDATE ${this.#partitioned} SET id = ${this.#newId()} WHERE id = ${random.below(3)}`,
      ],
      upsert: () => [
        `INSERT INTO ${table()} (${columns}) VALUES ${this.#row(key())}
          ON CONFLICT (id) DO UPDATE SET b = excluded.b, name = excluded.name`,
      ],
      merge: () => [
        `MERGE INTO ${table()} t USING (SELECT ${key()} AS id) s ON s.id = t.id
          WHEN MATCHED THEN UPDATE SET b = ${key()} WHEN NOT MATCHED THEN INSERT VALUES (s.id)`,
      ],
      cte: () => [`WITH changed AS (${this.update()} RETURNING 1) TABLE changed`],
      script: () => [`SELECT 1; ${this.update()}; ${this.update()}`],
      commit: () => ['BEGIN', this.update(), this.update(), 'COMMIT'],
      rollback: () => ['BEGIN', this.update(), 'ROLLBACK'],
      savepoint: () => {
        const undone = ['SAVEPOINT s', this.update(), 'ROLLBACK TO s'];
        return ['BEGIN', this.update(), ...undone, this.update(), 'COMMIT'];
      },
      // The row that matters comes after more rows than a trigger records.
      bulk: () => [
        `INSERT INTO ${bulk} (id) SELECT generate_series(1000, 1300);
          DELETE FROM ${bulk} WHERE id >= 1000; UPDATE ${bulk} SET b = (b + 1) % ${keyCount}`,
      ],
      copy: () => [`COPY ${table()} (id, b, name) FROM STDIN`],
      truncate: () => [`TRUNCATE ${random.pick([emptied, 'low'])} CASCADE`],
      refill: () => tables.map((one) => this.#fill(one)),
      ddl: () =>
        random.pick([
          () => [replaceView()],
          () => [`ALTER TABLE ${table()} ALTER amount TYPE numeric USING amount + 1`],
          () => [`ALTER TABLE ${table()} DROP token, ADD token uuid DEFAULT '${uuidOf(1)}'`],
          () => ['a TO c', 'b TO a', 'c TO b'].map((to) => `ALTER TABLE ${renamed} RENAME ${to}`),
          () => [this.#togglePartition()],
        ])(),
    };
    return Object.entries(kinds).flatMap(([kind, statements]) => [
      { kind: 'update', statements: [this.update()] },
      {
        kind,
        statements: statements(),
        ...(kind === 'copy' && { input: `${this.#newId()}\t${key()}\tann\n` }),
      },
    ]);
  }

  update(): string {
    const random = this.#random;
    const changes = columns
      .filter((column) => column === 'b' || (column !== 'id' && random.chance(0.5)))
      .map((column) => `${column} = ${this.#value(column)}`);
    const target = random.pick(this.targets);
    return `UPDATE ${target} SET ${changes} WHERE id = ${random.below(keyCount)}`;
  }

  #togglePartition(): string {
    this.#isAttached = !this.#isAttached;
    const change = this.#isAttached ? 'ATTACH PARTITION high DEFAULT' : 'DETACH PARTITION high';
    return `ALTER TABLE ${this.#partitioned} ${change}`;
  }

  #newId(): number {
    return keyCount + this.#added++;
  }

  #fill(table: string): string {
    const rows = Array.from({ length: keyCount }, (_, id) => this.#row(id));
    return `INSERT INTO ${table} (${columns}) VALUES ${rows} ON CONFLICT DO NOTHING`;
  }

  #row(id: number): string {
    return `(${id}, ${columns.slice(1).map((column) => this.#value(column))})`;
  }

  #value(column: string): string {
    const key = this.#random.below(keyCount);
    if (this.#random.chance(0.1)) return 'NULL';
    if (column === 'name') return literal(this.#random.pick(names));
    if (column === 'token') return literal(uuidOf(key));
    return column === 'amount' ? key.toFixed(this.#random.below(3)) : String(key);
  }
}
