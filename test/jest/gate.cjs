// Chooses the long and system tests that `.ci/run` has time for.
const { createHash } = require('node:crypto');
const { cpuSecondsOf } = require('./suites.cjs');

/** These run for every commit: stored data, an upgrade, each protocol, and the code's rules. */
const required = [
  'packages/integrations/postgres/test/system/format-1.test.ts',
  'packages/integrations/postgres/test/system/format-2.test.ts',
  'test/compatibility/recorded-releases.test.ts',
  'test/compatibility/rolling-upgrade.test.ts',
  'test/compatibility/stored-data.test.ts',
  'test/processes/frontends.test.ts',
  'test/processes/grpc-failover.test.ts',
  'test/repository/gen.test.ts',
  'test/repository/tidy.test.ts',
  'test/system/grpcurl.test.ts',
  'test/system/languages.test.ts',
  'test/system/redis-failover.test.ts',
  'test/system/rest-curl.test.ts',
  'tools/simulator/test/mutants/mutants.test.ts',
];

/** The CPU time for the other files, which take turns. A file above it runs only with `--all`. */
const DRAWN_CPU_SECONDS = 180;

/** Returns the required files, the new ones, and as many others as the time allows. */
function gateOf(draw, files) {
  const rankOf = (file) => createHash('sha256').update(`${draw} ${file}`).digest('hex');
  const ranked = files.map((file) => `${rankOf(file)} ${file}`).sort();
  let leftSeconds = DRAWN_CPU_SECONDS;
  return ranked
    .map((line) => line.slice(line.indexOf(' ') + 1))
    .filter((file) => {
      if (required.includes(file)) return true;
      if (cpuSecondsOf(file) > leftSeconds) return false;
      leftSeconds = Math.max(0, leftSeconds - cpuSecondsOf(file));
      return true;
    });
}

module.exports = { DRAWN_CPU_SECONDS, gateOf, required };
