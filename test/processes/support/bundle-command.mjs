// Bundles the built `cashe` command and prints the bundle's path, for TEST_CASHE_COMMAND.
//
//   node test/processes/support/bundle-command.mjs [CHECKOUT]   default: this one
//
// Node.js spends most of a node's start on finding and linking 1,400 modules, and the slow tests
// start hundreds of nodes. Workers and data files are still read from their usual places.
import { readFileSync, rmSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build } from 'esbuild';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const checkout = resolve(process.argv[2] ?? root);
const outdir = join(checkout, '.tsbuild/command');

function withOwnLocation({ path }) {
  const contents = readFileSync(path, 'utf8')
    .replaceAll('import.meta.url', () => JSON.stringify(pathToFileURL(path)))
    .replace(/\b__dirname\b/g, () => JSON.stringify(dirname(path)));
  return { contents };
}

/** A node that lives for a minute would spend a third of its CPU time on optimizing early. */
function optimizingLate() {
  const contents = "export const optimizeEarly = () => require('./late-optimization.cjs');";
  return { contents, resolveDir: join(root, 'test/jest') };
}

function setup({ onLoad }) {
  onLoad({ filter: /\/early-optimization\.js$/ }, optimizingLate);
  onLoad({ filter: /\.[cm]?js$/ }, withOwnLocation);
}

rmSync(outdir, { recursive: true, force: true });
await build({
  entryPoints: [join(checkout, 'packages/cli/bin/cashe.mjs')],
  outdir,
  bundle: true,
  splitting: true,
  format: 'esm',
  platform: 'node',
  ignoreAnnotations: true,
  banner: {
    js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);",
  },
  plugins: [{ name: 'test-build', setup }],
});
console.log(join(outdir, 'cashe.js'));
