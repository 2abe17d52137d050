import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';

const { filesOf, suiteOf, withHeavy } = require('./suites.cjs');

const root = join(__dirname, '../..');

it.each([
  ['packages/raft/test/log.test.ts', 'quick'],
  ['test/gen.medium.test.ts', 'medium'],
  ['test/genesis.test.ts', 'quick'],
  ['tools/chaos/test/chaos.heavy.long.test.ts', 'long'],
  ['packages/server/test/cli/system/import.test.ts', 'system'],
])('%s is a %s test', (file, suite) => {
  expect(suiteOf(file)).toBe(suite);
});

it('rejects a misspelled suite, whose tests would silently not run', () => {
  expect(() => filesOf('long,sytem', [])).toThrow('no test suite "sytem"');
});

it('runs each file either with the heavy ones or before them', () => {
  const files = ['test/system/helm.heavy.test.ts', 'test/compatibility/stored-data.long.test.ts'];
  expect([withHeavy('only', files), withHeavy('none', files)]).toEqual(files.map((one) => [one]));
  expect(withHeavy(undefined, files)).toEqual(files);
  expect(() => withHeavy('0', files)).toThrow('only or none');
});

it('keeps quick tests of every package and frontend', () => {
  const folders = [
    ...readdirSync(join(root, 'packages'))
      .filter((name) => existsSync(join(root, 'packages', name, 'src')))
      .map((name) => `packages/${name}/test`),
    ...['grpc', 'redis', 'rest'].map((name) => `packages/server/test/frontends/${name}`),
  ];
  const testsIn = (folder: string): string[] =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.test.ts'))
      .map((file) => join(folder, file));
  expect(folders.filter((folder) => filesOf('quick', testsIn(folder)).length === 0)).toEqual([]);
});
