// Tests the embedding API: runs all initial members in one process and uses them via the SDK.
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { startCluster, startNode } from '../../src/index.js';

let directory = '';

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'cashe-embedding-'));
});

afterEach(async () => {
  await rm(directory, { recursive: true });
});

async function foundersFile(capacity: number): Promise<string> {
  const ports = await freePorts(6);
  const genesis = [0, 1, 2].map((i) => ({
    id: `e${i}`,
    client: `127.0.0.1:${ports[2 * i]}`,
    raft: `127.0.0.1:${ports[2 * i + 1]}`,
  }));
  const file = join(directory, 'founders.json');
  await writeFile(file, JSON.stringify({ cluster: { genesis }, cache: { capacity } }));
  return file;
}

describe('startCluster', () => {
  it('starts all initial members of a file that the client also uses', async () => {
    const config = await foundersFile(2);
    const cluster = await startCluster({ config, dataDir: directory });
    const cashe = await connect({ config });
    try {
      expect(cluster.nodes.map((node) => node.id)).toEqual(['e0', 'e1', 'e2']);
      await cashe.setMany({ a: '1', b: '2', c: '3' });
      // The file's capacity applies, so the least recently used key, a, is evicted.
      expect(await cashe.getMany(['a', 'b', 'c'])).toEqual([undefined, '2', '3']);
    } finally {
      await cashe.close();
      await cluster.stop();
    }
    const reasons = await Promise.all(cluster.nodes.map((node) => node.closed));
    expect(reasons.map((reason) => reason.kind)).toEqual(['stopped', 'stopped', 'stopped']);
  });

  it('rejects a file without initial members, naming the key and the file', async () => {
    const config = join(directory, 'empty.json');
    await writeFile(config, '{}');
    await expect(startCluster({ config, dataDir: directory })).rejects.toMatchObject({
      name: 'ConfigError',
      message: expect.stringContaining('cluster.genesis'),
    });
  });
});

describe('startNode', () => {
  it('bootstraps a one-node cluster on free ports and keeps its data', async () => {
    const options = { id: 'one', listen: '127.0.0.1:0', raftListen: '127.0.0.1:0' };
    const dataDir = join(directory, 'one');
    const first = await startNode({ ...options, dataDir });
    await first.ready;
    const before = await connect({ endpoints: [first.clientAddress], timeoutMs: 100_000 });
    await before.set('k', 'v');
    await before.close();
    await first.stop();

    const again = await startNode({ ...options, dataDir });
    await again.ready;
    const after = await connect({ endpoints: [again.clientAddress], timeoutMs: 100_000 });
    expect(await after.get('k')).toBe('v');
    await after.close();
    await again.stop();
  });
});
