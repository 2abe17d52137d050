/** Formats rows as a text table. The first column is left-aligned and the others right-aligned. */
export function table(rows: readonly (readonly string[])[]): string {
  return rows.map((row) => rowText(row, widthsOf(rows))).join('\n');
}

/** Formats rows as an aligned Markdown table. The first row is the header. */
export function markdownTable(rows: readonly (readonly string[])[]): string {
  const widths = widthsOf(rows).map((width) => Math.max(width, 3));
  const rule = widths.map((width, column) => (column === 0 ? '-' : ':').padStart(width, '-'));
  const lines = rows.toSpliced(1, 0, rule).map((row) =>
    widths.map((width, column) => {
      const cell = row[column] ?? '';
      return column === 0 ? cell.padEnd(width) : cell.padStart(width);
    }),
  );
  return lines.map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

function widthsOf(rows: readonly (readonly string[])[]): readonly number[] {
  const columns = Math.max(...rows.map((row) => row.length));
  return Array.from({ length: columns }, (_, column) =>
    Math.max(...rows.map((row) => row[column]?.length ?? 0)),
  );
}

export function rowText(row: readonly string[], widths: readonly number[]): string {
  const cells = row.map((cell, column) => {
    const width = widths[column] ?? 0;
    return column === 0 ? cell.padEnd(width) : cell.padStart(width);
  });
  return cells.join('  ').trimEnd();
}

/** Rounds a number and adds thousands separators: 1234567 → 1,234,567. */
export function grouped(count: number): string {
  return Math.round(count).toLocaleString('en-US');
}
