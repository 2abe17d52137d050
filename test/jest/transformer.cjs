// Compiles TypeScript to CommonJS with swc.
const { createTransformer } = require('@swc/jest');

const swc = createTransformer({
  jsc: { target: 'es2022', parser: { syntax: 'typescript' } },
  module: { type: 'commonjs' },
  sourceMaps: true,
});

module.exports = {
  ...swc,
  // Jest's configuration includes the choice of test files, which does not affect the output. The
  // key leaves it out, so that the quick and the slow tests share one cache.
  getCacheKey: (text, path, options) =>
    swc.getCacheKey(text, path, { ...options, configString: '' }),
};
