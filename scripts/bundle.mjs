// The root `prepare` script: builds the `cashe` package that `npm install GIT_URL` installs.
// `npm ci` in a checkout skips it, because .npmrc disables lifecycle scripts.
//
// The published packages go into dist/node_modules, where they resolve each other by name, and
// dist/NAME.js re-exports @cashe/NAME as cashe/NAME. `bundleDependencies` is not used: npm would
// assume that their third-party dependencies are bundled too wherever it cannot hoist them.
import { execFileSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { publishedPackages, root, stage } from './packages.mjs';

const packages = publishedPackages();
const typescript = dirname(createRequire(import.meta.url).resolve('typescript/package.json'));
const build = [join(typescript, 'bin/tsc'), '-b', ...packages.map(({ folder }) => folder)];
execFileSync(process.execPath, build, { stdio: 'inherit' });

const dist = join(root, 'dist');
rmSync(dist, { recursive: true, force: true });
for (const found of packages) {
  const { name, exports } = found.manifest;
  stage(found, join(dist, 'node_modules', name));
  if (exports['.'] === undefined) continue;
  for (const extension of ['.js', '.d.ts']) {
    writeFileSync(join(dist, basename(name) + extension), `export * from '${name}';\n`);
  }
}
