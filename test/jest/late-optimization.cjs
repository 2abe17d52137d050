// Makes V8 wait about ten times as long before it runs its most expensive compiler on a function.
// Most code in a test does not run long enough to repay that work.
const { setFlagsFromString } = require('node:v8');

setFlagsFromString(
  process.versions.node.startsWith('20.')
    ? '--interrupt-budget=1000000'
    : '--invocation-count-for-turbofan=30000',
);
