// With TEST_IO_THREADS, this replaces the server's config/io-threads.ts, to change its default.
const { ioThreadCount } = require('../../packages/server/src/config/io-threads.ts');

exports.ioThreadCount = (option = Number(process.env.TEST_IO_THREADS), ...machine) =>
  ioThreadCount(option, ...machine);
