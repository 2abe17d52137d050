// Keeps the test files of the suites that TEST_SUITES lists. With TEST_DRAW, it keeps only those
// that the gate chooses for that number.
const { join, relative } = require('node:path');
const { gateOf } = require('./gate.cjs');
const { filesOf } = require('./suites.cjs');

const root = join(__dirname, '../..');

module.exports = async (paths) => {
  const { TEST_SUITES, TEST_DRAW } = process.env;
  const files = filesOf(
    TEST_SUITES,
    paths.map((path) => relative(root, path)),
  );
  const kept = TEST_DRAW ? gateOf(TEST_DRAW, files) : files;
  return { filtered: kept.map((file) => join(root, file)) };
};
