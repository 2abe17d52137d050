/** A longer cell, such as a list of key groups, does not widen the other rows. */
const WIDTH_MAX = 100;

/** Formats a table with aligned columns. Numeric columns are right-aligned. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const all = [head, ...rows];
  const widths = head.map((_, column) =>
    Math.max(...all.map((row) => row[column]?.length ?? 0).filter((width) => width <= WIDTH_MAX)),
  );
  const numeric = head.map((_, column) => rows.every((row) => /^[0-9,]*$/.test(row[column] ?? '')));
  const line = (row: readonly string[]): string =>
    row
      .map((cell, column) => {
        const width = widths[column] ?? 0;
        return numeric[column] ? cell.padStart(width) : cell.padEnd(width);
      })
      .join('  ')
      .trimEnd();
  return `${all.map(line).join('\n')}\n`;
}
