// What tests get when they import fast-check: the library, with the run's seed as its default.
const fc = require('unseeded-fast-check');

fc.configureGlobal({ seed: Number(process.env.TEST_SEED) });

const SURROGATES_START = 0xd800;
const SURROGATES = 0x800;

/**
 * Generates the same code points as the unit `binary`. That unit first builds a table of all of
 * them, which takes two seconds in each test file.
 */
const codePoint = fc.nat(0x10ffff - SURROGATES).map(
  (index) => String.fromCodePoint(index < SURROGATES_START ? index : index + SURROGATES),
  (text) => {
    if (!/^\P{Surrogate}$/u.test(text)) throw new Error('not one code point');
    const code = text.codePointAt(0);
    return code < SURROGATES_START ? code : code - SURROGATES;
  },
);

module.exports = {
  ...fc,
  string: (options) =>
    fc.string(options?.unit === 'binary' ? { ...options, unit: codePoint } : options),
};
