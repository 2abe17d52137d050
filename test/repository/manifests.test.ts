// The root package.json is what an installation from git sees, so it has to mirror the workspaces.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const { packageFolders } = require('../../scripts/workspaces.cjs');

const root = join(__dirname, '../..');
const read = (path) => JSON.parse(readFileSync(join(root, path), 'utf8'));
const rootManifest = read('package.json');
const published = packageFolders(root)
  .map((folder) => read(`${folder}/package.json`))
  .filter((manifest) => manifest.publishConfig !== undefined);

it('the root declares exactly the third-party dependencies of the published packages', () => {
  const specs = ({ dependencies = {} }) =>
    Object.entries(dependencies)
      .filter(([name]) => !name.startsWith('@cashe/'))
      .map(([name, range]) => `${name}@${range}`);
  expect(specs(rootManifest).sort()).toEqual([...new Set(published.flatMap(specs))].sort());
});

it('the packages, the image and the changelog name the same version', () => {
  const { version } = rootManifest;
  expect(published.filter((manifest) => manifest.version !== version)).toEqual([]);
  expect(readFileSync(join(root, 'Dockerfile'), 'utf8')).toContain(`ARG VERSION=${version}\n`);
  const python = readFileSync(join(root, 'packages/python/pyproject.toml'), 'utf8');
  expect(python).toContain(`\nversion = "${version}"\n`);
  expect(readFileSync(join(root, 'CHANGELOG.md'), 'utf8')).toContain(`\n## ${version}\n`);
});
