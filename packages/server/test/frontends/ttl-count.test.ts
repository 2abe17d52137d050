// TTL queries and key counts are the same in every frontend and across shards. Uses three real
// nodes with three shards.
import { type Cashe, connect } from '@cashe/client';
import { type CountResponse, type GetAndTouchResponse, KVClient } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { responseOf } from '../support/api-fixture.js';
import { RestNodes, sendRequest } from './rest/support/rest-nodes.js';

const places = new RestNodes();
let nodes: readonly RunningNode[];
let cashe: Cashe;
const longMs = 3_600_000;

beforeAll(async () => {
  nodes = await places.threeWith(3);
  cashe = await connect({
    endpoints: nodes.map(({ clientAddress }) => clientAddress),
    timeoutMs: 60_000,
  });
});
afterAll(async () => {
  await cashe.close();
  await places.stopAll();
});

describe('the time to live of a key', () => {
  it('is reported, even when absent, and is renewed by getAndTouch', async () => {
    expect(await cashe.ttl('a')).toBeUndefined();
    await cashe.set('a', 'one');
    expect(await cashe.ttl('a')).toBeNull();
    expect(await cashe.getAndTouch('a', { ttlMs: longMs })).toBe('one');
    expect(await cashe.ttl('a')).toBeGreaterThan(longMs / 2);
    expect(await cashe.getAndTouch('a', { ttlMs: null })).toBe('one');
    expect(await cashe.ttl('a')).toBeNull();
    expect(await cashe.getAndTouch('none', { ttlMs: longMs })).toBeUndefined();
    expect((await cashe.getEntry('a'))?.version).toBe(1);
  });

  it('is the same over gRPC and REST', async () => {
    await cashe.set('b', 'two');
    for (const node of nodes) {
      const kv = new KVClient(node.clientAddress, credentials.createInsecure());
      const touched = await responseOf<GetAndTouchResponse>((done) =>
        kv.getAndTouch({ key: 'b', ttlMs: longMs }, done),
      );
      kv.close();
      expect([touched.found, String(touched.value)]).toEqual([true, 'two']);
      const { json } = await sendRequest(node, 'GET', '/v1/keys/b/ttl');
      expect(json).toEqual({ ttl_ms: expect.any(Number) });
      const rest = await sendRequest(node, 'POST', '/v1/keys/b/get-and-touch?no_ttl');
      expect([rest.text, (await sendRequest(node, 'GET', '/v1/keys/b/ttl')).json]).toEqual([
        'two',
        {},
      ]);
      expect((await sendRequest(node, 'GET', '/v1/keys/none/ttl')).status).toBe(404);
    }
  });
});

describe('a count', () => {
  it('covers a prefix or a range in all shards, across several pages', async () => {
    const keys = Array.from({ length: 500 }, (_, at) => `many:${1000 + at}`);
    await cashe.setMany(keys.map((key) => [key, 'v'] as const));
    expect(await cashe.count({ prefix: 'many:' })).toBe(500);
    expect(await cashe.count({ prefix: 'many:', start: 'many:1100', end: 'many:1110' })).toBe(10);
    expect(await cashe.namespace('many').count()).toBe(500);
    expect(await cashe.namespace('many').count({ start: '1490' })).toBe(10);
    const all = await cashe.count();
    for (const node of nodes) {
      const kv = new KVClient(node.clientAddress, credentials.createInsecure());
      let [total, start, pages]: [number, string | undefined, number] = [0, '', 0];
      while (start !== undefined) {
        const range = { start, end: '', limit: 40 };
        const page = await responseOf<CountResponse>((done) =>
          kv.count({ prefix: '', range }, done),
        );
        total += page.count;
        start = page.cursor;
        pages += 1;
      }
      kv.close();
      expect(total).toBe(all);
      expect(pages).toBeGreaterThan(4);
      expect((await sendRequest(node, 'GET', '/v1/count?prefix=many:')).json).toEqual({
        count: 500,
      });
    }
  });
});
