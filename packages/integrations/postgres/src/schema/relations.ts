/** The tables, indexes and sequences of the log. See docs/internals/postgres.md#the-schema. */

/** Unlogged, so that no publication includes them, and a crash empties them all. */
export const TABLES: Readonly<Record<string, readonly string[]>> = {
  log: [
    'xid xid8 NOT NULL',
    'relid oid NOT NULL',
    // Only writers of release 0.11.0 set it, which may be running during an upgrade.
    'secret_id text',
    'names text[]',
    // A digest for each name, or two rounds of them if keys have changed. None for the whole table.
    'hashes bytea',
  ],
  // A snapshot that sees this transaction sees all rows of the table that have been pruned.
  log_marks: ['relid oid NOT NULL', 'xid xid8 NOT NULL'],
  // One row. It has no key, because `end_epoch` and a restore must be able to add another.
  log_state: [
    'origin text NOT NULL',
    'epoch text',
    'secret_id text',
    'fingerprint text',
    'gap bigint',
    // Prepared transactions whose rows a crash may have taken.
    "awaited xid[] NOT NULL DEFAULT '{}'",
    // The checkpoints, oldest first, with the number of rows before each.
    "snapshots pg_snapshot[] NOT NULL DEFAULT '{}'",
    "xids xid8[] NOT NULL DEFAULT '{}'",
    "counts bigint[] NOT NULL DEFAULT '{}'",
    // The last checkpoint that has been pruned.
    "pruned_snapshot pg_snapshot NOT NULL DEFAULT '1:1:'",
    'pruned_xid xid8',
  ],
};

/**
 * `log_gap` gets a random value whenever a change is not recorded, and `log_rows` counts the rows
 * since the last checkpoint. They are logged, because some versions of PostgreSQL leave unlogged
 * sequences unreadable on a promoted standby. In a dump of 0.11.0, `log_gap` may be negative.
 */
const SEQUENCES = { log_gap: 'MINVALUE -9223372036854775808 START 0', log_rows: 'MINVALUE 0' };

/** SQL for the range of a sequence, given SQL for its qualified name. */
export const rangeSql = (name: string): string =>
  `CASE ${name} WHEN 'cashe.log_gap' THEN '${SEQUENCES.log_gap}' ELSE 'MINVALUE 0 START 0' END`;

/** Creates a relation unless it exists. `IF NOT EXISTS` would print a notice. */
export function createSql(kind: string, name: string, rest = ''): string {
  return `IF to_regclass('cashe.${name}') IS NULL THEN
  CREATE ${kind} ${kind.endsWith('INDEX') ? '' : 'cashe.'}${name} ${rest};
END IF;
`;
}

/** Truncation by vacuum would lock out writers. */
const tableSql = ([name, columns]: [string, readonly string[]]): string =>
  createSql(
    'UNLOGGED TABLE',
    name,
    `(\n    ${columns.join(',\n    ')}\n  ) WITH (vacuum_truncate = false)`,
  );

export const relationsSql: string = [
  ...Object.entries(TABLES).map(tableSql),
  createSql('INDEX', 'log_xid', 'ON cashe.log (xid)'),
  ...Object.entries(SEQUENCES).map(([name, range]) => createSql('SEQUENCE', name, range)),
].join('');
