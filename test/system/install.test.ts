// Installs Cashe into empty projects from a git URL and from tarballs, and then uses the installed
// packages. It runs with engine-strict and the oldest Node.js on the PATH. Needs git and the npm
// registry.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, renameSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { ClusterProcess, freePorts } from '@cashe/bench';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { ServerProcess } from '../processes/support/server-process.js';
import { Project, repository } from './support/projects.js';

const { scripts, version } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'));
const readme = readFileSync(join(repository, 'README.md'), 'utf8');
const [, readmeSpec] = /npm install (\S*git\+[^\s`]+)/.exec(readme);

/** The directory of the oldest supported Node.js on the PATH. In CI, Node.js 20 comes after 24. */
function oldestNodeDirectory() {
  const found = (process.env.PATH ?? '')
    .split(delimiter)
    .filter((directory) => existsSync(join(directory, 'node')))
    .map((directory) => {
      const printed = execFileSync(join(directory, 'node'), ['--version'], { encoding: 'utf8' });
      const [major, minor] = printed.slice(1).split('.').map(Number);
      return { directory, rank: major * 1000 + minor };
    });
  return found.filter(({ rank }) => rank >= 20_019).sort((a, b) => a.rank - b.rank)[0].directory;
}

/** Commits the working tree to a new repository, so that uncommitted changes are tested too. */
async function gitUrl(source) {
  await source.run('git', 'init', '--quiet');
  // npm clones more than once, and git would compress all files and search for deltas each time.
  await source.run('git', 'config', 'core.compression', '0');
  await source.run('git', 'config', 'pack.window', '0');
  await source.run('git', `--work-tree=${repository}`, 'add', '--all');
  const identity = ['-c', 'user.name=Test', '-c', 'user.email=test@example.com'];
  await source.run('git', ...identity, 'commit', '--quiet', '--no-gpg-sign', '-m', 'Snapshot');
  return `git+file://${source.directory}`;
}

describe.each([
  {
    route: 'tarballs',
    specs: (source) => source.pack(),
    nameOf: (name) => `@cashe/${name}`,
    protos: '@cashe/proto/proto',
  },
  {
    route: 'a git URL',
    specs: async (source) => [readmeSpec.replace(/git\+.*/, await gitUrl(source)), 'keyv@5'],
    nameOf: (name) => (name === 'client' ? '@cashe/client' : `@cashe/client/${name}`),
    protos: '@cashe/client/proto',
  },
])('installed from $route', ({ route, specs, nameOf, protos }) => {
  const source = new Project();
  const project = new Project();
  const command = project.path('node_modules/.bin/cashe');
  const evaluate = (code) => project.run('node', '--input-type=module', '--eval', code);

  beforeAll(async () => {
    project.env.PATH = `${oldestNodeDirectory()}${delimiter}${project.env.PATH}`;
    project.write('package.json', '{ "private": true, "type": "module" }');
    // The project's own commander keeps npm from hoisting the one that Cashe needs.
    const wanted = [...(await specs(source)), 'commander@2'];
    await project.run(
      'npm',
      'install',
      '--engine-strict',
      '--no-audit',
      '--prefer-offline',
      ...wanted,
    );
  });
  afterAll(() => {
    source.remove();
    project.remove();
  });

  it('has the command', async () => {
    expect(await project.run(command, '--version')).toBe(`${version}\n`);
  });

  it('keeps a write when the leader of three nodes is killed', async () => {
    const cluster = await ClusterProcess.start({ command });
    const call = (expression) =>
      evaluate(`
        import { connect } from '${nameOf('client')}';
        const endpoints = ${JSON.stringify(cluster.endpoints)};
        const cashe = await connect({ endpoints, lazy: true, timeoutMs: 100_000 });
        console.log(await ${expression});
        await cashe.close();`);
    try {
      await call("cashe.set('greeting', 'hello')");
      await (await cluster.leader()).kill();
      expect(await call("cashe.get('greeting')")).toBe('hello\n');
    } finally {
      await cluster.stop('kill');
    }
  });

  it('starts a local cluster with cashe dev, and names the SDK as it is installed', async () => {
    const [port] = await freePorts(1);
    const flags = ['--nodes=2', `--base-port=${port}`, `--data-dir=${project.path('dev')}`];
    const dev = new ServerProcess(['dev', ...flags], command);
    try {
      await dev.printed('Ctrl-C stops it');
      expect(dev.stdout).toContain('Cashe serves: 2 nodes');
      const [, url] = /Console: (\S+)/.exec(dev.stdout);
      for (const file of ['', 'main.js', 'console.css', 'lib/preact.js', 'lib/uplot.js']) {
        expect([file, (await fetch(url + file)).status]).toEqual([file, 200]);
      }
      expect(dev.stdout).toContain(`import { connect } from '${nameOf('client')}';`);
    } finally {
      await dev.stop();
    }
    expect(await dev.exited).toEqual({ code: 0, signal: null });
  });

  it('embeds a node and uses it through Keyv', async () => {
    const printed = await evaluate(`
      import { createKeyv } from '${nameOf('keyv')}';
      import { startNode } from '${nameOf('server')}';
      const node = await startNode({ dataDir: 'embedded', listen: ':0', raftListen: ':0' });
      const keyv = createKeyv({ endpoints: [node.clientAddress], timeoutMs: 100_000 });
      await keyv.set('greeting', 'hello');
      console.log(await keyv.get('greeting'));
      await keyv.disconnect();
      await node.stop();`);
    expect(printed).toBe('hello\n');
  });

  it("finds the Lua interpreter's file", async () => {
    const printed = await evaluate(`
      import { connect } from '${nameOf('client')}';
      import { startNode } from '${nameOf('server')}';
      const node = await startNode({ dataDir: 'scripts', listen: ':0', raftListen: ':0' });
      const cashe = await connect({ endpoints: [node.clientAddress], timeoutMs: 100_000 });
      console.log(await cashe.commands.eval('return 6 * 7', 0));
      await cashe.close();
      await node.stop();`);
    expect(printed).toBe('42\n');
  });

  it('has the .proto files, and loads with require', async () => {
    const printed = await project.run(
      'node',
      '--print',
      `require('${nameOf('client')}');
      fs.readFileSync(require.resolve('${protos}/cashe/v1/kv.proto'), 'utf8')`,
    );
    expect(printed).toContain('service KV {');
  });

  it('has types for every entry point', async () => {
    project.write(
      'types.ts',
      `import { connect } from '${nameOf('client')}';
      import { createKeyv } from '${nameOf('keyv')}';
      import { KVClient } from '${nameOf('proto')}';
      import { startCluster } from '${nameOf('server')}';
      import { TestCluster } from '${nameOf('testing')}';
      export { createSessionStore } from '@cashe/client/express-session';
      export { createCacheHandler } from '@cashe/client/next';
      export { connectAdmin } from '@cashe/client/admin';
      export const used = [connect, createKeyv, KVClient, startCluster, TestCluster];
      // @ts-expect-error The key must be a string.
      new TestCluster().connect().get(1);`,
    );
    const flags = ['--noEmit', '--strict', '--module', 'nodenext', '--types', 'node'];
    const compiler = join(repository, 'node_modules/.bin/tsc');
    expect(await project.run(compiler, ...flags, 'types.ts')).toBe('');
    // Only TypeScript 5 still has the resolution that ignores `exports`.
    const older = join(repository, 'node_modules/@arethetypeswrong/core/node_modules/typescript');
    const legacy = '--noEmit --strict --skipLibCheck --module commonjs --target es2022'.split(' ');
    expect(await project.run('node', join(older, 'bin/tsc'), ...legacy, 'types.ts')).toBe('');
  });

  if (route === 'tarballs') return;

  it('also works as cashe, its name without an alias', async () => {
    // An alias changes only the folder, so a second build is not needed.
    const [aliased, plain] = ['@cashe/client', 'cashe'].map((name) =>
      project.path(`node_modules/${name}`),
    );
    const { name, exports } = JSON.parse(readFileSync(join(aliased, 'package.json'), 'utf8'));
    const entries = Object.keys(exports).filter((path) => exports[path].default !== undefined);
    expect(entries).toEqual(expect.arrayContaining(['.', './client', './server']));
    renameSync(aliased, plain);
    try {
      await evaluate(entries.map((path) => `import '${join(name, path)}';`).join(''));
    } finally {
      renameSync(plain, aliased);
    }
  });
});

it('npm start builds without a type check, which the next typecheck makes up for', async () => {
  const project = new Project();
  const run = (script) => project.run('sh', '-c', script.split('&&')[0]);
  project.env.PATH = `${join(repository, 'node_modules/.bin')}${delimiter}${project.env.PATH}`;
  const config = {
    extends: join(repository, 'tsconfig.base.json'),
    compilerOptions: { types: [], outDir: 'dist' },
  };
  project.write('package.json', '{ "type": "module" }');
  project.write('tsconfig.json', '{ "files": [], "references": [{ "path": "packages/server" }] }');
  project.write('packages/server/tsconfig.json', JSON.stringify(config));
  project.write('packages/server/wrong.ts', "export const count: number = 'one';");
  try {
    await run(scripts.start);
    expect(existsSync(project.path('packages/server/dist/wrong.js'))).toBe(true);
    // The launcher replaces the shell, which would not pass on a signal from npm.
    project.write('packages/cli/bin/local-cluster.mjs', 'console.log(process.pid);');
    const pids = await project.run('sh', '-c', `echo $$; ${scripts.start}`);
    expect(pids).toMatch(/^(\d+)\n\1\s*$/);
    await expect(run(scripts.typecheck)).rejects.toThrow('TS2322');
  } finally {
    project.remove();
  }
});

describe('the release script', () => {
  const project = new Project();
  // Nothing here may reach a registry.
  project.env.npm_config_offline = 'true';
  const release = (...args) =>
    project.run('node', join(repository, 'scripts/release.mjs'), ...args);
  const listed = (printed) => [...printed.matchAll(/^\+ @cashe\/(\w+)@/gm)].map(([, name]) => name);
  afterAll(() => project.remove());

  it('lists the public packages in a dry run, dependencies first', async () => {
    const order = listed(await release('--dry-run'));
    const chain = ['codec', 'store', 'host', 'server'];
    expect(order.filter((name) => chain.includes(name))).toEqual(chain);
    expect(order.indexOf('keyv')).toBeGreaterThan(order.indexOf('client'));
    expect(order).not.toContain('bench');
    const last = order.at(-1);
    expect(listed(await release('--dry-run', '--from', `@cashe/${last}`))).toEqual([last]);
  });

  it('rejects an unknown package', async () => {
    await expect(release('--dry-run', '--from', 'x')).rejects.toThrow('not a published package');
  });
});
