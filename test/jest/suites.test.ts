import { existsSync, readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from '@jest/globals';

const { cpuSeconds, updated } = require('./cpu-times.cjs');
const { DRAWN_CPU_SECONDS, gateOf, required } = require('./gate.cjs');
const { cpuSecondsOf, filesOf, suiteOf, timeoutMsOf } = require('./suites.cjs');
const { packageFolders } = require('../../scripts/workspaces.cjs');

const root = join(__dirname, '../..');

const slowFiles: string[] = filesOf('long,system', [...cpuSeconds.keys()]);
const sum = (files: string[]): number => files.reduce((all, file) => all + cpuSecondsOf(file), 0);

it.each([
  ['a.test.ts', undefined, 'quick', 3],
  ['a.test.ts', 0.5, 'quick', 3],
  ['a.test.ts', 3, 'medium', 10],
  ['a.test.ts', 500, 'long', 15],
  ['test/system/a.test.ts', 0.5, 'system', 15],
])('%s with a time of %s s is a %s test, with %i minutes', (file, seconds, suite, minutes) => {
  cpuSeconds.set(file, seconds);
  expect([suiteOf(file), timeoutMsOf(file) / 60_000]).toEqual([suite, minutes]);
  cpuSeconds.delete(file);
});

it('takes the median of the logged times, keeps the others, and drops files that are gone', () => {
  const table = '# a comment\n  ~12 b.ts\n  ~40 kept.ts\n  3.0 gone.ts\n';
  const log = '0.31 a.ts\n90.00 b.ts\n20.40 b.ts\n3.00 b.ts\n';
  const rows = updated(table, log, (file) => file !== 'gone.ts').split('\n');
  expect(rows.filter((row) => row[0] === ' ')).toEqual([
    '  0.3 a.ts',
    '   20 b.ts',
    '  ~40 kept.ts',
  ]);
});

it('has no folder of system tests that mirrors a source folder, and so holds unit tests', () => {
  const mirrors = packageFolders(root)
    .map((folder) => join(root, folder))
    .filter((home) => existsSync(join(home, 'src')))
    .flatMap((home) =>
      readdirSync(join(home, 'src'), { recursive: true, encoding: 'utf8' })
        .filter((path) => basename(path) === 'system')
        .map((path) => join(home, 'test', path)),
    );
  expect(mirrors.filter((folder) => existsSync(folder))).toEqual([]);
});

it('rejects a misspelled suite, whose tests would silently not run', () => {
  expect(() => filesOf('long,sytem', [])).toThrow('no test suite "sytem"');
});

it('has only long and system tests that exist among the required ones', () => {
  expect(required.filter((file) => !existsSync(join(root, file)))).toEqual([]);
  expect(filesOf('long,system', required)).toEqual(required);
});

it('gates every commit by the required and the new files, and gives the others their turn', () => {
  const added = 'test/system/new.test.ts';
  const waiting = new Set(slowFiles.filter((file) => cpuSecondsOf(file) < DRAWN_CPU_SECONDS / 4));
  for (let draw = 0; waiting.size > 0 && draw < 1000; draw++) {
    const chosen: string[] = gateOf(draw, [...slowFiles, added]);
    expect([...required, added].filter((file) => !chosen.includes(file))).toEqual([]);
    expect(Math.floor(sum(chosen) - sum(required))).toBeLessThanOrEqual(DRAWN_CPU_SECONDS);
    for (const file of chosen) waiting.delete(file);
  }
  expect([...waiting]).toEqual([]);
  expect(gateOf(7, slowFiles.toReversed())).toEqual(gateOf(7, slowFiles));
});

it('keeps quick tests of every package and frontend', () => {
  const folders = [
    ...packageFolders(root)
      .filter((folder) => existsSync(join(root, folder, 'src')))
      .map((folder) => `${folder}/test`),
    ...['grpc', 'redis', 'rest'].map((name) => `packages/server/test/frontends/${name}`),
  ];
  const testsIn = (folder: string): string[] =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.test.ts'))
      .map((file) => join(folder, file));
  expect(folders.filter((folder) => filesOf('quick', testsIn(folder)).length === 0)).toEqual([]);
});
