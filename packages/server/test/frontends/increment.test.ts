// Counters are exact under concurrency and behave the same in every frontend. Uses three real
// nodes, through the SDK, gRPC and REST.
import { type Cashe, connect, textCodec } from '@cashe/client';
import { createReader, createWriter, encodeStep } from '@cashe/codec';
import { type IncrementResponse, KVClient, KVService } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { responseOf } from '../support/api-fixture.js';
import { RestNodes, sendRequest } from './rest/support/rest-nodes.js';

const places = new RestNodes();
let nodes: readonly RunningNode[];
let callers: readonly Cashe[];

beforeAll(async () => {
  nodes = await places.three();
  callers = await Promise.all(
    nodes.map(({ clientAddress }) => connect({ endpoints: [clientAddress], timeoutMs: 60_000 })),
  );
});
afterAll(async () => {
  await Promise.all(callers.map((cashe) => cashe.close()));
  await places.stopAll();
});

/** Encoded by hand, because the generated code loses precision above 2^53. */
function encodeIncrement(key: string, step: Uint8Array): Buffer {
  const writer = createWriter();
  writer.string(1, key);
  writer.bytes(2, step);
  return Buffer.from(writer.finish());
}

describe('an increment', () => {
  it('is applied exactly once and returns a distinct count', async () => {
    const adds = callers.flatMap((cashe) =>
      Array.from({ length: 50 }, () => cashe.increment('total')),
    );
    const counts = (await Promise.all(adds)).map(({ count }) => count);
    expect(counts.sort((a, b) => a - b)).toEqual(Array.from(adds, (_, at) => at + 1));
    expect(await callers[0]?.get('total')).toBe('150');
  });

  it('is a rate limiter in one call', async () => {
    const [cashe] = callers as readonly [Cashe];
    const limit = { max: 3, ttlMs: 600_000 };
    const results = await Promise.all(
      [1, 2, 3, 4, 5].map(() => cashe.increment('limit', 1, limit)),
    );
    expect(results.map(({ applied }) => applied)).toEqual([true, true, true, false, false]);
    expect(results.at(-1)).toMatchObject({ count: 3, ttlMs: expect.any(Number) });
  });

  it('rejects a value that is not a number', async () => {
    const [cashe] = callers as readonly [Cashe];
    await cashe.set('word', 'seven');
    await expect(cashe.increment('word')).rejects.toThrow('the value is no integer');
    await expect(cashe.increment('word', 0.5)).rejects.toThrow('by must be an integer');
    await expect(cashe.increment('word', 1, { min: 2, max: 1 })).rejects.toThrow('min is larger');
    await expect(cashe.increment('word', 1, { ttlMs: 0 })).rejects.toThrow('ttlMs');
  });

  it('is the same over gRPC and REST', async () => {
    for (const [at, node] of nodes.entries()) {
      const kv = new KVClient(node.clientAddress, credentials.createInsecure());
      const request = { key: 'both', step: { by: -2, initial: 10, renewTtl: false } };
      const counted = await responseOf<IncrementResponse>((done) => kv.increment(request, done));
      kv.close();
      expect(counted).toMatchObject({ count: 8 - at, outOfBounds: false });
      const rest = await sendRequest(node, 'POST', '/v1/keys/both/increment?by=1&max=9&ttl=5');
      expect([rest.status, rest.json]).toEqual([
        200,
        { count: 9 - at, applied: true, revision: expect.any(Number) },
      ]);
    }
    const [node] = nodes as readonly [RunningNode];
    const beyond = await sendRequest(node, 'POST', '/v1/keys/both/increment?by=100&max=9');
    expect(beyond.json).toMatchObject({ count: 7, applied: false });
    expect(beyond.headers.get('cashe-outcome')).toBe('not_committed');
    const odd = await sendRequest(node, 'POST', '/v1/keys/both/increment?by=x');
    expect([odd.status, odd.json]).toMatchObject([400, { code: 'INVALID_ARGUMENT' }]);
  });

  it('is exact to 64 bits in every frontend', async () => {
    const [node] = nodes as readonly [RunningNode];
    const [cashe] = callers as readonly [Cashe];
    const exact = 2n ** 53n;
    expect(await cashe.increment('{w}', exact)).toMatchObject({ count: exact, applied: true });
    const space = cashe.namespace('{w}', { codec: textCodec });
    expect(await space.increment('n', 1n, { initial: exact })).toMatchObject({ count: exact + 1n });
    expect(await space.get('n')).toBe('9007199254740993');
    const kv = new KVClient(node.clientAddress, credentials.createInsecure());
    const step = encodeStep({ max: exact + 1n });
    const request = encodeIncrement('{w}', step);
    const bytes = await responseOf<Buffer>((done) => {
      const { path } = KVService.increment;
      kv.makeUnaryRequest(
        path,
        (one: Buffer) => one,
        (one) => one,
        request,
        (error, value) => done(error, value as Buffer),
      );
    });
    kv.close();
    const reader = createReader(bytes);
    expect([reader.next(), reader.int64()]).toEqual([0x08, exact + 1n]);
    const path = '/v1/keys/%7Bw%7D/increment';
    const rest = await sendRequest(node, 'POST', `${path}?by=1&max=9223372036854775807`);
    expect(rest.json).toMatchObject({ count: '9007199254740994', applied: true });
    const wrong = await sendRequest(node, 'POST', `${path}?max=9223372036854775808`);
    expect(wrong.json).toMatchObject({ message: 'max must be an integer from -2^63 to 2^63 - 1' });
    const done = await cashe.transaction({ then: [{ increment: '{w}', by: 1n }] });
    expect(done.results).toMatchObject([{ count: exact + 3n }]);
    const then = [{ op: 'increment', key: '{w}', by: '1', max: '9223372036854775807' }];
    const body = JSON.stringify({ then });
    const headers = { 'content-type': 'application/json' };
    const one = await sendRequest(node, 'POST', '/v1/transaction', { headers, body });
    expect(one.json).toMatchObject({ results: [{ count: '9007199254740996' }] });
    await expect(cashe.increment('{w}')).rejects.toThrow('no integer that can be counted');
  });
});
