// Replaces the module that holds the SQL parser, which only the build writes. Node.js loads it,
// because Jest cannot load an ES module.
const { runInThisContext } = require('node:vm');

exports.parserBinary = () => {
  const { createRequire } = runInThisContext('process').getBuiltinModule('node:module');
  const load = createRequire(__filename);
  return load(
    '../../packages/integrations/postgres/dist/analysis/parser/parser-binary.js',
  ).parserBinary();
};
