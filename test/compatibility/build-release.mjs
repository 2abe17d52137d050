// Builds the previous release from git history, once, and prints its directory.
// It is built below .tsbuild/, so it uses this checkout's compiler and libraries.
import { execFileSync, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const require = createRequire(import.meta.url);
const { packageFolders } = require('../../scripts/workspaces.cjs');
const { commit } = require('./previous-release.json');

const root = fileURLToPath(new URL('../..', import.meta.url));
const built = join(root, '.tsbuild/releases', commit);
// The compiler uses a third less CPU time with one thread and fewer garbage collections.
const env = { GOGC: '400', ...process.env };
const flags = '-b --noCheck --singleThreaded --sourceMap false --declarationMap false'.split(' ');
const run = (program, args, cwd) =>
  execFileSync(program, args, { cwd, env, stdio: ['ignore', 2, 2] });

function requireHistory() {
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status === 0)
    return;
  console.error(
    `The compatibility tests build the release ${commit} from git history, which this checkout ` +
      'lacks. Run `git fetch --unshallow`, or use a full clone.',
  );
  process.exit(1);
}

function build(home) {
  const archive = join(home, 'release.tar');
  run('git', ['archive', '--output', archive, commit], root);
  run('tar', ['-xf', archive], home);
  fs.rmSync(archive);
  const packages = packageFolders(home);
  fs.mkdirSync(join(home, 'node_modules/@cashe'), { recursive: true });
  for (const folder of packages) {
    const { name } = require(join(home, folder, 'package.json'));
    fs.symlinkSync(`../../${folder}`, join(home, 'node_modules', name));
  }
  const projects = packages.filter((folder) => fs.existsSync(join(home, folder, 'tsconfig.json')));
  run(join(root, 'node_modules/.bin/tsc'), [...flags, ...projects], home);
  run(process.execPath, ['packages/integrations/postgres/scripts/embed-parser.mjs'], home);
}

if (!fs.existsSync(built)) {
  requireHistory();
  fs.mkdirSync(dirname(built), { recursive: true });
  const unfinished = fs.mkdtempSync(`${built}-`);
  try {
    build(unfinished);
    fs.renameSync(unfinished, built);
  } catch (error) {
    // Another test file may have finished the same build first.
    if (!fs.existsSync(built)) throw error;
  } finally {
    fs.rmSync(unfinished, { recursive: true, force: true });
  }
}
console.log(built);
