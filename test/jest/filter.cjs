// Keeps the test files of the suites that TEST_SUITES lists.
const { join, relative } = require('node:path');
const { filesOf } = require('./suites.cjs');

const root = join(__dirname, '../..');

module.exports = async (paths) => {
  const files = paths.map((path) => relative(root, path));
  return { filtered: filesOf(process.env.TEST_SUITES, files).map((file) => join(root, file)) };
};
