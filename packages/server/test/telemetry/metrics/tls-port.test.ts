// With TLS, probes and scrapers need no client certificate for the metrics port, and can see when
// the node's certificate expires. Uses a real node with mutual TLS on its client port.
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../../src/config/options.js';
import { startNode } from '../../../src/embedding/embedding.js';
import { TestCa, TestPairFiles } from '../../support/certificates.js';
import { get, seriesOf } from '../../support/observed-nodes.js';

const ca = new TestCa();
const directory = mkdtempSync(join(tmpdir(), 'cashe-metrics-tls-'));
const pair = ca.node('m0');
let node: RunningNode;

beforeAll(async () => {
  const files = new TestPairFiles(directory, 'm0', ca.cert, pair);
  node = await startNode({
    id: 'm0',
    dataDir: join(directory, 'data'),
    listen: '127.0.0.1:0',
    raftListen: '127.0.0.1:0',
    metrics: '127.0.0.1:0',
    tls: { cert: files.certFile, key: files.keyFile, ca: files.caFile, clientAuth: 'require' },
  });
  await node.ready;
});
afterAll(async () => {
  await node?.stop();
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

function getWithTls(path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const url = `https://${node.metricsAddress}${path}`;
    const call = request(url, { ca: ca.cert, agent: false }, (response) => {
      const chunks: Buffer[] = [];
      response.on('data', (chunk: Buffer) => chunks.push(chunk));
      response.on('end', () => resolve(Buffer.concat(chunks).toString('utf8')));
    });
    call.on('error', reject);
    call.end();
  });
}

describe('the metrics port of a node with TLS', () => {
  it('serves TLS with the node certificate and requests no client one', async () => {
    expect(await getWithTls('/livez')).toBe('ok\n');
    expect(await getWithTls('/readyz?verbose')).toContain('[+]certificate ok\n');
  });

  it('reports when the certificate expires', async () => {
    const series = seriesOf(await getWithTls('/metrics'));
    const expiry = series.get('cashe_tls_certificate_expiry_timestamp_seconds');
    expect(series.get('cashe_tls_chain_expiry_timestamp_seconds{depth="0"}')).toBe(expiry);
    expect(series.get('cashe_tls_chain_lifetime_seconds{depth="1"}')).toBeCloseTo(
      3651 * 86_400,
      -2,
    );
    expect(expiry).toBe(Date.parse(new X509Certificate(pair.cert).validTo) / 1000);
    expect(series.get('cashe_tls_files_unusable')).toBe(0);
  });

  it('responds to plaintext only with an error that says to use TLS', async () => {
    const response = await get(node, '/livez');
    expect(response.status).toBe(400);
    expect(response.body).toContain('TLS');
  });
});
