// Keeps the test files of the suites that TEST_SUITES lists, as far as TEST_HEAVY allows.
const { join, relative } = require('node:path');
const { filesOf, withHeavy } = require('./suites.cjs');

const root = join(__dirname, '../..');

module.exports = async (paths) => {
  const files = paths.map((path) => relative(root, path));
  const kept = withHeavy(process.env.TEST_HEAVY, filesOf(process.env.TEST_SUITES, files));
  return { filtered: kept.map((file) => join(root, file)) };
};
