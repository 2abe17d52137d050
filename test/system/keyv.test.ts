// Runs Keyv's conformance suite on the packed store against three real nodes. The suite, Keyv 6
// and NestJS are installed from keyv/package.json, which keeps them out of the root's `npm ci`.
import { cpSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { ClusterProcess } from '@cashe/bench';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { expectCallOrder } from '../../packages/integrations/keyv/test/support/call-order.js';
import { expectNoHiddenFailure } from '../../packages/integrations/keyv/test/support/failures.js';
import { expectLikeMap } from '../../packages/integrations/keyv/test/support/map-model.js';
import { lockNewestLibraries } from '../../tools/bench/test/support/newest-libraries.js';
import { Project, repository } from './support/projects.js';

const project = new Project();
let cluster: ClusterProcess;

beforeAll(async () => {
  cpSync(join(__dirname, 'keyv'), project.directory, { recursive: true });
  await lockNewestLibraries(project.directory, project.env);
  const tarballs = (await project.pack()).filter((path) =>
    /cashe-(client|codec|keyv|proto)-[^/]*$/.test(path),
  );
  await project.run(
    'npm',
    'install',
    '--ignore-scripts',
    '--no-audit',
    '--prefer-offline',
    ...tarballs,
  );
  cluster = await ClusterProcess.start();
});

afterAll(async () => {
  project.remove();
  await cluster?.stop('kill');
});

it('keeps invalidations final under NestJS and cache-manager', async () => {
  project.env.CASHE_ENDPOINTS = cluster.endpoints.join(',');
  const report = await project.run('node', '--test', '--test-reporter=tap', 'frameworks.js');
  expect(report).toContain('# pass 4\n# fail 0\n');
});

const majors = [
  ['5', 'keyv5'],
  ['6', 'keyv'],
];

/** Returns the store's package, on this version of Keyv. */
function withKeyv(installedAs: string): Promise<typeof import('@cashe/keyv')> {
  jest.resetModules();
  const keyv = installed(installedAs);
  jest.doMock('keyv', () => keyv);
  return import('@cashe/keyv');
}

function installed(name: string) {
  return jest.requireActual(createRequire(project.path('index.js')).resolve(name));
}

const readme = readFileSync(join(repository, 'packages/integrations/keyv/README.md'), 'utf8');
/** The setups of the README. */
const setups = {
  keyv: () => (store) => store.on('error', () => {}),
  'cache-manager':
    ({ createCache }) =>
    (store) => {
      const cache = createCache({ stores: [store] });
      const { del, mdel, mset } = cache;
      return { ...cache, wrap: store.wrap, setMany: mset, delete: del, deleteMany: mdel };
    },
  cacheable:
    ({ Cacheable }) =>
    (store) => {
      const [setup] = /new Cacheable\(.*?\)(?=`)/.exec(readme);
      const cache = new Function('Cacheable', 'store', `return ${setup}`)(Cacheable, store);
      return Object.assign(cache, { wrap: store.wrap });
    },
};

it.each([
  ['keyv5', 'keyv5'],
  ['keyv', 'keyv'],
  ['cache-manager7', 'keyv5'],
  ['cache-manager7', 'keyv'],
  ['cache-manager', 'keyv'],
  ['cacheable2', 'keyv5'],
  ['cacheable3', 'keyv'],
  ['cacheable', 'keyv'],
])('hides no failure of an outage or a full cache under %s with %s', async (library, keyv) => {
  const { createKeyv } = await withKeyv(keyv);
  const inMemory = new (await import('@cashe/testing')).TestCluster();
  const open = setups[library.replace(/\d+$/, '')](installed(library));
  await expectNoHiddenFailure(inMemory, createKeyv, open).finally(() => inMemory.close());
});

it.each(majors)('keeps the order of calls under Keyv %s', async (_, installedAs) => {
  const { createKeyv } = await withKeyv(installedAs);
  const inMemory = new (await import('@cashe/testing')).TestCluster();
  await expectCallOrder(inMemory.connect(), createKeyv).finally(() => inMemory.close());
});

it.each(majors)('rejects a TTL that is no number under Keyv %s', async (_, installedAs) => {
  const { createKeyv } = await withKeyv(installedAs);
  const inMemory = new (await import('@cashe/testing')).TestCluster();
  const open = (throwOnErrors) => createKeyv(inMemory.connect(), { ttl: 600_000, throwOnErrors });
  const [store, quiet] = [open(true), open(false)];
  try {
    await store.set('k', 'old', null);
    for (const ttl of [Number.NaN, '1h']) {
      const entries = [{ key: 'k', value: 'new', ttl }];
      await expect(store.set('k', 'new', ttl)).rejects.toThrow('a TTL must be a number');
      await expect(store.setMany(entries)).rejects.toThrow('a TTL must be a number');
      const results = [await quiet.set('k', 'new', ttl), await quiet.setMany(entries)];
      expect(results).toEqual([false, [false]]);
    }
    expect(await store.get('k')).toBe('old');
  } finally {
    await inMemory.close();
  }
});

it.each(majors)('behaves like a Map through failovers under Keyv %s', async (_, installedAs) => {
  const { createKeyv } = await withKeyv(installedAs);
  const connection = { endpoints: cluster.endpoints, timeoutMs: 100_000 };
  const options = { namespace: `model-${installedAs}`, ttl: 3_600_000 };
  const instances = [createKeyv(connection, options), createKeyv(connection, options)];
  expect('setRaw' in instances[0]).toBe(installedAs === 'keyv');
  async function killLeader(): Promise<void> {
    await (await cluster.leader()).restart();
    await cluster.waitUntilServing();
  }
  try {
    await expectLikeMap(instances, killLeader, { steps: 500, failovers: 4 });
  } finally {
    await Promise.all(instances.map((keyv) => keyv.disconnect()));
  }
});

it.each(majors)('conforms and type-checks under Keyv %s', async (major, installedAs) => {
  // In this directory `keyv` resolves to the wanted version, for the test and for the store.
  const copy = (from, to = from) =>
    cpSync(project.path(from), project.path(`v${major}/${to}`), { recursive: true });
  copy(`node_modules/${installedAs}`, 'node_modules/keyv');
  copy('node_modules/@cashe/keyv');
  copy('conformance.js');
  project.env.KEYV_MAJOR = major;
  project.env.CASHE_ENDPOINTS = cluster.endpoints.join(',');
  const script = `v${major}/conformance.js`;
  const report = await project.run('node', '--test', '--test-reporter=tap', script);
  expect(report).toContain('# fail 0\n');
  expect(Number(/^# pass (\d+)$/m.exec(report)?.[1])).toBeGreaterThanOrEqual(42);

  project.write(
    `v${major}/types.ts`,
    `import { createKeyv, KeyvCashe } from '@cashe/keyv';
    import { createCache } from '${major === '5' ? 'cache-manager7' : 'cache-manager'}';
    import { Keyv } from 'keyv';
    const connection = { endpoints: ['localhost:3000'] };
    createCache().wrap = createKeyv(connection, { ttl: 1 }).wrap;
    export const instances: Keyv<number>[] = [
      createKeyv<number>(connection, { namespace: 'n', ttl: 1 }),
      new Keyv<number>(new KeyvCashe(connection, { throwOnErrors: false })),
      new Keyv<number>({ store: new KeyvCashe(connection, { throwOnErrors: false }) }),
    ];`,
  );
  const flags = ['--noEmit', '--strict', '--module', 'nodenext', '--types', 'node'];
  const typeRoots = ['--typeRoots', join(repository, 'node_modules/@types')];
  const compiler = join(repository, 'node_modules/.bin/tsc');
  expect(await project.run(compiler, ...flags, ...typeRoots, `v${major}/types.ts`)).toBe('');
});
