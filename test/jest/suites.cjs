// A test file's committed CPU time decides its suite. docs/contributing/tests.md describes them.
const { cpuSeconds } = require('./cpu-times.cjs');

/**
 * The timeout is for a test or a hook. Only a hung test should reach it, so it is several times
 * what the suite's slowest test takes on an overloaded machine.
 */
const suites = {
  quick: { cpuSecondsMax: 1.4, timeoutMinutes: 3 },
  medium: { cpuSecondsMax: 3.2, timeoutMinutes: 10 },
  long: { cpuSecondsMax: Infinity, timeoutMinutes: 15 },
  system: { timeoutMinutes: 15 },
};

/** `file` is relative to the repository's root. A new file counts as free, so CI always runs it. */
const cpuSecondsOf = (file) => cpuSeconds.get(file) ?? 0;

function suiteOf(file) {
  if (file.includes('/system/')) return 'system';
  return Object.keys(suites).find((name) => cpuSecondsOf(file) <= suites[name].cpuSecondsMax);
}

const timeoutMsOf = (file) => suites[suiteOf(file)].timeoutMinutes * 60_000;

/** Returns the files that belong to the suites of a comma-separated list. */
function filesOf(list, files) {
  const wanted = list.split(',');
  const unknown = wanted.find((name) => !Object.hasOwn(suites, name));
  if (unknown !== undefined) {
    throw new Error(`there is no test suite "${unknown}": use ${Object.keys(suites).join(', ')}`);
  }
  return files.filter((file) => wanted.includes(suiteOf(file)));
}

module.exports = { cpuSecondsOf, filesOf, suiteOf, timeoutMsOf };
