// Says how a dependency on a whole table could be narrowed.
import type { Dependency } from '../tags.js';

export function hintsFor(dependency: Dependency): string[] {
  if (dependency.column !== undefined) return [];
  return (dependency.wouldNarrow ?? []).map((column) => {
    const [schema = '', ...table] = dependency.table.split('.');
    const key = [schema, table.join('.'), column].map(spelled).join('.');
    const argument = /^[\w.]+$/.test(key) ? key : `'${key.replaceAll("'", "'\\''")}'`;
    const fix = `npx cashe-postgres install --key ${argument}`;
    return `any write to its table invalidates a search by ${key}. To narrow that, run: ${fix}`;
  });
}

function spelled(name: string): string {
  return /^[a-z_][a-z\d_]*$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`;
}
