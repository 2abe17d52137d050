/** Parses the key columns that `install` is given. */

export interface KeyChange {
  /** As SQL would spell it. */
  readonly table: string;
  readonly added: readonly string[];
  readonly removed: readonly string[];
}

const KEY = /^((?:"[^"]*"|[^"])+)\.(?:"((?:[^"]|"")+)"|([^".\s]+))$/;

export function keyChangesOf(
  keys: readonly string[] = [],
  forgetKeys: readonly string[] = [],
): KeyChange[] {
  const changes = new Map<string, { table: string; added: string[]; removed: string[] }>();
  for (const [list, all] of [
    ['removed', forgetKeys],
    ['added', keys],
  ] as const) {
    for (const key of all) {
      const [, table, quoted, plain = ''] = KEY.exec(key) ?? [];
      if (table === undefined) {
        throw new TypeError(`the key ${JSON.stringify(key)} must have the form TABLE.COLUMN`);
      }
      const change = changes.get(table) ?? { table, added: [], removed: [] };
      change[list].push(
        quoted?.replaceAll('""', '"') ?? plain.replace(/[A-Z]/g, (one) => one.toLowerCase()),
      );
      changes.set(table, change);
    }
  }
  return [...changes.values()];
}
