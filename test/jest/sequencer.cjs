// Orders the test files. Slow files start early, so that none of them runs alone at the end. Files
// that run clusters are spread out between the others: heartbeats and background load cost CPU time
// for as long as a cluster lives, so clusters that slow each other down also do more work.
const { default: Sequencer } = require('@jest/test-sequencer');

/** The files of each kind are spread evenly over this first share of the run. */
const kinds = [
  [/\/(damage|series)\.heavy\./, 0],
  [/\/(install|start|tidy|raft-citations|gen|gen-new-rpc|mutants)\.(medium\.)?test\./, 0],
  [
    /\/(chaos|rolling-upgrade|key-groups-failover|grow-and-shrink|redis-(workloads|scaling|failover|cluster))\./,
    0.75,
  ],
  [
    /\/(production|existing-certificates|grpc-failover|grpc-pages|generated-client|frameworks|keyv|seeds|conformance|packaging|release|genesis|value-limit)\./,
    0.6,
  ],
  [
    /\/(system|processes|compatibility)\/|\/(code-blocks|fuzz-tls|exact-lru|joining-node|unusable-leader)\./,
    0.85,
  ],
  [/./, 1],
];

const kindOf = ({ path }) => kinds.find(([pattern]) => pattern.test(path));

module.exports = class extends Sequencer {
  sort(tests) {
    // Jest orders files by their duration in the previous run, or else by their size.
    const sorted = super.sort(tests);
    const placed = kinds.flatMap((kind) => {
      const [, share] = kind;
      const files = sorted.filter((test) => kindOf(test) === kind);
      return files.map((test, at) => ({ test, place: (share * at) / files.length }));
    });
    return placed.sort((a, b) => a.place - b.place).map(({ test }) => test);
  }
};
