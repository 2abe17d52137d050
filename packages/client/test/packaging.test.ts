// The published packages are complete, small, and resolve for every kind of consumer. The test
// packs them, checks the client with publint and are-the-types-wrong, then unpacks it with its
// dependencies into an empty project and loads it. It runs on dist, so build first. It needs no
// network.
import { execFile } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { Namespace } from '../src/api/namespace.js';
import { Cashe } from '../src/index.js';

const { packageFolder } = require('../../../scripts/workspaces.cjs');

const root = join(__dirname, '../../..');
const homeOf = (name: string): string => join(root, packageFolder(root, name));
/** The client and its dependencies from this repository. */
const packages = ['codec', 'engine', 'client'];
/** Type instantiations for a program that uses the whole API: the measured 61,541 plus 10%. */
const instantiationsMax = 67_700;
/** The CPU time of an import grows with its number of files, whatever their size. */
const importedFilesMax = 80;
const published = [
  'codec',
  'proto',
  'engine',
  'client',
  'raft',
  'store',
  'commands',
  'host',
  'execution',
  'wal',
  'lua',
  'migration',
  'frontend',
  'port',
  'server',
  'testing',
  'keyv',
  'postgres',
];
const installedBytesMax = 12_000_000;
const env = {
  ...process.env,
  // Each project has its own paths, so nothing would read its compile cache.
  NODE_DISABLE_COMPILE_CACHE: '1',
  // The compiler needs the least CPU time with one thread and few garbage collections.
  GOGC: '400',
  GOMAXPROCS: '1',
};
const run = (program: string, args: readonly string[], options = {}) =>
  promisify(execFile)(program, args, { env, ...options });

interface Packed {
  readonly filename: string;
  readonly files: readonly string[];
}

let directory = '';
let packed: ReadonlyMap<string, Packed> = new Map();

/** Runs the pack script, unpacks each package, and returns its files by the package's name. */
async function packAll(): Promise<Map<string, Packed>> {
  const { stdout } = await run(process.execPath, [
    join(root, 'scripts/packaging/pack.mjs'),
    directory,
  ]);
  const tarballs = stdout.trim().split('\n');
  const listed = tarballs.map(async (tarball) => {
    const filename = basename(tarball);
    const name = filename.replace(/^cashe-(?:client-)?([a-z]+)-.*$/, '$1');
    mkdirSync(join(directory, name));
    const { stdout: list } = await run('tar', ['-xvzf', tarball, '-C', join(directory, name)]);
    const files = list
      .trim()
      .split('\n')
      .map((path) => path.replace(/^package\//, ''));
    return [name, { filename, files }] as const;
  });
  return new Map(await Promise.all(listed));
}

/** Runs a checker tool. If it fails, its whole report becomes the failure message. */
async function check(tool: string, ...args: readonly string[]): Promise<string> {
  try {
    await run(join(root, 'node_modules/.bin', tool), args, { cwd: directory });
    return 'passes';
  } catch (error) {
    const { stdout, stderr } = error as { stdout?: string; stderr?: string };
    return `${stdout}${stderr}`;
  }
}

/** An empty project with the packed packages unpacked and their dependencies linked. */
async function makeProject(contents = packages): Promise<string> {
  const project = mkdtempSync(join(directory, 'project-'));
  for (const name of contents) {
    const home = join(project, 'node_modules/@cashe', name);
    mkdirSync(dirname(home), { recursive: true });
    // Through a symbolic link, a package would not find the project's other packages.
    await run('cp', ['-Rl', join(directory, name, 'package'), home]);
    const manifest = JSON.parse(readFileSync(join(home, 'package.json'), 'utf8')) as {
      dependencies: Record<string, string>;
    };
    for (const dependency of Object.keys(manifest.dependencies ?? {})) {
      const link = join(project, 'node_modules', dependency);
      if (dependency.startsWith('@cashe/')) continue;
      mkdirSync(dirname(link), { recursive: true });
      rmSync(link, { force: true });
      const own = join(homeOf(name), 'node_modules', dependency);
      symlinkSync(existsSync(own) ? own : join(root, 'node_modules', dependency), link);
    }
  }
  return project;
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'cashe-pack-'));
  packed = await packAll();
});

afterAll(() => {
  rmSync(directory, { recursive: true, force: true });
});

describe('the packed client', () => {
  it('contains the compiled files, and no sources or tests', () => {
    const files = packed.get('client')?.files ?? [];
    expect(files).toEqual(
      expect.arrayContaining(['dist/index.js', 'dist/index.d.ts', 'dist/parts.js']),
    );
    const known = /^(dist\/.*\.(js|d\.ts)|cjs\/.*\.js(on)?|package\.json|README\.md|LICENSE)$/;
    expect(files.filter((path) => !known.test(path))).toEqual([]);
  });

  it("matches the manual's install line, with every package that it depends on", () => {
    const isMatched = (name: string) => /^cashe-(codec|client)-/.test(packed.get(name)!.filename);
    expect([...packed.keys()].filter(isMatched)).toEqual(packages);
  });

  it('passes publint', async () => {
    expect(await check('publint', 'run', packed.get('client')?.filename ?? '', '--strict')).toBe(
      'passes',
    );
  });

  it('passes are-the-types-wrong', async () => {
    const tarball = packed.get('client')?.filename ?? '';
    // Node.js loads the ES modules with `require` too.
    const flags = ['--ignore-rules', 'cjs-resolves-to-esm'];
    expect(await check('attw', ...flags, '--', tarball)).toBe('passes');
  });

  it('loads in an empty project, by import and by require', async () => {
    const project = await makeProject();
    writeFileSync(
      join(project, 'esm.mjs'),
      "await import('@cashe/client');\nawait import('@cashe/client/parts');\n",
    );
    writeFileSync(
      join(project, 'cjs.cjs'),
      "require('@cashe/client');\nrequire('@cashe/client/parts');\n",
    );
    for (const file of ['esm.mjs', 'cjs.cjs']) {
      const { stdout, stderr } = await run(process.execPath, [join(project, file)]);
      expect(stdout + stderr).toBe('');
    }
  });

  it('shares classes between import and require, and errors with its CommonJS copy', async () => {
    const code = `import('@cashe/client').then(async (esm) => {
      const cjs = require('./node_modules/@cashe/client/cjs/index.js');
      const errors = await Promise.all([esm, cjs].map((sdk) => sdk.connect('x').catch((e) => e)));
      const { RpcError } = require('./node_modules/@cashe/client/cjs/api/gen/admin.js');
      const isShared = errors[0] instanceof cjs.CasheError && errors[1] instanceof esm.CasheError &&
        new RpcError('a:1', 'UNAVAILABLE', '') instanceof require('@cashe/client/admin').RpcError;
      console.log(require('@cashe/client').Cashe === esm.Cashe, cjs.Cashe === esm.Cashe, isShared);
    })`;
    const { stdout } = await run(process.execPath, ['-e', code], { cwd: await makeProject() });
    expect(stdout).toBe('true false true\n');
  });

  it('is fully covered by the consumer program', () => {
    const source = readFileSync(
      join(root, 'packages/integrations/testing/test/support/consumer.ts'),
      'utf8',
    );
    const methods = [Cashe, Namespace].flatMap((one) => Object.getOwnPropertyNames(one.prototype));
    const left = methods.filter((name) => !new RegExp(`\\.${name}[(.]`).test(source));
    expect(left).toEqual(['constructor', 'constructor']);
  });

  it.each([
    ['ESM', 'mts'],
    ['CommonJS', 'cts'],
  ])('type-checks a program that uses the whole API, as %s', async (_form, ending) => {
    const project = await makeProject([...packages, 'store', 'commands', 'lua', 'testing']);
    symlinkSync(join(root, 'node_modules/@types'), join(project, 'node_modules/@types'));
    const source = join(root, 'packages/integrations/testing/test/support/consumer.ts');
    cpSync(source, join(project, `consumer.${ending}`));
    const compilerOptions = {
      strict: true,
      noEmit: true,
      skipLibCheck: false,
      types: ['node'],
      target: 'es2023',
      lib: ['es2023'],
      module: 'nodenext',
    };
    const config = { compilerOptions, files: [`consumer.${ending}`] };
    writeFileSync(join(project, 'tsconfig.json'), JSON.stringify(config));
    const compiler = join(root, 'node_modules/.bin/tsc');
    const compiled = run(compiler, ['-p', project, '--extendedDiagnostics']);
    const { stdout } = await compiled.catch((error: { readonly stdout: string }) => error);
    expect(stdout).not.toContain('error TS');
    const [, count] = /^Instantiations:\s+(\d+)$/m.exec(stdout) ?? [];
    expect(Number(count)).toBeLessThan(instantiationsMax);
  });

  it('has a small install size', async () => {
    const project = await makeProject();
    expect(
      bytesOf(packages.map((name) => join(project, 'node_modules/@cashe', name))),
    ).toBeLessThan(installedBytesMax);
  });

  it.each([
    ['import', ['--input-type=module', '-e', "import '@cashe/client'"]],
    ['require', ['-e', "require('@cashe/client')"]],
  ])('loads only what its exports need on %s', async (_how, args) => {
    const project = await makeProject();
    const listing = join(project, 'loaded');
    await run(process.execPath, args, { cwd: project, env: { ...env, NODE_V8_COVERAGE: listing } });
    const { result } = JSON.parse(readFileSync(join(listing, readdirSync(listing)[0]), 'utf8'));
    const files = result.flatMap(({ url }) => url.split('/node_modules/').slice(1).slice(-1));
    expect(files).toContain('@cashe/client/dist/api/cashe.js');
    expect(files.filter((file) => !/^@cashe\/(client|codec|engine)\//.test(file))).toEqual([]);
    const lazy =
      /dist\/(commands\/|dispatch\/|handlers\/|transport\/connection|api\/connect-admin)/;
    expect(files.filter((file) => !file.includes('/codec/') && lazy.test(file))).toEqual([]);
    expect(files.length).toBeLessThanOrEqual(importedFilesMax);
  });
});

/**
 * Total size in bytes of the packages in these folders and their dependencies, each counted once.
 */
function bytesOf(folders: readonly string[]): number {
  const seen = new Set<string>();
  const add = (folder: string): number => {
    if (seen.has(folder)) return 0;
    seen.add(folder);
    const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as {
      readonly dependencies?: Record<string, string>;
    };
    const needed = Object.keys(manifest.dependencies ?? {})
      .filter((name) => !name.startsWith('@cashe/'))
      .map((name) => join(root, 'node_modules', name));
    const files = readdirSync(folder, { recursive: true, withFileTypes: true });
    const own = files
      .filter((file) => file.isFile())
      .map((file) => statSync(join(file.parentPath, file.name)).size);
    return [...own, ...needed.map(add)].reduce((sum, bytes) => sum + bytes, 0);
  };
  return folders.map(add).reduce((sum, bytes) => sum + bytes, 0);
}

describe('the packed command line', () => {
  it('has the cashe command with only its declared dependencies', async () => {
    const needed = new Set(['cli']);
    for (const name of needed) {
      const manifest = readFileSync(join(homeOf(name), 'package.json'), 'utf8');
      for (const dependency of Object.keys(JSON.parse(manifest).dependencies ?? {})) {
        if (dependency.startsWith('@cashe/')) needed.add(dependency.slice('@cashe/'.length));
      }
    }
    const home = join(await makeProject([...needed]), 'node_modules/@cashe/cli');
    const { bin } = JSON.parse(readFileSync(join(home, 'package.json'), 'utf8'));
    const { stdout } = await run(process.execPath, [join(home, bin.cashe), 'serve', '--help']);
    expect(stdout).toContain('--listenaddr');
  });
});

it('the packed PostgreSQL package needs only the SDK, pg and its dependencies', async () => {
  const cwd = await makeProject([...packages, 'postgres']);
  symlinkSync(join(root, 'node_modules/pg'), join(cwd, 'node_modules/pg'));
  const node = async (...args: string[]) => (await run(process.execPath, args, { cwd })).stdout;
  const command = 'node_modules/@cashe/postgres/bin/cashe-postgres.mjs';
  const printed = await node(command, 'install', '--print');
  expect(printed).toContain('cashe.outbox');
  expect(await node('--print', "require('@cashe/postgres').migrationSql()")).toBe(printed);
});

describe('every published package', () => {
  const manifests = () =>
    [...packed.keys()].map((name) =>
      JSON.parse(readFileSync(join(directory, name, 'package/package.json'), 'utf8')),
    );

  it('comes after its dependencies, and names their versions', () => {
    const earlier = {};
    for (const { dependencies = {}, name, version } of manifests()) {
      const siblings = Object.entries(dependencies).filter(([one]) => one.startsWith('@cashe/'));
      expect(earlier).toMatchObject(Object.fromEntries(siblings));
      earlier[name] = version;
    }
    expect([...packed.keys()].sort()).toEqual([...published, 'cli', 'console'].sort());
    expect(new Set(Object.values(earlier)).size).toBe(1);
  });

  // Unlike Node.js, Jest 29 does not go on to the next condition if a nested one has no match.
  it.each(['import', 'require'])('has exports that Jest 29 can %s', (kind) => {
    const conditions = ['node', 'node-addons', kind, 'default'];
    const resolve = (target) =>
      typeof target === 'object'
        ? resolve(target[Object.keys(target).find((one) => conditions.includes(one))])
        : target;
    const rootManifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
    const targets = [rootManifest, ...manifests()].flatMap(({ exports = {} }) =>
      Object.values(exports),
    );
    expect(targets.filter((target) => resolve(target) === undefined)).toEqual([]);
  });

  it.each(published)('%s has a license and a self-contained README', (name) => {
    const files = packed.get(name)?.files ?? [];
    expect(files).toEqual(expect.arrayContaining(['LICENSE', 'README.md', 'dist/index.d.ts']));
    // A relative link would be broken on the registry's page.
    const page = readFileSync(join(homeOf(name), 'README.md'), 'utf8');
    expect(page.match(/\]\((?!https:|#)[^)]*\)/g) ?? []).toEqual([]);
    // Publishing directly from the package's folder would include whatever files are in it.
    const manifest = readFileSync(join(homeOf(name), 'package.json'), 'utf8');
    expect(JSON.parse(manifest)).toMatchObject({ private: true });
    expect(JSON.parse(manifest).keywords).toContain('cashe');
  });

  it("returns only types that a program's declarations can name", async () => {
    const subpaths = [
      'client/admin',
      'client/express-session',
      'client/grpc',
      'client/http',
      'client/next',
      'proto/data',
    ];
    const entries = ['client', 'keyv', 'testing', 'server', 'raft', 'proto', ...subpaths];
    const project = await makeProject(published);
    symlinkSync(join(root, 'node_modules/keyv'), join(project, 'node_modules/keyv'));
    const script = join(root, 'test/compatibility/check-names.mjs');
    const { stdout } = await run(process.execPath, [
      script,
      project,
      ...entries.map((entry) => `@cashe/${entry}`),
    ]);
    const reports = JSON.parse(stdout);
    expect(reports.flatMap(({ failures }) => failures)).toEqual([]);
    expect(reports.filter(({ tried }) => tried > 0)).toHaveLength(entries.length);
  }, 600_000);

  it('refers to no source map, because none is shipped', async () => {
    for (const { filename } of packed.values()) {
      const options = { cwd: directory, maxBuffer: 2 ** 26 };
      const { stdout } = await run('tar', ['-xzOf', filename], options);
      expect(stdout.match(/sourceMappingURL=.*/)?.[0]).toBeUndefined();
    }
  });

  /** Copies the parts of the repository that packing the codec needs. */
  function copyOf(...folders: readonly string[]): string {
    const copy = mkdtempSync(join(directory, 'copy-'));
    const files = ['LICENSE', 'scripts', 'packages/core/codec/package.json'];
    for (const path of [...files, ...folders]) {
      cpSync(join(root, path), join(copy, path), { recursive: true, preserveTimestamps: true });
    }
    symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'));
    return join(copy, 'packages');
  }

  const packIn = (copy: string): Promise<unknown> =>
    run(process.execPath, [join(copy, '../scripts/packaging/pack.mjs'), copy]);

  it('is not packed beside the tarballs of another release', async () => {
    const built = copyOf('packages/core/codec/src', 'packages/core/codec/dist');
    writeFileSync(join(built, 'cashe-client-0.13.0.tgz'), '');
    await expect(packIn(built)).rejects.toThrow('has cashe-client-0.13.0.tgz of another release');
  });

  it('is not packed if its build is missing or outdated', async () => {
    const fresh = copyOf('packages/core/codec/src');
    await expect(packIn(fresh)).rejects.toThrow(/@cashe\/codec has no .*npm run build/);
    const built = copyOf('packages/core/codec/src', 'packages/core/codec/dist');
    await packIn(built);
    writeFileSync(join(built, 'core/codec/dist/gone.js'), '');
    await expect(packIn(built)).rejects.toThrow(/has dist\/gone\.js, whose source is gone/);
    writeFileSync(join(built, 'core/codec/src/index.ts'), '');
    await expect(packIn(built)).rejects.toThrow(/is older than its sources/);
    expect(readdirSync(fresh).filter((name) => name.endsWith('.tgz'))).toEqual([]);
  });
});
