// Says how a dependency on a whole table could be narrowed.
import type { Dependency } from '../tags.js';

export function hintsFor(dependency: Dependency): string[] {
  if (dependency.column !== undefined) return [];
  return (dependency.wouldNarrow ?? []).map((column) => {
    const [schema = '', ...table] = dependency.table.split('.');
    const name = [schema, table.join('.')].map(spelled).join('.');
    const key = `${name}.${spelled(column)}`;
    // Without a table, the command would track all that the role owns.
    const fix = `npx cashe-postgres install ${forShell(name)} --key ${forShell(key)}`;
    return `any write to its table invalidates a search by ${key}. To narrow that, run: ${fix}`;
  });
}

function forShell(text: string): string {
  return /^[\w.]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

function spelled(name: string): string {
  return /^[a-z_][a-z\d_]*$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`;
}
