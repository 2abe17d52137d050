// Each tidy rule must report a violating snippet and accept a similar valid one.
import {
  deepImports,
  dependencyChains,
  forbiddenImports,
  importCycles,
  packageCycles,
  redisLoadedByCore,
  undeclaredDependencies,
  unreachableFiles,
  unusedExports,
} from './graph.js';
import { folderCycles, layersOf, upwardImports } from './layers.js';
import { folderOf, type Repository } from './repository.js';
import { brokenImports, mismappedImports } from './resolution.js';
import { parseSource, type Source } from './source.js';
import {
  bannedConstructs,
  consoleUses,
  impurities,
  longLines,
  moduleState,
  sleeps,
  switchedOffTests,
  testsOfRpcNames,
  timings,
} from './syntax.js';

type Rule = (source: Source) => readonly string[];

const cases: readonly (readonly [string, Rule, readonly string[], readonly string[]])[] = [
  [
    'longLines',
    (source) => longLines(source, 20),
    ["const x = '12345678';"],
    ["const x = '1234567';"],
  ],
  [
    'impurities',
    impurities,
    [
      'export const now = Date.now();',
      'export type P = Promise<void>;',
      'export const r = Math.random();',
      'const { random } = Math;',
      'async function f() {}',
      'const f = async () => 0;',
      'class C { async m() {} }',
      'for await (const x of y) {}',
      'setTimeout(() => 0, 1);',
      'const b = Buffer.alloc(1);',
      "const d = process.env['X'];",
      "'a'.localeCompare('b');",
      'new Intl.Collator();',
      'new WeakRef({});',
      'console.log(1);',
    ],
    [
      'interface Clock { Date: number; process(): void }',
      'function f(process: number) { return process; }',
      'const { imul } = Math;',
      'const x = { Promise: 1 }; x.Promise;',
      '// Promise, Date',
    ],
  ],
  [
    'moduleState',
    moduleState,
    [
      'let a = 1;',
      'var a = 1;',
      'export let a = 1;',
      'const m = new Map();',
      'export const s: Set<number> = new Set();',
      'class C { static n = 0; }',
    ],
    [
      'const a = 1;',
      'function f() { let a = 1; return a; }',
      'const m: ReadonlyMap<string, number> = new Map();',
      'class C { static readonly n = 0; m = new Map(); }',
    ],
  ],
  ['consoleUses', consoleUses, ["console.log('x');"], ['const log = { console: 1 }; log.console;']],
  [
    'testsOfRpcNames',
    testsOfRpcNames,
    ["rpc.name === 'a';", "rpc.name.startsWith('a');", '/a/.test(rpc.name);', "a === 'kv.watch';"],
    ['startSpan(rpc.name);', 'handlers[method.path];'],
  ],
  [
    'bannedConstructs',
    bannedConstructs,
    [
      'const a: any = 1;',
      'function f(x: any[]) {}',
      'const a = b as unknown as number;',
      'export default 1;',
      'export default class {}',
      'const a = 1; export { a as default };',
      "export * from './x.js';",
      "export * as x from './x.js';",
      'enum E { A }',
      'namespace N { export const x = 1; }',
    ],
    ['const a = b as unknown;', 'const any = 1;', "export { a } from './x.js';"],
  ],
  [
    'switchedOffTests',
    switchedOffTests,
    [
      "it.only('x', () => {});",
      "describe.skip('x', () => {});",
      "test.todo('x');",
      "it.only.each([1])('x', () => {});",
      "xit('x', () => {});",
      "fdescribe('x', () => {});",
    ],
    ["it.each([1])('x', () => {});", 'cursor.skip(1);'],
  ],
  [
    'sleeps',
    sleeps,
    [
      'await new Promise((resolve) => setTimeout(resolve, 5));',
      'await new Promise<void>((done) => { setTimeout(() => done(), 5); });',
      'await new Promise(function (r) { setTimeout(() => { r(1); }, 5); });',
      "import { setTimeout } from 'node:timers/promises';",
    ],
    [
      'await new Promise((_resolve, reject) => { setTimeout(reject, 5); });',
      'await new Promise((resolve) => setImmediate(resolve));',
      'await new Promise((resolve) => server.close(resolve));',
    ],
  ],
  [
    'timings',
    timings,
    ['expect(performance.now() - startedMs).toBeLessThan(5);'],
    ['expect(performance.now() - startedMs).toBeGreaterThan(5);', 'expect(took).toBeLessThan(5);'],
  ],
];

describe.each(cases)('%s', (_name, rule, bad, good) => {
  it.each(bad)('reports %j', (text) => {
    expect(rule(parseSource('packages/core/raft/src/a.ts', text))).toHaveLength(1);
  });

  it.each(good)('accepts %j', (text) => {
    expect(rule(parseSource('packages/core/raft/src/a.ts', text))).toEqual([]);
  });
});

const packages = ['proto', 'codec', 'raft', 'store', 'client', 'server', 'bench', 'simulator'];

/** A repository of these files in which every package exports src/index.ts and depends on zod. */
function repositoryOf(files: Readonly<Record<string, string>>): Repository {
  const exports = new Map([
    ['.', 'src/index.ts'],
    ['./core', 'src/core/index.ts'],
  ]);
  const sources = Object.entries(files).map(([file, text]) => parseSource(file, text));
  return {
    sources,
    manifests: new Map(packages.map((name) => [name, { exports, dependencies: new Set(['zod']) }])),
    entries: new Set(packages.map((name) => `${folderOf(name)}/src/index.ts`)),
    rootDependencies: new Set(['fast-check']),
  };
}

describe('forbiddenImports', () => {
  const pathOf = (file: string): string => file.replace(/^\w+/, folderOf);

  it.each([
    ['raft/src/a.ts', 'node:fs'],
    ['raft/src/a.ts', '@cashe/codec'],
    ['codec/src/a.ts', 'protobufjs'],
    ['store/src/a.ts', '@cashe/raft'],
    ['store/src/a.ts', 'node:crypto'],
    ['store/src/a.ts', '@cashe/proto'],
    ['client/src/a.ts', '@cashe/store'],
    ['client/src/a.ts', '@cashe/proto'],
    ['client/src/a.ts', '@grpc/grpc-js'],
    ['client/src/a.ts', '@cashe/host'],
    ['host/src/a.ts', 'node:fs'],
    ['host/src/a.ts', '@cashe/proto'],
    ['host/src/a.ts', '@cashe/commands'],
    ['host/src/a.ts', '@cashe/execution'],
    ['execution/src/a.ts', '@cashe/host'],
    ['host/src/a.ts', '@cashe/server'],
    ['wal/src/a.ts', '@cashe/client'],
    ['server/src/rpc/a.ts', '@cashe/wal'],
    ['server/src/frontends/grpc/a.ts', '../../rpc/index.js'],
    ['server/src/frontends/grpc/a.ts', '@cashe/client'],
    ['server/src/embedding/a.ts', '@cashe/client'],
    ['server/src/rpc/a.ts', '@cashe/engine'],
    ['engine/src/a.ts', '@cashe/client'],
    ['engine/src/a.ts', '@cashe/commands'],
    ['cli/src/a.ts', '@cashe/client/parts'],
    ['server/src/server.ts', '@cashe/bench'],
    ['cli/src/a.ts', '@cashe/raft'],
    ['cli/src/a.ts', '@cashe/wal'],
    ['bench/src/a.ts', '@cashe/raft'],
    ['simulator/src/a.ts', '@cashe/server'],
    ['simulator/src/a.ts', '@cashe/proto'],
    ['port/src/a.ts', '@cashe/server'],
    ['frontend/src/a.ts', '@cashe/server'],
    ['frontend/src/a.ts', '@cashe/port'],
    ['server/src/frontends/rest/a.ts', '@cashe/port/info'],
  ])('reports that %s imports %s', (file, specifier) => {
    const text = `import type { x } from '${specifier}';`;
    expect(forbiddenImports(repositoryOf({ [pathOf(file)]: text }))).toEqual([
      `${pathOf(file)}:1 imports ${specifier}`,
    ]);
  });

  it.each([
    ['raft/src/a.ts', './b.js'],
    ['store/src/a.ts', '@cashe/codec'],
    ['client/src/a.ts', '@cashe/codec'],
    ['client/src/a.ts', 'node:os'],
    ['host/src/a.ts', './turn/b.js'],
    ['host/src/a.ts', '@cashe/raft'],
    ['wal/src/a.ts', '@cashe/host'],
    ['server/src/frontends/grpc/a.ts', '@cashe/engine'],
    ['server/src/frontends/grpc/a.ts', '../shared/tokens.js'],
    ['port/src/a.ts', '@cashe/frontend'],
    ['server/src/node/a.ts', '@cashe/port'],
    ['server/src/server.ts', '@cashe/wal'],
    ['cli/src/a.ts', '@cashe/client'],
    ['cli/src/a.ts', '@cashe/server/calls'],
    ['simulator/src/a.ts', '@cashe/host'],
    ['simulator/src/a.ts', '@cashe/client/parts'],
    ['raft/test/a.ts', 'node:fs'],
  ])('lets %s import %s', (file, specifier) => {
    const text = `export const x = import('${specifier}');`;
    expect(forbiddenImports(repositoryOf({ [pathOf(file)]: text }))).toEqual([]);
  });

  it.each([
    ['import', ['packages/server/test/support/b.ts:1 imports ../../../redis/lua/c.js']],
    ['import type', []],
  ])('follows a test of the core to a Redis package: %s', (keyword, expected) => {
    const repository = repositoryOf({
      'packages/core/host/test/a.ts': "import { b } from '../../../server/test/support/b.js';",
      'packages/server/test/support/b.ts': `${keyword} { c } from '../../../redis/lua/c.js';`,
    });
    expect(redisLoadedByCore(repository)).toEqual(expected);
  });
});

describe('dependencyChains', () => {
  it.each([
    ['@cashe/migration', ['server → port → migration → client']],
    ['@cashe/codec', []],
  ])('follows the package.json files through a port that needs %s', (dependency, expected) => {
    const declared = { server: '@cashe/port', port: dependency, migration: '@cashe/client' };
    const manifests = new Map(
      Object.entries(declared).map(([name, one]) => [
        name,
        { exports: new Map(), dependencies: new Set([one, 'yaml']) },
      ]),
    );
    const repository = { ...repositoryOf({}), manifests };
    expect(dependencyChains(repository, 'server', 'client')).toEqual(expected);
  });
});

describe('upwardImports', () => {
  const table =
    '## Folders of `host`\n| `top/` | a |\n| `left/`, `right/` | b |\n## Next\n| `new/` |';

  it.each([
    ['top/a.ts', '../left/b.js', 0],
    ['left/deep/a.ts', '../b.js', 0],
    ['left/a.ts', '../ports.js', 0],
    ['left/a.ts', '../top/b.js', 1],
    ['left/a.ts', '../right/b.js', 1],
    ['ports.ts', './left/b.js', 1],
    ['new/a.ts', './b.js', 1],
  ])('finds in %s, which imports %s, %i offences', (file, specifier, count) => {
    const text = `import type { B } from '${specifier}';`;
    const repository = repositoryOf({ [`packages/core/host/src/${file}`]: text });
    expect(upwardImports(repository, 'host', layersOf(table, 'host'))).toHaveLength(count);
  });
});

describe('folderCycles', () => {
  it.each([
    [{ 'a/x.ts': '../b/x.js', 'b/x.ts': '../a/y.js' }, ['a → b → a']],
    [{ 'a/b/x.ts': '../c/d/x.js', 'a/c/x.ts': '../b/y.js' }, ['a/b → a/c → a/b']],
    [{ 'a/x.ts': './b/x.js', 'a/b/x.ts': '../y.js' }, ['a/* → a/b → a/*']],
    [{ 'a/x.ts': '../b/x.js', 'b/x.ts': '../c/x.js', 'c/x.ts': '../a/y.js' }, ['a → b → c → a']],
    [{ 'a/x.ts': './gen/x.js', 'a/gen/x.ts': '../y.js' }, []],
    [{ 'index.ts': './a/x.js', 'a/x.ts': '../y.js' }, []],
  ])('finds in %j the cycles %j', (imports, expected) => {
    const files = Object.entries(imports).map(([file, specifier]) => [
      `packages/client/src/${file}`,
      `import type { B } from '${specifier}';`,
    ]);
    expect(folderCycles(repositoryOf(Object.fromEntries(files)), 'client')).toEqual(expected);
  });
});

describe('the other import rules', () => {
  it('see imports that leave the package, reach into tests or are not exported', () => {
    const repository = repositoryOf({
      'packages/core/store/src/a.ts': "import '../../codec/src/b.js';\nimport '../test/c.js';",
      'packages/core/store/test/a.test.ts':
        "import '../src/a.js';\nimport '@cashe/codec/src/b.js';",
      'packages/server/src/a.ts': "import '@cashe/client/core';",
    });
    expect(deepImports(repository)).toEqual([
      'packages/core/store/src/a.ts:1 imports ../../codec/src/b.js',
      'packages/core/store/src/a.ts:2 imports ../test/c.js',
      'packages/core/store/test/a.test.ts:2 imports @cashe/codec/src/b.js',
    ]);
  });

  it('see undeclared and unused dependencies', () => {
    const text = "import 'yaml';\nimport 'zod/v4';";
    const files = packages.map((name) => [`${folderOf(name)}/src/a.ts`, "import 'zod';"]);
    const repository = repositoryOf({
      ...Object.fromEntries(files),
      'packages/server/src/a.ts': text,
      'packages/client/src/a.ts': '',
      'packages/client/test/a.test.ts': "import 'fast-check';\nimport 'zod';",
    });
    expect(undeclaredDependencies(repository)).toEqual([
      'packages/server/src/a.ts:1 imports yaml',
      'packages/client/package.json: zod is not imported',
    ]);
  });

  it('see a cycle, types included', () => {
    const repository = repositoryOf({
      'packages/core/raft/src/a.ts': "import { b } from './b.js';",
      'packages/core/raft/src/b.ts': "export { c } from './c.js';",
      'packages/core/raft/src/c.ts': "import type { a } from './a.js';",
    });
    const [a, b, c] = ['a', 'b', 'c'].map((name) => `packages/core/raft/src/${name}.ts`);
    expect(importCycles(repository)).toEqual([`${a} → ${b} → ${c} → ${a}`]);
  });

  it('see packages that depend on each other', () => {
    const needing = (name: string) => ({ exports: new Map(), dependencies: new Set([name]) });
    const manifests = new Map([
      ['cli', needing('@cashe/server')],
      ['server', needing('@cashe/cli')],
    ]);
    expect(packageCycles({ ...repositoryOf({}), manifests })).toEqual([
      '@cashe/cli → @cashe/server → @cashe/cli',
    ]);
  });

  it('see files that nothing reaches and exports that nobody imports', () => {
    const repository = repositoryOf({
      'packages/core/raft/src/index.ts': "export { used } from './a.js';\nexport const open = 1;",
      'packages/core/raft/src/a.ts': 'export const used = 1;\nexport const idle = 2, tested = 3;',
      'packages/core/raft/src/worker.ts': 'export interface Unused {}',
      'packages/core/raft/src/orphan.ts': "new URL('./worker.js', import.meta.url);",
      'packages/core/raft/test/a.test.ts': "import { tested } from '../src/a.js';",
    });
    expect(unreachableFiles(repository)).toEqual([
      'packages/core/raft/src/worker.ts',
      'packages/core/raft/src/orphan.ts',
    ]);
    expect(unusedExports(repository)).toEqual(['packages/core/raft/src/a.ts:2 idle']);
  });
});

describe('brokenImports', () => {
  const test = 'packages/core/raft/test/a.random.test.ts';
  const unlisted = new Map([
    ['packages/core/raft/src/generated.ts', 'export const generated = 1;'],
    ['packages/core/raft/test/data.json', '{}'],
  ]);
  const brokenIn = (text: string): string[] => {
    const repository = repositoryOf({
      'packages/core/raft/src/index.ts': "export * from './generated.js';",
      'packages/core/raft/src/a.ts': 'export const [a, { b, x: c }] = f();\nexport type T = 1;',
      [test]: text,
    });
    return brokenImports(repository, (file) => unlisted.get(file));
  };

  it.each([
    ["import { a } from '../src/gone.js';", '../src/gone.js does not exist'],
    ["import { x } from '../src/a.js';", '../src/a.js does not export x'],
    ["import type { U } from '../src/a.js';", '../src/a.js does not export U'],
    ["import a from '../src/a.js';", '../src/a.js does not export default'],
    ["export { d } from '../src/a.js';", '../src/a.js does not export d'],
    ["import { a } from '@cashe/raft';", '@cashe/raft does not export a'],
    ["import '@cashe/raft/gone';", '@cashe/raft/gone does not exist'],
    ["import '@cashe/raft/core';", '@cashe/raft/core does not exist'],
    ["import('../dist/gone.js');", '../dist/gone.js does not exist'],
    ["const { d: a } = await import('../src/a.js');", '../src/a.js does not export d'],
    ["const { d } = require('../src/a.js');", '../src/a.js does not export d'],
    ["f(require('./gone.json'));", './gone.json does not exist'],
  ])('reports %s', (text, defect) => {
    expect(brokenIn(text)).toEqual([`${test}:1 ${defect}`]);
  });

  it.each([
    "import { a, b, c as d, type T } from '../src/a.js';",
    "import * as all from '../dist/a.js';",
    "import { generated } from '@cashe/raft';",
    "const { a: d, ...rest } = await import('../src/a.js');",
    "const { field } = require('./data.json');",
    "import { anything } from 'zod';",
  ])('accepts %s', (text) => {
    expect(brokenIn(text)).toEqual([]);
  });
});

it('mismappedImports sees an entry that Jest maps to another file', () => {
  const repository = repositoryOf({
    'test/a.test.ts': "import '@cashe/raft';\nimport '@cashe/raft/core';",
  });
  const mapper = {
    '^@cashe/raft$': '<rootDir>/packages/core/raft/src/index.ts',
    '^@cashe/raft/(\\w+)$': '<rootDir>/packages/core/raft/src/$1.ts',
  };
  expect(mismappedImports(repository, mapper)).toEqual([
    '@cashe/raft/core is packages/core/raft/src/core/index.ts, not packages/core/raft/src/core.ts',
  ]);
});
