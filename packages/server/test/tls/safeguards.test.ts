// A start that lacks an option never admits more clients than the previous start did.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { startNode } from '../../src/embedding/embedding.js';
import { TestCa, TestPairFiles } from '../support/certificates.js';

const ca = new TestCa();
const directory = mkdtempSync(join(tmpdir(), 'cashe-safeguards-'));
const files = new TestPairFiles(directory, 'n0', ca.cert, ca.node('n0'));
const tls = { cert: files.certFile, key: files.keyFile, ca: files.caFile };
const crl = join(directory, 'ca.crl');
writeFileSync(crl, ca.revocationList([]));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

async function run(name: string, options: object): Promise<void> {
  const addresses = { listen: '127.0.0.1:0', raftListen: '127.0.0.1:0' };
  const dataDir = join(directory, name);
  const node = await startNode({ id: 'n0', dataDir, ...addresses, ...options });
  await node.ready;
  await node.stop();
}

const relaxed = { tls: { ...tls, clientAuth: 'none' } };

it.each([
  ['tls.cert', { tls }, {}, { insecure: true }, '--insecure'],
  [
    'tls.crl',
    { tls: { ...tls, crl } },
    { tls },
    { tls: { ...tls, crl: 'none' } },
    '--tls-crl=none',
  ],
  ...[
    ['http.client_auth', 'restClientAuth'],
    ['redis.client_auth', 'redisClientAuth'],
  ].map(([key, name]) => [
    key,
    { ...relaxed, [name]: 'require' },
    relaxed,
    { ...relaxed, [name]: 'none' },
    'the new value',
  ]),
])('gives up %s only if a start says so', async (key: string, on, lacking, off, remedy) => {
  await run(key, on);
  const refusal = new RegExp(`last ran with ${key}.*${remedy}`);
  await expect(run(key, lacking)).rejects.toThrow(refusal);
  await expect(run(key, lacking)).rejects.toThrow(refusal);
  await run(key, off);
  await run(key, lacking);
  await run(key, on);
  await expect(run(key, lacking)).rejects.toThrow(refusal);
});
