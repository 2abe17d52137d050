// Clear removes exactly the keys with a prefix, in every shard and through every frontend. Uses
// three real nodes with three shards.
import { type Cashe, CasheError, connect } from '@cashe/client';
import { type ClearResponse, KVClient } from '@cashe/proto';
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
  const endpoints = nodes.map(({ clientAddress }) => clientAddress);
  cashe = await connect({ endpoints, timeoutMs: 60_000 });
});
afterAll(async () => {
  await cashe.close();
  await places.stopAll();
});

async function fill(prefix: string, count: number): Promise<void> {
  await cashe.setMany(Array.from({ length: count }, (_, at) => [`${prefix}${at}`, 'v'] as const));
}

describe('clearing', () => {
  it('removes the keys with a prefix in batches and reports progress', async () => {
    await fill('old:', 9_000);
    await fill('olt:', 10);
    const progress: number[] = [];
    const removed = await cashe.clear({ prefix: 'old:', onProgress: (sum) => progress.push(sum) });
    expect(removed).toBe(9_000);
    expect(progress.length).toBeGreaterThan(1);
    expect(progress.at(-1)).toBe(9_000);
    expect(await cashe.count({ prefix: 'ol' })).toBe(10);
    expect(await cashe.clear({ prefix: 'old:' })).toBe(0);
  });

  it('keeps keys that are written after it began', async () => {
    await fill('busy:', 9_000);
    const onProgress = (): void => {
      for (let at = 0; at < 9_000; at += 100) void cashe.set(`busy:${at}`, 'new');
    };
    await cashe.clear({ prefix: 'busy:', onProgress });
    await cashe.set('busy:0', 'new');
    const values = new Set<string>();
    for await (const { value } of cashe.scan({ prefix: 'busy:' })) values.add(value);
    expect([...values]).toEqual(['new']);
    expect(await cashe.count({ prefix: 'busy:' })).toBe(90);
  });

  it('lets other calls run between its batches', async () => {
    await fill('many:', 15_000);
    const order: string[] = [];
    const onProgress = (): void => {
      if (order.length > 0) return;
      order.push('first portion');
      void cashe.set('other', 'v').then(() => order.push('another call'));
    };
    await cashe.clear({ prefix: 'many:', onProgress });
    order.push('all of it');
    expect(order).toEqual(['first portion', 'another call', 'all of it']);
  });

  it('stops when its caller cancels, leaving the remaining keys', async () => {
    await fill('left:', 9_000);
    const caller = new AbortController();
    const clearing = cashe.clear({
      prefix: 'left:',
      signal: caller.signal,
      onProgress: () => caller.abort(),
    });
    await expect(clearing).rejects.toBeInstanceOf(CasheError);
    expect(await cashe.count({ prefix: 'left:' })).toBeGreaterThan(0);
    await cashe.clear({ prefix: 'left:' });
    expect(await cashe.count({ prefix: 'left:' })).toBe(0);
  });

  it('is the same over gRPC and REST, and in a namespace', async () => {
    for (const node of nodes) {
      await fill('api:', 30);
      await fill('rest:', 30);
      await fill('space:', 5);
      const kv = new KVClient(node.clientAddress, credentials.createInsecure());
      const request = { prefix: 'api:', all: false, next: new Uint8Array(0) };
      const cleared = await responseOf<ClearResponse>((done) => kv.clear(request, done));
      kv.close();
      expect(cleared).toEqual({ removed: 30, keptLocks: 0, next: undefined });
      expect((await sendRequest(node, 'DELETE', '/v1/keys?prefix=rest:')).json).toEqual({
        removed: 30,
      });
      expect(await cashe.namespace('space').clear()).toBe(5);
    }
    const [node] = nodes as readonly [RunningNode];
    const nothing = await sendRequest(node, 'DELETE', '/v1/keys');
    expect([nothing.status, nothing.json]).toMatchObject([400, { code: 'INVALID_ARGUMENT' }]);
    expect((await sendRequest(node, 'DELETE', '/v1/keys?all&next=_w')).status).toBe(400);
  });

  it('needs an explicit option to remove every key', async () => {
    await fill('any:', 5);
    await expect(cashe.clear({})).rejects.toThrow('clear takes a prefix, or all: true');
    await expect(cashe.clear({ prefix: '' })).rejects.toThrow('clear takes a prefix');
    await expect(cashe.namespace('any').clear({ all: true })).rejects.toThrow('call clear()');
    expect(await cashe.clear({ all: true })).toBeGreaterThan(4);
    expect(await cashe.count()).toBe(0);
  });

  it('survives the loss of a leader and counts each key once', async () => {
    await fill('late:', 15_000);
    let stopped: Promise<void> | undefined;
    const onProgress = (): void => {
      const leader = cashe.status().leaders.at(-1)?.nodeId;
      stopped ??= nodes.find(({ id }) => id === leader)?.stop();
    };
    expect(await cashe.clear({ prefix: 'late:', onProgress })).toBe(15_000);
    await stopped;
    expect(await cashe.count({ prefix: 'late:' })).toBe(0);
  });
});
