// Tests run as CommonJS through swc, on the sources. A test that starts a process or a worker
// thread runs what `npm run build` wrote to dist.
const { basename } = require('node:path');
const { workspaceFolders } = require('./scripts/workspaces.cjs');

const mainEntries = workspaceFolders(__dirname).map((folder) => [
  `^@cashe/${basename(folder)}$`,
  `<rootDir>/${folder}/src/index.ts`,
]);

const ioThreads = process.env.TEST_IO_THREADS;
// Spawned nodes inherit this variable, and nodes within Jest get the mapping below.
if (ioThreads) process.env.CASHE_NODE_IO_THREADS = ioThreads;

module.exports = {
  testEnvironment: '<rootDir>/test/jest/environment.cjs',
  runtime: '<rootDir>/test/jest/runtime.cjs',
  roots: ['<rootDir>/packages', '<rootDir>/tools', '<rootDir>/test'],
  testMatch: ['**/test/**/*.test.ts'],
  // System tests need programs beyond Node, so they run only if their suite is asked for.
  ...(process.env.TEST_SUITES === undefined
    ? { testPathIgnorePatterns: ['/node_modules/', '/system/'] }
    : { filter: '<rootDir>/test/jest/filter.cjs' }),
  modulePathIgnorePatterns: ['<rootDir>/(packages|tools)/([^/]+/){1,2}dist(/|$)'],
  transform: { '^.+\\.ts$': '<rootDir>/test/jest/transformer.cjs' },
  moduleNameMapper: {
    ...(ioThreads && { '/config/io-threads\\.js$': '<rootDir>/test/jest/io-threads.cjs' }),
    '^\\./parser-binary\\.js$': '<rootDir>/test/jest/parser-binary.cjs',
    '^(\\.{1,2}/.*)\\.js$': '$1',
    '^fast-check$': '<rootDir>/test/jest/fast-check.cjs',
    '^unseeded-fast-check$': require.resolve('fast-check'),
    '^@cashe/client/(admin|grpc)$': '<rootDir>/packages/client/src/api/gen/$1.ts',
    '^@cashe/client/http$': '<rootDir>/packages/client/src/adapters/http/index.ts',
    '^@cashe/client/url$': '<rootDir>/packages/client/src/api/connection-url.ts',
    '^@cashe/client/parts$': '<rootDir>/packages/client/src/parts.ts',
    '^@cashe/engine/unpatched$': '<rootDir>/packages/core/engine/src/platform/unpatched.ts',
    '^@cashe/engine/(\\w+)$': '<rootDir>/packages/core/engine/src/$1.ts',
    '^@cashe/codec/(\\w+)$': '<rootDir>/packages/core/codec/src/$1.ts',
    '^@cashe/wal/files$': '<rootDir>/packages/core/wal/src/files.ts',
    '^@cashe/migration/([^/]+)$': '<rootDir>/packages/redis/migration/src/$1.ts',
    '^@cashe/host/(blocking|executor|quotas)$': '<rootDir>/packages/core/host/src/$1.ts',
    '^@cashe/frontend/([^/]+)$': '<rootDir>/packages/frontend/src/$1.ts',
    '^@cashe/port/info$': '<rootDir>/packages/redis/port/src/commands/info/text.ts',
    '^@cashe/port/(options|rdb-export)$': '<rootDir>/packages/redis/port/src/$1.ts',
    '^@cashe/execution/blocking$': '<rootDir>/packages/redis/execution/src/blocking.ts',
    '^@cashe/proto/([^/]+)$': '<rootDir>/packages/proto/src/gen/$1.ts',
    '^@cashe/server/config$': '<rootDir>/packages/server/src/config/index.ts',
    '^@cashe/server/([^/]+)$': '<rootDir>/packages/server/src/$1.ts',
    ...Object.fromEntries(mainEntries),
  },
  // One more worker than a two-core machine has cores, because tests often wait for I/O or
  // elections.
  maxWorkers: 3,
  // Each test file loads its own modules, and Jest does not free all of them.
  workerIdleMemoryLimit: '1GB',
  testSequencer: '<rootDir>/test/jest/sequencer.cjs',
  reporters: ['default', '<rootDir>/test/jest/totals.cjs'],
};
