// Every frontend returns the same keys in the same order, and a scan survives a leader change. Uses
// three real nodes with three shards, through gRPC, REST and the SDK.
import { type Cashe, connect } from '@cashe/client';
import { KVClient, type ScanResponse } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { responseOf } from '../support/api-fixture.js';
import { RestNodes, sendRequest } from './rest/support/rest-nodes.js';

const places = new RestNodes();
let nodes: readonly RunningNode[];
let cashe: Cashe;

beforeAll(async () => {
  nodes = await places.threeWith(3);
  cashe = await connect({ endpoints: nodes.map(({ clientAddress }) => clientAddress) });
});
afterAll(async () => {
  await cashe.close();
  await places.stopAll();
});

describe('a scan', () => {
  it('lists one level of folders through any node', async () => {
    await cashe.setMany({ 'doc/a': '1', 'doc/b/1': '2', 'doc/b/2': '3', 'doc/ü': '4', other: '5' });
    const expected = ['doc/a', 'doc/b/', 'doc/ü'];
    const found: string[] = [];
    for await (const { key } of cashe.scan({ prefix: 'doc/', delimiter: '/' })) found.push(key);
    expect(found).toEqual(expected);
    const range = { start: '', end: '', delimiter: '/', keysOnly: false, limit: 0 };
    for (const node of nodes) {
      const kv = new KVClient(node.clientAddress, credentials.createInsecure());
      const { cursor, keys } = await responseOf<ScanResponse>((done) =>
        kv.scan({ prefix: 'doc/', range }, done),
      );
      kv.close();
      expect([keys.map(({ key }) => key), cursor]).toEqual([expected, undefined]);
      const rest = await sendRequest(node, 'GET', '/v1/keys?prefix=doc/&delimiter=/');
      expect(rest.json).toEqual({
        keys: [
          { key: 'doc/a', value: 'MQ==', revision: expect.any(Number), version: 1 },
          { key: 'doc/b/', is_folder: true },
          { key: 'doc/ü', value: 'NA==', revision: expect.any(Number), version: 1 },
        ],
      });
    }
  });

  it('queries every group, even before it knows how many there are', async () => {
    const keys = Array.from({ length: 20 }, (_, at) => `few:${10 + at}`);
    await cashe.setMany(keys.map((key) => [key, 'v'] as const));
    expect(cashe.status().leaders.length).toBeGreaterThan(2);
    const endpoints = nodes.map(({ clientAddress }) => clientAddress);
    const late = await connect({ endpoints, lazy: true });
    const found: string[] = [];
    for await (const { key } of late.scan({ prefix: 'few:' })) found.push(key);
    await late.close();
    expect(found).toEqual(keys);
  });

  it('resumes at the cursor, with and without values', async () => {
    await cashe.setMany({ 'p/1': 'a', 'p/2': 'b', 'p/3': 'c' }, { ttlMs: 60_000 });
    const path = '/v1/keys?prefix=p/&limit=2&keys_only';
    const first = await sendRequest(nodes[0]!, 'GET', path);
    const shown = { revision: expect.any(Number), version: 1, ttl_ms: expect.any(Number) };
    expect(first.json).toEqual({
      keys: ['p/1', 'p/2'].map((key) => ({ key, ...shown })),
      cursor: 'p/3',
    });
    const next = await sendRequest(nodes[1]!, 'GET', `${path}&start=p/3`);
    expect(next.json).toEqual({ keys: [{ key: 'p/3', ...shown }] });
  });

  it('continues on the next leader and returns each key once', async () => {
    const keys = Array.from({ length: 3_000 }, (_, at) => `many:${10_000 + at}`);
    await cashe.setMany(keys.map((key) => [key, 'v'] as const));
    const found: string[] = [];
    for await (const { key } of cashe.scan({ prefix: 'many:', timeoutMs: 20_000 })) {
      found.push(key);
      if (found.length !== 500) continue;
      const leader = cashe.status().leaders.at(-1)?.nodeId;
      await nodes.find(({ id }) => id === leader)?.stop();
    }
    expect(found).toEqual(keys);
  });
});
