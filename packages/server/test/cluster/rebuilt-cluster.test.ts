import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterEach, expect, it } from '@jest/globals';
import { startNode } from '../../src/index.js';

const closers = [];
afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

async function startEmptyNode(listen) {
  const dataDir = mkdtempSync(join(tmpdir(), 'cashe-rebuilt-'));
  closers.push(() => rmSync(dataDir, { recursive: true, force: true }));
  const node = await startNode({ id: 'a', listen, raftListen: '127.0.0.1:0', dataDir });
  closers.push(() => node.stop());
  return node;
}

it('tells a running client that a new cluster serves at its address', async () => {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const lost = await startEmptyNode(address);
  const cashe = await connect({
    endpoints: [address],
    timeoutMs: 60_000,
    connectTimeoutMs: 60_000,
  });
  closers.push(() => cashe.close());
  await cashe.set('a', '1');
  const refused = new Promise((resolve) => {
    cashe.onStatus((event) => event.message?.includes('belongs to cluster') && resolve(event));
  });
  await lost.stop();
  await startEmptyNode(address);

  expect(await refused).toMatchObject({ code: 'CLUSTER_MISMATCH' });
  await expect(cashe.set('a', '2', { timeoutMs: 50 })).rejects.toThrow(cashe.status().clusterId);
});
