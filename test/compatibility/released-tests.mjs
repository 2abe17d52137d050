// Runs a release's own tests of the SDK and the Redis port, from git history, against this
// checkout. They notice changes of behaviour that today's tests were edited to accept.
//
//   node test/compatibility/released-tests.mjs [--changed] [--release=R] [--workers=N] [PATH...]
//
// The default is the previous release. `--changed` leaves out the files that this checkout still
// has unchanged, with all their support files, because the other test runs include those.
import { execFileSync, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { addedWaits, exceptions } from './released-exceptions.mjs';

const { packageFolder } = createRequire(import.meta.url)('../../scripts/workspaces.cjs');

const root = fileURLToPath(new URL('../..', import.meta.url));
const commits = JSON.parse(fs.readFileSync(new URL('releases.json', import.meta.url), 'utf8'));
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    changed: { type: 'boolean' },
    workers: { type: 'string' },
    release: { type: 'string', default: Object.keys(commits).at(-1) },
  },
});

/** Those with public tests, and those whose support files these import. */
const packages = ['client', 'commands', 'execution', 'host', 'keyv', 'server', 'store', 'testing'];
/** The tests that use the product as a program does. The others test modules, which may change. */
const publicTests = [
  /^packages\/(\w+\/)?(testing|keyv)\/test\//,
  /^packages\/client\/test\/(connect|error-messages)\./,
  // The reference test compares the commands with the release's own docs.
  /^packages\/server\/test\/frontends\/redis\/(?!reference).*\.long\./,
];

/** Maps the folder of each of these packages in the release to its folder in this checkout. */
function mapFolders(commit) {
  const args = ['ls-tree', '-r', '--name-only', commit, 'packages'];
  const paths = execFileSync('git', args, { cwd: root, encoding: 'utf8' });
  return new Map(
    packages.flatMap((name) => {
      const manifest = new RegExp(`^packages/(\\w+/)?${name}(?=/package\\.json$)`, 'm');
      const folder = manifest.exec(paths)?.[0];
      // Up to 0.12.0, this package was a part of `host`.
      if (folder === undefined && name === 'execution') return [];
      if (folder === undefined) throw new Error(`release ${values.release} has no package ${name}`);
      return [[folder, packageFolder(root, name)]];
    }),
  );
}

/** The support files that moved from `host` to `execution` after 0.12.0. */
const ofExecution = /^packages\/host\/(test\/support\/(publications|remote-shards)\.ts)$/;

/** Returns where this checkout has a path of the release, whose packages may have moved since. */
function inCheckout(path) {
  const moved = ofExecution.exec(path)?.[1];
  if (moved !== undefined) return join(root, packageFolder(root, 'execution'), moved);
  for (const [released, current] of currentFolders) {
    if (path.startsWith(`${released}/`)) return join(root, current, path.slice(released.length));
  }
  return join(root, path);
}

/**
 * Puts the release's test folders beside links to this checkout's sources. They keep the release's
 * layout, so that their relative imports work unchanged.
 */
function extract(commit, home) {
  const archive = join(home, 'tests.tar');
  const released = [...currentFolders.keys()];
  const folders = released.map((folder) => `${folder}/test`);
  execFileSync('git', ['archive', '--output', archive, commit, ...folders], { cwd: root });
  execFileSync('tar', ['-xf', archive], { cwd: home });
  for (const path of [...released.map((folder) => `${folder}/src`), 'docs', 'test']) {
    fs.symlinkSync(inCheckout(path), join(home, path));
  }
  const filesIn = (folder) => fs.readdirSync(join(home, folder), { recursive: true });
  return folders.flatMap((folder) => filesIn(folder).map((file) => join(folder, file)));
}

/** Support files that assemble a node from its modules must match today's modules. */
function linkWiring(home, files) {
  for (const file of files.filter((one) => /(?<!\.test)\.ts$/.test(one))) {
    const importsModules = /'[./]+\/src\//.test(fs.readFileSync(join(home, file), 'utf8'));
    if (!importsModules || !fs.existsSync(inCheckout(file))) continue;
    fs.rmSync(join(home, file));
    fs.symlinkSync(inCheckout(file), join(home, file));
  }
}

function addWaits(home) {
  for (const { file, before, from, wait } of addedWaits[values.release] ?? []) {
    const text = fs.readFileSync(join(home, file), 'utf8');
    if (!text.includes(before)) throw new Error(`${file} has no line with: ${before}`);
    const imported = `import { ${wait} } from ${JSON.stringify(join(root, from))};`;
    const waiting = text.replace(before, `await ${wait}(cluster); $&`);
    fs.writeFileSync(join(home, file), `${waiting}${imported}\n`);
  }
}

/** Whether the file, or a file of the tests that it imports, differs in this checkout. */
function hasChanged(home, file) {
  const files = new Set([file]);
  for (const path of files) {
    if (!fs.existsSync(inCheckout(path))) return true;
    if (fs.lstatSync(join(home, path)).isSymbolicLink()) continue;
    const text = fs.readFileSync(join(home, path), 'utf8');
    if (text !== fs.readFileSync(inCheckout(path), 'utf8')) return true;
    for (const [, imported] of text.matchAll(/ from '(\.[^']*)\.js'/g)) {
      const next = join(dirname(path), `${imported}.ts`);
      if (/^packages\/(\w+\/){1,2}test\//.test(next)) files.add(next);
    }
  }
  return false;
}

function runJest(home, files) {
  const titles = (exceptions[values.release] ?? []).map(({ title }) => title);
  const escaped = titles.map((title) => title.replace(/[^\w ]/g, '\\$&'));
  const filter = titles.length === 0 ? [] : [`--testNamePattern=^(?!.*(${escaped.join('|')})$)`];
  const paths = files.map((file) => join(home, file));
  const workers = values.workers === undefined ? [] : [`--maxWorkers=${values.workers}`];
  const args = ['--ci', `--roots=${home}`, ...filter, ...workers, '--runTestsByPath', ...paths];
  const options = { cwd: root, stdio: 'inherit' };
  return spawnSync('npm', ['run', 'jest', '--silent', '--', ...args], options).status ?? 1;
}

const commit = commits[values.release];
if (commit === undefined) throw new Error(`releases.json has no release ${values.release}`);
const currentFolders = mapFolders(commit);
// Below the checkout, so that the tests find its libraries.
fs.mkdirSync(join(root, '.tsbuild'), { recursive: true });
const home = fs.mkdtempSync(join(root, '.tsbuild/released-'));
try {
  const extracted = extract(commit, home);
  linkWiring(home, extracted);
  addWaits(home);
  const all = extracted
    .filter((file) => file.endsWith('.test.ts') && publicTests.some((one) => one.test(file)))
    .filter((file) => positionals.length === 0 || positionals.some((one) => file.includes(one)));
  if (all.length === 0) throw new Error(`release ${values.release} has no such test`);
  const files = all.filter((file) => !values.changed || hasChanged(home, file));
  console.log(`Running ${files.length} of ${all.length} test files of release ${values.release}`);
  if (files.length > 0) process.exitCode = runJest(home, files);
} finally {
  fs.rmSync(home, { recursive: true });
}
