import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { EXPECTED, projectWithServices } from './bundled/services.js';
import { repository } from './support/projects.js';

const project = projectWithServices();
/** `pg` needs this in an ES module. */
const banner = "import { createRequire as r } from 'module'; const require = r(import.meta.url);";

it.each([
  ['main.cjs', ['--format=cjs']],
  ['main.mjs', ['--format=esm', '--minify', `--banner:js=${banner}`]],
])('runs and ends in the one file %s, without node_modules', async (file, flags) => {
  project.write(
    'main.js',
    `import { prices } from ${JSON.stringify(join(__dirname, 'bundled/prices.js'))};
    prices().then((result) => console.log(JSON.stringify(result)));`,
  );
  const esbuild = join(repository, 'node_modules/.bin/esbuild');
  await project.run(
    esbuild,
    'main.js',
    '--bundle',
    '--platform=node',
    `--outfile=${file}`,
    ...flags,
  );
  expect(JSON.parse(await project.run('node', file))).toEqual(EXPECTED);
});
