// The rules of this code base that a machine can check. A failure lists what breaks the rule as
// file:line; a test in tidy/ shows that each rule finds what it looks for. Generated code
// (packages/proto) is exempt.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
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
} from './tidy/graph.js';
import { folderCycles, layersOf, upwardImports } from './tidy/layers.js';
import { folderOf, readRepository } from './tidy/repository.js';
import { brokenImports, mismappedImports } from './tidy/resolution.js';
import type { Source } from './tidy/source.js';
import {
  bannedConstructs,
  consoleUses,
  impurities,
  longLines,
  moduleState,
  privateNodeUses,
  sleeps,
  switchedOffTests,
  testsOfRpcNames,
  timings,
} from './tidy/syntax.js';

const lineCharactersMax = 100;

const repository = readRepository(join(__dirname, '../..'));
const { sources } = repository;
const inArea = (...areas: readonly Source['area'][]): readonly Source[] =>
  sources.filter(({ area }) => areas.includes(area));

it('the rules see the files of every workspace that npm installs', () => {
  const { packages } = JSON.parse(readFileSync(join(__dirname, '../../package-lock.json'), 'utf8'));
  const installed = Object.keys(packages).filter((path) => !/^$|node_modules\//.test(path));
  const seen = new Set(sources.flatMap(({ pkg }) => (pkg === '' ? [] : [folderOf(pkg)])));
  expect([...seen].sort()).toEqual(installed.sort());
});

describe('formatting', () => {
  it(`no line is longer than ${lineCharactersMax} characters`, () => {
    const handWritten = sources.filter(({ file }) => !file.includes('/gen/'));
    expect(handWritten.flatMap((source) => longLines(source, lineCharactersMax))).toEqual([]);
  });
});

describe('imports', () => {
  it('go only in the direction the layout allows', () => {
    expect(forbiddenImports(repository)).toEqual([]);
  });

  it.each(['host', 'server', 'engine', 'client'])(
    'point down the table of the folders of %s',
    (pkg) => {
      const architecture = readFileSync(join(__dirname, '../../docs/architecture.md'), 'utf8');
      expect(upwardImports(repository, pkg, layersOf(architecture, pkg))).toEqual([]);
    },
  );

  it.each(['engine', 'client'])('make no cycle among the folders of %s, at any depth', (pkg) => {
    expect(folderCycles(repository, pkg)).toEqual([]);
  });

  it('let the core and its tests run without the Redis packages', () => {
    expect(redisLoadedByCore(repository)).toEqual([]);
  });

  it('let the server and the client be installed without each other', () => {
    expect(dependencyChains(repository, 'server', 'client')).toEqual([]);
    expect(dependencyChains(repository, 'client', 'server')).toEqual([]);
  });

  it('cross packages only by the names the exports maps give', () => {
    expect(deepImports(repository)).toEqual([]);
  });

  it('are declared in package.json, and what is declared is imported', () => {
    expect(undeclaredDependencies(repository)).toEqual([]);
  });

  it('make no cycle', () => {
    expect(importCycles(repository)).toEqual([]);
  });

  it('make no cycle among the package.json files', () => {
    expect(packageCycles(repository)).toEqual([]);
  });

  it('reach every source file from an entry', () => {
    expect(unreachableFiles(repository)).toEqual([]);
  });

  it('use every export', () => {
    expect(unusedExports(repository)).toEqual([]);
  });
});

describe('sources', () => {
  it('of pure packages see no clock, timer, promise, randomness, locale or Node', () => {
    const pure = inArea('src').filter(({ pkg }) =>
      /^(raft|store|codec|commands|execution)$/.test(pkg),
    );
    const native = /^packages\/core\/codec\/src\/wire\/native\.ts:\d+ (Buffer|TextDecoder)$/;
    expect(pure.flatMap(impurities).filter((one) => !native.test(one))).toEqual([]);
  });

  it('of host see neither, but may wait for the disk when a replica starts or stops', () => {
    const found = inArea('src').flatMap((source) =>
      source.pkg === 'host' ? impurities(source) : [],
    );
    const waiting =
      /\/core\/host\/src\/\w+\/(boot|cluster|local-replicas)\.ts:\d+ (async|await|Promise)$/;
    expect(found.filter((one) => !waiting.test(one))).toEqual([]);
  });

  it("of the engine's batching and routing are pure too", () => {
    const impure = /\/src\/(commands|framing|handlers|locks|platform)\//;
    const pure = inArea('src').filter(({ file, pkg }) => pkg === 'engine' && !impure.test(file));
    expect(pure).not.toEqual([]);
    expect(pure.flatMap(impurities).filter((one) => !one.endsWith(' TextDecoder'))).toEqual([]);
  });

  it('keep no mutable state at module level', () => {
    // All test clusters of a process draw from one range of ports.
    const ports = 'tools/bench/src/cluster/free-ports.ts';
    const others = inArea('src').filter(({ file }) => file !== ports);
    expect(others.flatMap(moduleState)).toEqual([]);
  });

  it('print only from the command line, a main file or the log', () => {
    const printers = /^packages\/cli\/src\/|\/src\/(.*\/)?(main|log)\.ts$/;
    const silent = inArea('src').filter(({ file }) => !printers.test(file));
    expect(silent.flatMap(consoleUses)).toEqual([]);
  });

  it('of packages use private Node.js APIs only in node-internals/', () => {
    const uses = inArea('src')
      .filter(({ file }) => file.startsWith('packages/'))
      .flatMap(privateNodeUses);
    expect(uses).not.toEqual([]);
    expect(uses.filter((use) => !use.includes('/server/src/node-internals/'))).toEqual([]);
  });

  it("of the client select no behaviour by an RPC's name", () => {
    const client = inArea('src').filter(({ pkg }) => pkg === 'client' || pkg === 'engine');
    expect(client).not.toEqual([]);
    expect(client.flatMap(testsOfRpcNames)).toEqual([]);
  });

  it('have no any, double cast, default export, export *, enum, namespace or decorator', () => {
    // The one exception keeps the programs of two releases compiling.
    const untyped = /^packages\/client\/src\/calls\/type-helpers\.ts:\d+ any$/;
    expect(inArea('src').flatMap(bannedConstructs)).toEqual([expect.stringMatching(untyped)]);
  });
});

describe('builds', () => {
  it('keep what the compiler remembers in dist, so that a deleted one is made again', () => {
    const configs = [...repository.manifests.keys()].map((name) =>
      join(__dirname, '../..', folderOf(name), 'tsconfig.json'),
    );
    const elsewhere = configs.filter(
      (config) => !readFileSync(config, 'utf8').includes('"tsBuildInfoFile": "dist/.tsbuildinfo"'),
    );
    expect(elsewhere).toEqual([]);
  });
});

describe('tests', () => {
  it('import only files and names that exist', () => {
    const read = (file: string): string | undefined => {
      const path = join(__dirname, '../..', file);
      return existsSync(path) ? readFileSync(path, 'utf8') : undefined;
    };
    expect(brokenImports(repository, read)).toEqual([]);
  });

  it('get from Jest the entries that the exports maps name', () => {
    const { moduleNameMapper } = require('../../jest.config.cjs');
    expect(mismappedImports(repository, moduleNameMapper)).toEqual([]);
  });

  it('all run: no .only, .skip, .todo or .failing', () => {
    expect(inArea('test').flatMap(switchedOffTests)).toEqual([]);
  });

  it('do not sleep', () => {
    expect(inArea('test').flatMap(sleeps)).toEqual([]);
  });

  it('bound no real time', () => {
    expect(inArea('test').flatMap(timings)).toEqual([]);
  });
});
