// Runs the release script in a repository of its own, which has four of this checkout's manifests.
// It publishes to a stand-in for the registry on the loopback interface.
import { once } from 'node:events';
import { cpSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { Project, repository } from './support/projects.js';

const TIMEOUT_MS = 600_000;
const home = 'https://git.example.com/team/cashe';
const image = 'registry.example.com:5000/team/cashe';
const { version } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'));
const project = new Project();
const published = [];
let forbidden = '';
const registry = createServer(async (request, response) => {
  const body = request.method === 'PUT' ? await json(request) : undefined;
  const status = body === undefined ? 404 : body.name === forbidden ? 403 : 201;
  if (status === 201) published.push(body.versions[version]);
  response.writeHead(status, { connection: 'close' }).end('{}');
});

const folders = {
  '@cashe/client': 'packages/client',
  '@cashe/codec': 'packages/core/codec',
  '@cashe/engine': 'packages/core/engine',
  '@cashe/keyv': 'packages/integrations/keyv',
  '@cashe/postgres': 'packages/integrations/postgres',
};
const release = (...args: string[]) =>
  project.run('node', 'scripts/packaging/release.mjs', ...args);

async function commitChangelog(text: string): Promise<void> {
  project.write('CHANGELOG.md', `# Changelog\n\n## ${version}\n\n${text}\n`);
  await project.run('git', 'add', '--all');
  const identity = ['-c', 'user.name=Test', '-c', 'user.email=test@example.com'];
  await project.run('git', ...identity, 'commit', '--no-gpg-sign', '-m', text);
}

/** Its entry points are empty, because packaging.test.ts packs and checks the real files. */
function addPackage(folder: string): void {
  const manifest = readFileSync(join(repository, folder, 'package.json'), 'utf8');
  const { exports, bin } = JSON.parse(manifest);
  const filesOf = (target = {}) =>
    typeof target === 'string'
      ? [target.replace('*', 'any')]
      : Object.values(target).flatMap(filesOf);
  const built = filesOf({ exports, bin });
  const sources = built.map((file) => file.replace(/dist\/(.*)\.js$/, 'src/$1.ts'));
  for (const file of [...sources, ...built, 'dist/.tsbuildinfo'])
    project.write(join(folder, file), '');
  project.write(join(folder, 'package.json'), manifest);
}

beforeAll(async () => {
  await once(registry.listen(0, '127.0.0.1'), 'listening');
  const address = `//127.0.0.1:${registry.address().port}/`;
  // npm must see none of the machine's registries, proxies or logins.
  for (const name of Object.keys(project.env)) if (name !== 'PATH') delete project.env[name];
  project.env.NODE_COMPILE_CACHE = process.env.NODE_COMPILE_CACHE;
  project.env.HOME = project.path('.tsbuild');
  project.env.npm_config_globalconfig = project.path('none');
  project.env.npm_config_registry = `http:${address}`;
  project.write('.tsbuild/.npmrc', `${address}:_authToken=test\nupdate-notifier=false\n`);
  project.write('.gitignore', '.tsbuild\n');
  cpSync(join(repository, 'scripts'), project.path('scripts'), { recursive: true });
  for (const name of ['deploy', 'node_modules', 'package.json']) {
    symlinkSync(join(repository, name), project.path(name));
  }
  for (const folder of Object.values(folders)) addPackage(folder);
  cpSync(join(repository, 'LICENSE'), project.path('LICENSE'));
  await project.run('git', 'init');
  await commitChangelog('Done.');
});

afterAll(() => {
  registry.close();
  project.remove();
});

it('rejects changed and new files, and an unfinished changelog', async () => {
  project.write('new.ts', '');
  await expect(release('--publish')).rejects.toThrow(/commit or remove.*new.ts/s);
  rmSync(project.path('new.ts'));
  project.write('CHANGELOG.md', '');
  await expect(release('--dry-run')).rejects.toThrow(/commit or remove.*CHANGELOG.md/s);
  await commitChangelog('Not released yet.');
  await expect(release('--publish')).rejects.toThrow('says "Not released yet"');
  await commitChangelog('Done.');
});

it.each([
  ['--from=x', 'not a published package'],
  ['--repository=https://me:secret@git.example.com/cashe', 'without credentials'],
  ['--image=cashe:1', 'without a tag'],
])('rejects %s', async (flag, reason) => {
  await expect(release('--publish', flag)).rejects.toThrow(reason);
});

it(
  'publishes dependencies first, with their links, and resumes after a failure',
  async () => {
    const names = [`--repository=${home}.git`, `--image=${image}`];
    const from = '--from=@cashe/postgres';
    expect(await release('--dry-run', from)).toContain('would publish');
    expect(published).toEqual([]);
    forbidden = '@cashe/postgres';
    await expect(release('--publish', ...names)).rejects.toThrow('add --from @cashe/postgres');
    forbidden = '';
    await release('--publish', ...names, from);
    const earlier: string[] = [];
    for (const { name, ...manifest } of published) {
      const source = { url: `git+${home}.git`, directory: folders[name] };
      expect(manifest).toMatchObject({ homepage: home, repository: source });
      earlier.push(name);
    }
    expect(earlier).toEqual([
      '@cashe/codec',
      '@cashe/engine',
      '@cashe/client',
      '@cashe/keyv',
      '@cashe/postgres',
    ]);
    const chart = (name) =>
      parse(readFileSync(project.path(`.tsbuild/chart/cashe/${name}`), 'utf8'));
    expect(chart('values.yaml').image).toMatchObject({ repository: image, tag: '' });
    expect(chart('Chart.yaml')).toMatchObject({ home, appVersion: version });
  },
  TIMEOUT_MS,
);
