// REST over TLS uses the node's certificate, identifies callers by certificate or token, enforces
// the access policy, and reloads certificates without a restart. Uses real nodes over HTTPS.
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { type Agent, request as httpsRequest } from 'node:https';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { HttpPort } from '../../../src/frontends/rest/http-port.js';
import { defaultHttpLimits } from '../../../src/frontends/rest/limits.js';
import type { RunningNode } from '../../../src/index.js';
import { TlsMaterial } from '../../../src/net/tls-material.js';
import { realScheduler } from '../../../src/system/real-time.js';
import { TestCa, type TestPair, TestPairFiles } from '../../support/certificates.js';
import { post, RestNodes } from './support/rest-nodes.js';

const ca = new TestCa();
const ignore = (): void => undefined;
const nodes = new RestNodes();
const token = 'a-token-of-a-test';
let directory = '';
let files: TestPairFiles;
let node: RunningNode;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'cashe-rest-tls-'));
  files = new TestPairFiles(directory, 's0', ca.cert, ca.node('s0'));
  const { certFile: cert, keyFile: key, caFile } = files;
  node = await nodes.one({
    id: 's0',
    compat: true,
    tls: { cert, key, ca: caFile, clientAuth: 'request' },
    access: {
      roles: [
        {
          name: 'app',
          grants: [
            { verb: 'read', prefix: '' },
            { verb: 'write', prefix: 'app/' },
          ],
        },
      ],
      bindings: [
        { principal: 'client/app', role: 'app' },
        { principal: 'token/ci', role: 'app' },
      ],
      tokens: [{ name: 'ci', sha256: createHash('sha256').update(token).digest('hex') }],
    },
    tuning: { certificatePollMs: 10 },
  });
});

afterAll(async () => {
  await nodes.stopAll();
});
afterAll(() => rmSync(directory, { recursive: true }));

interface Requested {
  readonly method?: string;
  readonly path: string;
  readonly body?: string;
  readonly pair?: TestPair;
  readonly headers?: Readonly<Record<string, string>>;
  readonly agent?: Agent;
}

interface OpPayload {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly text: string;
  readonly serial: string;
}

function query({ method = 'GET', path, body, pair, headers = {} }: Requested): Promise<OpPayload> {
  const url = `https://${node.restAddress}${path}`;
  return new Promise((resolve, reject) => {
    const options = { ...pair, ca: ca.cert, method, headers, agent: false as const };
    const request = httpsRequest(url, options, (response) => {
      const { serialNumber: serial } = (response.socket as TLSSocket).getPeerCertificate();
      const chunks: Buffer[] = [];
      response.on('data', (chunk: Buffer) => chunks.push(chunk));
      response.on('end', () => {
        const text = Buffer.concat(chunks).toString();
        resolve({ status: response.statusCode ?? 0, headers: response.headers, text, serial });
      });
    });
    request.on('error', reject);
    request.end(body);
  });
}

const put = (path: string, more: Partial<Requested> = {}): Promise<OpPayload> =>
  query({ method: 'PUT', path: `/v1/keys/${path}`, body: 'v', ...more });

describe('REST with TLS', () => {
  it('identifies callers by their certificate', async () => {
    const pair = ca.client('app');
    expect((await put('app%2F1', { pair })).status).toBe(200);
    const denied = await put('other', { pair });
    expect([denied.status, JSON.parse(denied.text)]).toMatchObject([
      403,
      { code: 'PERMISSION_DENIED', message: expect.stringContaining('write') },
    ]);
    expect(denied.headers['cashe-outcome']).toBe('not_committed');
  });

  it('identifies callers by their token, in preference to the certificate', async () => {
    const headers = { authorization: `Bearer ${token}` };
    expect((await put('app%2F2', { headers })).status).toBe(200);
    const both = await put('other', { headers, pair: ca.admin('root') });
    expect(both.status).toBe(403);
  });

  it('rejects an unknown token on every route, naming the auth scheme', async () => {
    for (const path of ['/v1/keys/k', '/v1/openapi.json', '/v1/cluster', '/get/k']) {
      const response = await query({ path, headers: { authorization: 'Bearer unknown' } });
      expect(response.status).toBe(401);
      expect(response.headers['www-authenticate']).toBe('Bearer realm="cashe"');
    }
  });

  it('gives anonymous callers no permissions, even on compatibility routes', async () => {
    expect((await put('app%2F3')).status).toBe(403);
    const response = await query({ path: '/get/app%2F1' });
    expect([response.status, JSON.parse(response.text)]).toEqual([
      403,
      { error: expect.stringContaining('read') },
    ]);
  });

  it('checks every op of a batch', async () => {
    const ops = [
      { op: 'set', key: 'app/4', value: '' },
      { op: 'set', key: 'other', value: '' },
      { op: 'get', key: 'other' },
    ];
    const response = await query({
      method: 'POST',
      path: '/v1/batch',
      pair: ca.client('app'),
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ ops }),
    });
    const { results } = JSON.parse(response.text) as { results: readonly { code: string }[] };
    expect(results.map(({ code }) => code)).toEqual(['OK', 'PERMISSION_DENIED', 'OK']);
  });

  it('lets only admins change members, and makes no connection for others', async () => {
    const add = (pair: TestPair): Promise<OpPayload> =>
      query({
        method: 'POST',
        path: '/v1/cluster/members',
        pair,
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ node_id: 'x', raft_address: '127.0.0.1:1' }),
      });
    expect((await add(ca.client('app'))).status).toBe(403);
    expect((await add(ca.admin('root'))).status).toBe(503);
  });

  it('lets an admin add a waiting node over mutual TLS', async () => {
    const waitingFiles = new TestPairFiles(directory, 's1', ca.cert, ca.node('s1'));
    const { certFile: cert, keyFile: key, caFile } = waitingFiles;
    const joiner = await nodes.start({
      id: 's1',
      waitForJoin: true,
      tls: { cert, key, ca: caFile, clientAuth: 'request' },
    });
    const add = (pair: TestPair): Promise<OpPayload> =>
      query({
        method: 'POST',
        path: '/join',
        pair,
        body: JSON.stringify({ id: 's1', addr: joiner.raftAddress }),
      });
    expect((await add(ca.client('app'))).status).toBe(403);
    expect((await add(ca.admin('root'))).status).toBe(200);
    await joiner.ready;
  });

  it('never returns token hashes', async () => {
    const response = await query({ path: '/v1/cluster/access', pair: ca.admin('root') });
    expect(JSON.parse(response.text)).toMatchObject({ policy: { tokens: [{ name: 'ci' }] } });
    expect(response.text).not.toContain('sha256');
  });

  it('replaces the policy only if the expected revision matches', async () => {
    const pair = ca.admin('root');
    const read = await query({ path: '/v1/cluster/access', pair });
    const { policy, revision } = JSON.parse(read.text) as { policy: unknown; revision: number };
    const write = (expected: number): Promise<OpPayload> =>
      query({
        method: 'PUT',
        path: '/v1/cluster/access',
        pair,
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ policy, expected_revision: expected }),
      });
    const stale = await write(revision + 5);
    expect([stale.status, JSON.parse(stale.text)]).toMatchObject([409, { code: 'ABORTED' }]);
    for (const tooLarge of [2 ** 53, 1e25]) {
      const { status, text } = await write(tooLarge);
      expect([status, JSON.parse(text).details]).toEqual([
        400,
        { field: 'body/expected_revision' },
      ]);
    }
    const written = await write(revision);
    expect([written.status, JSON.parse(written.text)]).toEqual([200, { revision: revision + 1 }]);
    // Tokens listed without a hash keep their current hash.
    const headers = { authorization: `Bearer ${token}` };
    expect((await put('app%2F9', { headers })).status).toBe(200);
  });

  it('rejects plain HTTP', async () => {
    const { status, text } = await post(node, '/v1/batch', { ops: [] });
    expect({ status, text }).toEqual({ status: 400, text: 'this port speaks TLS: use https\n' });
  });

  it('closes a stalled handshake', async () => {
    const log = { error: ignore, warn: ignore, info: ignore, debug: ignore };
    const tlsFiles = files.tls('none');
    const from = { files: tlsFiles, nodeId: 's0', log, scheduler: realScheduler };
    const material = await TlsMaterial.load(from);
    const limits = { ...defaultHttpLimits, headTimeoutMs: 100 };
    const tls = { material, clientAuth: 'none' } as const;
    const port = await HttpPort.create({ log, limits, tls, register: ignore });
    const bound = await port.bind([{ host: '127.0.0.1', port: 0 }]);
    const socket = connect(bound, '127.0.0.1');
    socket.on('error', ignore);
    // The start of a TLS record that is never completed.
    socket.write(Buffer.of(0x16, 3, 1, 2, 0, 1));
    await new Promise((resolve) => socket.once('close', resolve));
    await port.close();
    material.close();
  });

  it('uses new certificate files for new connections', async () => {
    const { serial } = await query({ path: '/v1/cluster', pair: ca.admin('root') });
    files.replace(ca.node('s0'));
    let now = serial;
    while (now === serial)
      now = (await query({ path: '/v1/cluster', pair: ca.admin('root') })).serial;
    expect(now).not.toBe(serial);
  });
});
