// What tests get when they import fast-check: the library, with the run's seed as its default.
const fc = require('unseeded-fast-check');

fc.configureGlobal({ seed: Number(process.env.TEST_SEED) });

module.exports = fc;
