// Builds earlier releases from git history, once, and prints their directories.
//
//   node test/compatibility/build-release.mjs [--sdk] [COMMIT...]   default: all of releases.json
//
// With --sdk, it compiles only the SDK. The latest release is always built in full.
// A release is built below .tsbuild/, so it uses this checkout's compiler and libraries.
// That is why @grpc/reflection, which only releases up to 0.5.0 import, is a dev dependency.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { createRequire } from 'node:module';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

const { packageFolders } = createRequire(import.meta.url)('../../scripts/workspaces.cjs');

const root = fileURLToPath(new URL('../..', import.meta.url));
const cache = join(root, '.tsbuild/releases');
const run = (program, args, cwd) => execFileSync(program, args, { cwd, stdio: ['ignore', 2, 2] });
const readJson = (file) => JSON.parse(fs.readFileSync(file, 'utf8'));

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { sdk: { type: 'boolean' } },
});
const all = Object.values(readJson(new URL('releases.json', import.meta.url)));
const isSdkOnly = (commit) => values.sdk && commit !== all.at(-1);
const homeOf = (commit) => join(cache, isSdkOnly(commit) ? `${commit}.sdk` : commit);

function requireHistory(commit) {
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status === 0)
    return;
  console.error(
    `The compatibility tests build the release ${commit} from git history, which this checkout ` +
      'lacks. Run `git fetch --unshallow`, or use a full clone.',
  );
  process.exit(1);
}

/** The compiler uses a third less CPU time with one thread and fewer garbage collections. */
async function compile(projects, cwd) {
  const flags = '-b --noCheck --singleThreaded --sourceMap false --declarationMap false'.split(' ');
  const options = { cwd, env: { GOGC: '400', ...process.env }, stdio: ['ignore', 2, 2] };
  const compiler = spawn(join(root, 'node_modules/.bin/tsc'), [...flags, ...projects], options);
  const [code] = await once(compiler, 'exit');
  if (code !== 0) throw new Error(`tsc failed in ${cwd}`);
}

async function build(commit, home) {
  const archive = join(home, 'release.tar');
  run('git', ['archive', '--output', archive, commit], root);
  run('tar', ['-xf', archive], home);
  fs.rmSync(archive);
  const packages = packageFolders(home);
  fs.mkdirSync(join(home, 'node_modules/@cashe'), { recursive: true });
  for (const folder of packages) {
    const { name } = readJson(join(home, folder, 'package.json'));
    fs.symlinkSync(`../../${folder}`, join(home, 'node_modules', name));
  }
  if (isSdkOnly(commit)) return compile(['packages/client'], home);
  const projects = packages.filter((folder) => fs.existsSync(join(home, folder, 'tsconfig.json')));
  await compile(projects, home);
  // From 0.11.0 on, the build also embeds the SQL parser.
  const embedding = 'scripts/embed-parser.mjs';
  if (fs.existsSync(join(home, embedding))) run(process.execPath, [embedding], home);
}

async function ensureBuilt(commit) {
  const home = homeOf(commit);
  if (fs.existsSync(home)) return;
  requireHistory(commit);
  fs.mkdirSync(cache, { recursive: true });
  const unfinished = fs.mkdtempSync(`${home}-`);
  try {
    await build(commit, unfinished);
    fs.renameSync(unfinished, home);
  } catch (error) {
    // Another test file may have finished the same build first.
    if (!fs.existsSync(home)) throw error;
  } finally {
    fs.rmSync(unfinished, { recursive: true, force: true });
  }
}

const commits = positionals.length > 0 ? positionals : all;
const waiting = [...commits];
async function buildWaiting() {
  while (waiting.length > 0) await ensureBuilt(waiting.pop());
}
await Promise.all(Array.from({ length: availableParallelism() }, buildWaiting));
for (const commit of commits) console.log(homeOf(commit));
