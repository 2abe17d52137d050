import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { startCluster, startNode } from '../../src/index.js';

const dataDir = mkdtempSync(join(tmpdir(), 'cashe-names-'));
const base = { dataDir, listen: '127.0.0.1:0', raftListen: '127.0.0.1:0' };
afterAll(() => rmSync(dataDir, { recursive: true, force: true }));

it.each([
  [{ max_bytes: 1 << 24 }, 'max_bytes: is not an option; did you mean maxBytes?'],
  [{ defaultTtl: 5 }, 'did you mean defaultTtlMs?'],
  [{ leaderaddr: '127.0.0.1:1' }, 'did you mean join?'],
  [{ tls: { clientauth: 'none' } }, 'tls.clientauth: is not an option; did you mean clientAuth?'],
  [{ access: { role: [] } }, 'did you mean roles?'],
])('startNode rejects %j', async (options, message) => {
  await expect(async () => startNode({ ...base, ...options })).rejects.toThrow(message);
});

it('startCluster names a misspelled option, not the one that is then missing', async () => {
  await expect(startCluster({ datadir: dataDir, founders: [] })).rejects.toThrow('mean dataDir?');
  await expect(startCluster({ dataDir, founder: [] })).rejects.toThrow('did you mean founders?');
});

it('startNode ignores unrelated properties', async () => {
  const node = await startNode({ ...base, region: 'eu', name: 'shop', test: true, logger: {} });
  await node.stop();
  expect(await node.closed).toMatchObject({ kind: 'stopped' });
});
