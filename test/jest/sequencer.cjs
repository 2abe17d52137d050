// Starts the slowest test files first, so that none of them runs alone at the end. Jest orders
// files by their duration in the previous run, which a fresh clone does not know.
const { default: Sequencer } = require('@jest/test-sequencer');

/** Files that match an earlier pattern start earlier. Jest orders the rest. */
const slowest = [
  /\/test\/system\/install\./,
  // The other system tests run alongside the installation, which mostly uses one core.
  /\/system\//,
  /\/(chaos|rolling-upgrade)\.long\./,
  // These use one core each, which leaves the other to the chaos test's processes.
  /\/(seeds|conformance|packaging|public-surface|earlier-releases|code-blocks)\.long\./,
  /\/test\/processes\/(recover|membership|grow-and-shrink)[^/]*\.long\./,
  /\/test\/processes\/|\/(fuzz-tls|exact-lru|joining-node)\.long\./,
  /\/test\/(tidy|raft-citations|gen)\.test\./,
];

function rank({ path }) {
  const index = slowest.findIndex((pattern) => pattern.test(path));
  return index < 0 ? slowest.length : index;
}

module.exports = class extends Sequencer {
  sort(tests) {
    return super.sort(tests).sort((a, b) => rank(a) - rank(b));
  }
};
