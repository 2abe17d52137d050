// The committed CPU time of each test file. `node test/jest/cpu-times.cjs LOG...` updates the table
// from logs that TEST_CPU_LOG has named.
const { existsSync, readFileSync, writeFileSync } = require('node:fs');
const { join } = require('node:path');

const root = join(__dirname, '../..');
const table = join(__dirname, 'cpu-times.txt');
const head = `# CPU seconds of each test file and of its processes. A ~ marks an estimate.
# docs/contributing/tests.md says how to update this table.
`;

/** Returns the pairs of a file and its time, as written. Logs and the table have the same form. */
function rowsOf(text) {
  return [...text.matchAll(/^ *(~?[\d.]+) (\S+)$/gm)].map(([, time, file]) => [file, time]);
}

/** Replaces the times that the log has, by their median, and drops the files that are gone. */
function updated(tableText, logText, exists) {
  const times = new Map(rowsOf(tableText));
  const runs = new Map();
  for (const [file, time] of rowsOf(logText)) runs.set(file, [...(runs.get(file) ?? []), +time]);
  for (const [file, seconds] of runs) {
    const median = seconds.sort((a, b) => a - b)[seconds.length >> 1];
    times.set(file, median.toFixed(median < 10 ? 1 : 0));
  }
  const files = [...times.keys()].filter(exists).sort();
  return head + files.map((file) => `${times.get(file).padStart(5)} ${file}\n`).join('');
}

const read = (path) => readFileSync(path, 'utf8');
const cpuSeconds = new Map(
  rowsOf(read(table)).map(([file, time]) => [file, Number(time.replace('~', ''))]),
);

module.exports = { cpuSeconds, updated };

if (require.main === module) {
  const logs = process.argv.slice(2).map(read).join('');
  writeFileSync(
    table,
    updated(read(table), logs, (file) => existsSync(join(root, file))),
  );
}
