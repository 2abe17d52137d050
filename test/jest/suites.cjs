// Assigns each test file to one suite. CONTRIBUTING.md describes the suites.

/**
 * Tests that are too slow for `npm test`, but that CI still runs on the oldest Node.js. An entry is
 * a folder, or a file's path without `.test.ts`.
 */
const medium = {
  '': ['tools'],
  'test/': ['docs/cli-reference', 'gen', 'jest/fast-check', 'processes/light-commands', 'tidy'],
  'packages/client/test/': ['command-types', 'core/exactly-once.property'],
  'packages/codec/test/': ['access/access', 'wire/utf8'],
  'packages/commands/test/': ['collections/scan', 'evaluate/evaluator', 'rdb'],
  'packages/host/test/': [
    'commands/watch-registry',
    'context/deadlines',
    'membership/cordon',
    'node',
    'placement/manual-move',
    'placement/placement-zones',
    'requests/detours',
    'requests/leaderless',
    'requests/scans',
    'snapshot/budget',
    'transactions/pipelines',
    'transactions/reserve',
    'watch',
  ],
  'packages/migration/test/': ['parsers'],
  'packages/server/test/': [
    'abuse',
    'cli/commands',
    'config/reference',
    'frontends/codecs',
    'frontends/grpc/long-deadlines',
    'frontends/shared/output-budget',
    'node',
    'node-internals/early-optimization',
    'rpc',
    'telemetry',
    'tls',
  ],
  'packages/store/test/': [
    'cluster/settings',
    'collections/layouts',
    'engine/ttl',
    'order/scan',
    'snapshot/kept-memory',
  ],
  'packages/testing/test/': ['subscriptions', 'worker-upkeep'],
  'packages/wal/test/': ['file-wal'],
};
const mediumPaths = Object.entries(medium).flatMap(([folder, names]) =>
  names.map((name) => folder + name),
);

const suites = ['quick', 'medium', 'long', 'system'];

/** `file` is relative to the repository's root. */
function suiteOf(file) {
  if (file.includes('/system/')) return 'system';
  if (file.endsWith('.long.test.ts')) return 'long';
  const covers = (path) => file === `${path}.test.ts` || file.startsWith(`${path}/`);
  return mediumPaths.some(covers) ? 'medium' : 'quick';
}

/** Returns the files that belong to the suites of a comma-separated list. */
function filesOf(list, files) {
  const wanted = list.split(',');
  const unknown = wanted.find((name) => !suites.includes(name));
  if (unknown !== undefined) {
    throw new Error(`there is no test suite "${unknown}": use ${suites.join(', ')}`);
  }
  return files.filter((file) => wanted.includes(suiteOf(file)));
}

module.exports = { filesOf, suiteOf };
