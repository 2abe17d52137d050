// A data directory from an earlier release (log format 1, left by kill -9) opens with the same
// state. The expected digest is the one that the old release computed.
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { ClusterProcess, freePorts, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { cashe as command } from '../../packages/cli/test/support/command.js';
import { repositoryRoot, ServerProcess } from './support/server-process.js';

const packed = join(repositoryRoot, 'test/fixtures/directory-2026-11');
let directory = '';

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'cashe-older-'));
  for (const name of await readdir(packed, { recursive: true })) {
    const from = join(packed, name);
    if (!(await stat(from)).isFile()) continue;
    const to = join(directory, name.replace(/\.br$/, ''));
    await mkdir(dirname(to), { recursive: true });
    await writeFile(to, brotliDecompressSync(await readFile(from)));
  }
  await chmod(directory, 0o755);
});
afterAll(() => rm(directory, { recursive: true, force: true }));

it('has the state digest that its own release computed', async () => {
  const { code, text } = await command(['verify', directory]);
  expect(code).toBe(0);
  expect(text).toMatch(/^ +0 .* 412 +412 +efded84413382125$/m);
});

it('serves its data, accepts writes, and replicates them to joining nodes', async () => {
  const [client, raft] = (await freePorts(2)) as [number, number];
  const address = `127.0.0.1:${client}`;
  const places = [`--listenaddr=${address}`, `--raftaddr=127.0.0.1:${raft}`];
  const node = new ServerProcess(['--id=old', `--data-dir=${directory}`, ...places]);
  await node.serves();
  const cashe = await connect({ endpoints: [address], timeoutMs: 100_000 });
  const keys = ['k7', 'k8', 'k14', 'm49', 'schlüssel-€-😀', 'last'];
  expect(await cashe.getMany(keys)).toEqual([
    undefined,
    'value 8'.repeat(8),
    'again',
    'many 49',
    'ünïcode',
    'one',
  ]);
  await cashe.set('k8', 'new');
  expect(await cashe.get('k8')).toBe('new');
  const values = await cashe.getMany(keys);
  await cashe.close();
  const file = join(directory, 'saved');
  expect((await command(['backup', file, `--endpoint=${address}`])).code).toBe(0);
  expect((await node.stop()).code).toBe(0);

  const cluster = await ClusterProcess.start({ size: 1 });
  try {
    const via = `--endpoint=${cluster.endpoints[0]}`;
    expect((await command(['restore', file, via])).code).toBe(0);
    expect((await command(['split', '0', '--into=2', via])).code).toBe(0);
    await waitUntil('keys in the new groups alone', 60_000, async () => {
      const { groups } = await cluster.status(0);
      return groups.every(({ entries, group }) => entries > 0 === group > 0) || undefined;
    });
    await using grown = await connect({ endpoints: cluster.endpoints, timeoutMs: 100_000 });
    expect(await grown.getMany(keys)).toEqual(values);
  } finally {
    await cluster.stop('kill');
  }
});
