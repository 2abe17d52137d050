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

/**
 * The long and system tests that `.ci/run` starts last, and only if the machine is fast enough. They
 * take as long as all the others together. Tests of stored data and upgrades do not belong here.
 */
const heavy = {
  'test/': [
    'compatibility/key-groups-failover.long',
    'processes/grow-and-shrink.long',
    'processes/key-groups.long',
    'processes/large-payloads.long',
    'processes/long-commands.long',
    'processes/membership.long',
    'processes/named-bootstrap.long',
    'processes/named-catch-up.long',
    'processes/named-connections.long',
    'processes/recover-groups.long',
    'processes/recover.long',
    'processes/transactions.long',
  ],
  'test/system/': [
    'comparison',
    'console',
    'frameworks',
    'grpc-failover',
    'helm',
    'install',
    'keyv',
    'production',
    'redis-cluster',
    'redis-differential/collections',
    'redis-differential/scale',
    'redis-differential/shards',
    'redis-failover',
    'redis-scaling',
    'redis-workloads',
  ],
  'packages/host/test/placement/': ['merges.long', 'splits-under-load.long', 'splits.long'],
  'packages/server/test/': [
    'cli/commands/keys/value-limit.long',
    'cli/system',
    'frontends/bulk-load.long',
    'frontends/joining-node.long',
    'frontends/redis/regrouping.long',
    'frontends/redis/tracking.long',
    'node/memory-budget.long',
  ],
  'tools/': [
    'bench/test/exact-lru.long',
    'chaos/test/chaos.long',
    'simulator/test/named/genesis.long',
    'simulator/test/named/slow-nodes.long',
  ],
};

const suites = ['quick', 'medium', 'long', 'system'];

function isListed(file, list) {
  return Object.entries(list)
    .flatMap(([folder, names]) => names.map((name) => folder + name))
    .some((path) => file === `${path}.test.ts` || file.startsWith(`${path}/`));
}

/** `file` is relative to the repository's root. */
function suiteOf(file) {
  if (file.includes('/system/')) return 'system';
  if (file.endsWith('.long.test.ts')) return 'long';
  return isListed(file, medium) ? 'medium' : 'quick';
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

/** `choice` is `only` or `none` of the heavy files, or undefined for all files. */
function withHeavy(choice, files) {
  if (choice === undefined) return files;
  if (choice !== 'only' && choice !== 'none') throw new Error('TEST_HEAVY must be only or none');
  return files.filter((file) => isListed(file, heavy) === (choice === 'only'));
}

module.exports = { filesOf, suiteOf, withHeavy };
