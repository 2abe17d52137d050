// Starts the slowest test files first, so that none of them runs alone at the end.
const { join, relative } = require('node:path');
const { default: Sequencer } = require('@jest/test-sequencer');
const { cpuSecondsOf } = require('./suites.cjs');

const secondsOf = ({ path }) => cpuSecondsOf(relative(join(__dirname, '../..'), path));

module.exports = class extends Sequencer {
  sort(tests) {
    return super.sort(tests).sort((a, b) => secondsOf(b) - secondsOf(a));
  }
};
