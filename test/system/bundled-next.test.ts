// Next.js is installed from the lock file of test/system/frameworks.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts, waitUntil } from '@cashe/bench';
import { beforeAll, expect, it } from '@jest/globals';
import { lockNewestLibraries } from '../../tools/bench/test/support/newest-libraries.js';
import { EXPECTED, projectWithServices } from './bundled/services.js';
import { repository } from './support/projects.js';

const BUILD_MS = 900_000;
const project = projectWithServices();

beforeAll(async () => {
  for (const file of ['package.json', 'package-lock.json', '.npmrc']) {
    cpSync(join(repository, 'test/system/frameworks', file), project.path(file));
  }
  await lockNewestLibraries(project.directory, project.env);
  const tarballs = (await project.pack()).filter((one) =>
    /-(client|codec|engine|postgres)-\d/.test(one),
  );
  await project.run('npm', 'install', '--prefer-offline', 'pg@8.23.1', ...tarballs);
  cpSync(join(__dirname, 'bundled/prices.js'), project.path('app/prices.js'));
  project.write(
    'app/route.js',
    `import { prices } from './prices.js';
    export const POST = async () => Response.json(await prices());`,
  );
  project.write(
    'next.config.mjs',
    "export default { output: 'standalone', experimental: { cpus: 1 } };",
  );
  project.env.NEXT_TELEMETRY_DISABLED = '1';
  project.env.NODE_ENV = 'production';
}, BUILD_MS);

it.each(['--turbopack', '--webpack'])(
  'tracks a pool in a production build with %s',
  async (bundler) => {
    await project.run('node', 'node_modules/next/dist/bin/next', 'build', bundler);
    const [port] = await freePorts(1);
    const env = { ...project.env, PORT: `${port}`, HOSTNAME: '127.0.0.1' };
    const server = project.path('.next/standalone/server.js');
    const child = spawn('node', [server], { env, stdio: ['ignore', 'ignore', 'inherit'] });
    const exited = once(child, 'exit');
    try {
      const url = `http://127.0.0.1:${port}`;
      await waitUntil('Next.js responds', BUILD_MS / 3, () => fetch(url));
      expect(await (await fetch(url, { method: 'POST' })).json()).toEqual(EXPECTED);
    } finally {
      child.kill('SIGKILL');
      await exited;
    }
  },
  BUILD_MS,
);
