// Transactions are atomic and behave the same in every frontend, and invalidating a tag affects
// every shard. Uses three real nodes with two shards.
import { type Cashe, connect } from '@cashe/client';
import { KVClient, type TransactionResponse } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { responseOf } from '../support/api-fixture.js';
import { RestNodes, sendRequest } from './rest/support/rest-nodes.js';

const places = new RestNodes();
let nodes: readonly RunningNode[];
let callers: readonly Cashe[];

beforeAll(async () => {
  nodes = await places.threeWith(3);
  callers = await Promise.all(
    nodes.map(({ clientAddress }) => connect({ endpoints: [clientAddress], timeoutMs: 60_000 })),
  );
});
afterAll(async () => {
  await Promise.all(callers.map((cashe) => cashe.close()));
  await places.stopAll();
});

const transfer = (by: number) =>
  ({
    then: [
      { increment: '{bank}a', by: -by, min: 0 },
      { increment: '{bank}b', by },
    ],
  }) as const;

describe('a transaction', () => {
  it('never transfers more than the balance under concurrency', async () => {
    const [cashe] = callers as readonly [Cashe];
    await cashe.transaction({ then: [{ set: '{bank}a', value: '50' }, { delete: '{bank}b' }] });
    const read = { then: [{ get: '{bank}a' }, { get: '{bank}b' }] } as const;
    const moves = callers.flatMap((caller) =>
      Array.from({ length: 10 }, () =>
        caller.transaction(transfer(3)).then(
          () => 'moved',
          (error: unknown) => error,
        ),
      ),
    );
    const sums = callers.map(async (caller) => {
      const { results } = await caller.transaction(read);
      return results.reduce((sum, value) => sum + Number(value ?? 0), 0);
    });
    expect(await Promise.all(sums)).toEqual([50, 50, 50]);
    const ended = await Promise.all(moves);
    expect(ended.filter((one) => one === 'moved')).toHaveLength(16);
    expect(ended.find((one) => one !== 'moved')).toMatchObject({
      code: 'CONDITION_FAILED',
      outcome: 'notCommitted',
      message: expect.stringContaining('op 0: the sum is out of its bounds; nothing was changed'),
    });
    expect((await cashe.transaction(read)).results).toEqual(['2', '48']);
  });

  it('returns a result for each op of the branch that ran', async () => {
    const [cashe] = callers as readonly [Cashe];
    const claim = {
      if: [{ key: '{7}lock', exists: false }],
      then: [
        { set: '{7}lock', value: 'me', ttlMs: 600_000 },
        { touch: '{7}none', ttlMs: null },
      ],
      else: [{ get: '{7}lock' }],
    } as const;
    const first = await cashe.transaction(claim);
    if (!first.succeeded) throw new Error('somebody has the lock');
    const { revision } = first;
    expect(first.results).toEqual([{ revision, applied: true }, false]);
    const second = await cashe.transaction(claim);
    expect(second).toMatchObject({ succeeded: false, results: ['me'] });
    const cart = cashe.namespace<{ n: number }>('cart');
    await cart.set('{1}', { n: 1 });
    const swapped = await cart.transaction({
      if: [{ key: '{1}', value: { n: 1 } }],
      then: [{ get: '{1}' }, { set: '{1}', value: { n: 2 } }],
    });
    expect(swapped.results[0]).toEqual({ n: 1 });
    expect(await cart.get('{1}')).toEqual({ n: 2 });
  });

  it('is rejected before sending if its keys do not share a hash tag', async () => {
    const [cashe] = callers as readonly [Cashe];
    const apart = cashe.transaction({ then: [{ delete: 'a' }, { delete: 'b' }] });
    await expect(apart).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      outcome: 'notCommitted',
      message: expect.stringContaining('the keys "a" and "b" may be in different shards'),
    });
    const wrong = { then: [{ get: 'a', as: 'bytes' }] };
    await expect(cashe.transaction(wrong)).rejects.toThrow('a get of a transaction has no option');
  });

  it('is the same over gRPC and REST', async () => {
    for (const node of nodes) {
      const kv = new KVClient(node.clientAddress, credentials.createInsecure());
      const op = { $case: 'increment', value: { key: '{x}n', step: undefined } } as const;
      const get = { $case: 'get', value: { key: '{x}n' } } as const;
      const ops = [{ kind: op }, { kind: get }];
      const requested = { conditions: [{ key: '{x}none', exists: false }], ops, elseOps: [] };
      const done = await responseOf<TransactionResponse>((end) => kv.transaction(requested, end));
      const count = done.results[0]?.count ?? 0;
      expect(done).toMatchObject({ succeeded: true, results: [{ count }, { found: true }] });
      const apart = { ...requested, conditions: [{ key: 'y', exists: false }] };
      const rejected = responseOf<TransactionResponse>((end) => kv.transaction(apart, end));
      await expect(rejected).rejects.toThrow('may be in different shards');
      kv.close();
      const body = JSON.stringify({
        if: [{ key: '{x}n', value: Buffer.from(String(count)).toString('base64') }],
        then: [
          { op: 'increment', key: '{x}n' },
          { op: 'get', key: '{x}n' },
          { op: 'delete', key: '{x}none' },
        ],
      });
      const headers = { 'content-type': 'application/json' };
      const { json, status } = await sendRequest(node, 'POST', '/v1/transaction', {
        body,
        headers,
      });
      const value = Buffer.from(String(count + 1)).toString('base64');
      expect([status, json]).toMatchObject([
        200,
        {
          succeeded: true,
          results: [{ count: count + 1 }, { found: true, value }, { found: false }],
        },
      ]);
      const odd = [
        { op: 'increment', key: '{x}n', tags: ['t'] },
        { op: 'set', key: '{x}n', value: '', by: 5 },
      ];
      for (const step of odd) {
        const wrong = { headers, body: JSON.stringify({ then: [step] }) };
        const responded = await sendRequest(node, 'POST', '/v1/transaction', wrong);
        const field = step.op === 'set' ? 'by' : 'tags';
        const message = `then 0: ${step.op} does not take ${field}`;
        expect(responded).toMatchObject({ status: 400, json: { message } });
      }
    }
  });
});

describe('a tag', () => {
  it('invalidates its keys in every shard, through every frontend', async () => {
    const [cashe, other] = callers as readonly [Cashe, Cashe];
    const keys = Array.from({ length: 40 }, (_, at) => `page${at}`);
    const fill = () =>
      cashe.setMany(
        keys.map((key) => [key, key]),
        { tags: ['site', 'all'] },
      );
    const left = async () => (await other.getMany(keys)).filter((value) => value !== undefined);
    await fill();
    await cashe.set('other', 'stays', { tags: ['others'] });
    await other.invalidateTag('site');
    expect(await left()).toEqual([]);
    await fill();
    const [node] = nodes as readonly [RunningNode];
    const invalidated = await sendRequest(node, 'POST', '/v1/tags/site/invalidate');
    expect(invalidated).toMatchObject({ status: 200, json: { tag: 'site' } });
    expect(await left()).toEqual([]);
    await sendRequest(node, 'PUT', '/v1/keys/page1', {
      body: 'x',
      headers: { 'cashe-tags': 'a%2Cb, all' },
    });
    expect(await left()).toEqual(['x']);
    const kv = new KVClient(node.clientAddress, credentials.createInsecure());
    await responseOf<unknown>((end) => kv.invalidateTag({ tag: 'a,b' }, end));
    kv.close();
    expect(await left()).toEqual([]);
    expect(await cashe.get('other')).toBe('stays');
    await expect(cashe.invalidateTag('')).rejects.toThrow('a tag is empty');
    const many = Array.from({ length: 257 }, (_, at) => `${at}`);
    await expect(cashe.set('k', 'v', { tags: many })).rejects.toThrow(
      'a key may have at most 256 tags',
    );
  });
});
