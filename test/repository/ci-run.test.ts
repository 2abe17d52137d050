// Runs a copy of `.ci/run` in which one script stands in for every program that installs or tests.
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { parse } from 'yaml';

const root = join(__dirname, '../..');
const home = mkdtempSync(join(tmpdir(), 'cashe-ci-'));
const standIn = `#!/bin/sh
call="\${0##*/} $*"
case $(command -v node) in
  */.ci/node/*) major=24 ;;
  */node20/bin/node) major=20 ;;
  */node26/bin/node) major=26 ;;
  *) major=$OWN_MAJOR ;;
esac
case $call in
  'node -p'*) echo $major; exit ;;
  dpkg*) exit 1 ;;
esac
echo "$major $call\${TEST_DRAW:+ drawn by $TEST_DRAW}" >>"$HOME/calls"
case $call in
  $FAILING) exit 1 ;;
  micromamba*nodejs=*) mkdir -p "$5/bin" && cp "$0" "$5/bin/node" ;;
  'npm test') echo '6.00 quick.test.ts' >>"$TEST_CPU_LOG" ;;
  *test:slow*) echo '9.00 slow.test.ts' >>"$TEST_CPU_LOG" ;;
esac
case $call in
  *bundle-command*) echo bundle.mjs ;;
  *) printf 'any bytes: \\0\n1 passed, 0 failed\n' ;;
esac`;

const git = (...args: string[]) =>
  execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.com', ...args], {
    cwd: home,
    stdio: 'pipe',
  });

function commit(file: string): void {
  mkdirSync(dirname(join(home, file)), { recursive: true });
  writeFileSync(join(home, file), '');
  git('add', file);
  git('commit', '--no-gpg-sign', '-m', file);
}

beforeAll(() => {
  const programs = ['node', 'npm', 'micromamba', 'apt-get', 'dpkg-query', 'sudo', 'promtool'];
  for (const path of [
    ...programs.map((name) => `bin/${name}`),
    ...['memory-test.sh', 'compose-test.sh', 'helm/test.sh'].map((name) => `deploy/${name}`),
    '.ci/lint-languages',
    '.ci/node/node_modules/.bin/node',
  ]) {
    mkdirSync(dirname(join(home, path)), { recursive: true });
    writeFileSync(join(home, path), standIn, { mode: 0o755 });
  }
  mkdirSync(join(home, 'test/system/redis-libraries'), { recursive: true });
  for (const path of ['.ci/run', 'README.md']) cpSync(join(root, path), join(home, path));
  git('init');
  commit('packages/a/src/a.ts');
});
afterAll(() => rmSync(home, { recursive: true }));

/** Each of `calls` begins with the version of Node.js that was first on its PATH. */
function ci(args: string, variables = {}) {
  writeFileSync(join(home, 'calls'), '');
  const env = { PATH: `${home}/bin:/usr/bin:/bin`, HOME: home, OWN_MAJOR: '20', ...variables };
  const words = ['.ci/run', ...args.split(' ').filter(Boolean)];
  const { status, stdout, stderr } = spawnSync('bash', words, { cwd: home, env, encoding: 'utf8' });
  const calls = readFileSync(join(home, 'calls'), 'utf8').split('\n').slice(0, -1);
  const parts = stdout.match(/(?<=^== part ).*/gm);
  return { status, stdout, stderr, calls, parts, total: stdout.split('\n').at(-2) };
}

it('runs the parts of the gate, adds up their tests, and lists the files by CPU time', () => {
  const { status, stdout, parts, total } = ci('');
  expect(parts).toEqual(['quick', 'seeds', 'medium', 'slow']);
  expect([status, total]).toEqual([0, '4 passed, 0 failed']);
  expect(stdout).toContain('9.00 slow.test.ts\n6.00 quick.test.ts\n');
});

it.each([
  ['quick', '20', [20]],
  ['quick --all', '20', [20, 24, 26]],
  ['quick --all', '24', [24, 20, 26]],
])('runs `%s` on a machine with Node.js %s on the versions %j', (args, own, majors) => {
  const tests = ci(args, { OWN_MAJOR: own }).calls.filter((call) => call.endsWith(' npm test'));
  expect(tests).toEqual(majors.map((major) => `${major} npm test`));
});

it('builds for a part that runs alone, passes its share on, and draws no tests for --all', () => {
  expect(ci('--all slow 2/3').calls.filter((call) => / npm (run|test)/.test(call))).toEqual([
    '20 npm run build',
    '24 npm run test:slow -- --shard=2/3',
  ]);
});

it('draws 60 seeds and the slow tests again only when the source has changed', () => {
  const drawn = () => ci('').calls.filter((call) => /--seeds|drawn by/.test(call));
  const [seeds, tests] = drawn();
  const [first, last] = seeds.match(/--seeds (\d+)\.\.(\d+)/).slice(1);
  expect(Number(last) - Number(first)).toBe(59);
  commit('packages/a/test/a.test.ts');
  expect(drawn()).toEqual([seeds, tests]);
  commit('packages/a/src/b.ts');
  expect(drawn().map((call) => call === seeds || call === tests)).toEqual([false, false]);
});

it.each([
  ['', 'npm run lint'],
  ['', '*--seeds*'],
  ['quick --all', '*nodejs=26'],
  ['medium', 'npm run test:medium'],
  ['slow', '*bundle-command*'],
  ['', 'lint-languages*'],
  ['soak', '*--one-shard*'],
  ['mutants', '*mutants*'],
])('fails `%s` if %s fails', (args, pattern) => {
  const { status, total } = ci(args, { FAILING: pattern });
  expect([status, total]).toEqual([1, expect.stringMatching(/^\d+ passed, 1 failed$/)]);
});

it.each(['quik', 'quick slow', 'quick 1/2', 'slow 4/3', 'slow 0/3'])('rejects `%s`', (args) => {
  expect(ci(args)).toMatchObject({ status: 2, calls: [], stderr: expect.stringMatching(/usage/) });
});

it('has a job in the workflow for every part', () => {
  const { jobs } = parse(readFileSync(join(root, '.github/workflows/ci.yml'), 'utf8'));
  const names = jobs.part.strategy.matrix.part.map((part: string) => part.split(' ')[0]);
  expect(ci('--all')).toMatchObject({ status: 0, parts: [...new Set(names)] });
});
