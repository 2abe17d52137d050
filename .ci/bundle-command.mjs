// node .ci/bundle-command.mjs DIRECTORY   writes DIRECTORY/cashe.mjs from the current build
//
// The slow tests start hundreds of nodes that live for a few seconds each. Such a node spends most
// of its CPU time on loading a thousand modules and on optimizing code that it will hardly run
// again. This copy of the `cashe` command has the same code in a few files, and does not use V8's
// top-tier compiler. Tests start their nodes with it if TEST_CASHE_COMMAND is its path.
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build } from 'esbuild';

const [directory] = process.argv.slice(2);
if (directory === undefined) throw new Error('usage: node .ci/bundle-command.mjs DIRECTORY');
const root = fileURLToPath(new URL('..', import.meta.url));

// Node.js 24 still optimizes with Maglev, which earlier versions lack.
const entry = `
  import { setFlagsFromString } from 'node:v8';
  if (Number.parseInt(process.versions.node) >= 24) setFlagsFromString('--no-turbofan');
  await import('./packages/cli/bin/cashe.mjs');`;

/** Modules find protos, worker scripts and other files relative to their original location. */
const keepLocations = {
  name: 'keep-locations',
  setup(bundler) {
    bundler.onLoad({ filter: /\.[cm]?js$/ }, async ({ path }) => ({
      contents: (await readFile(path, 'utf8'))
        .replaceAll('import.meta.url', JSON.stringify(pathToFileURL(path).href))
        .replaceAll(/\b__dirname\b/g, JSON.stringify(dirname(path))),
    }));
  },
};

await build({
  stdin: { contents: entry, resolveDir: root },
  outdir: directory,
  entryNames: 'cashe',
  outExtension: { '.js': '.mjs' },
  bundle: true,
  splitting: true,
  format: 'esm',
  platform: 'node',
  // Resolve, evaluate and name everything as Node.js would.
  conditions: [],
  ignoreAnnotations: true,
  treeShaking: false,
  keepNames: true,
  // CommonJS dependencies load Node.js's own modules with `require`.
  banner: {
    js: `import { createRequire as requireFrom } from 'node:module';
      const require = requireFrom(${JSON.stringify(join(root, 'package.json'))});`,
  },
  plugins: [keepLocations],
});
