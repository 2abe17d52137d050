// The pages of a call that is sent on its own. The tests of @cashe/testing cover the other calls.
import { CasheError, connectGrpc } from '@cashe/client/grpc';
import { ClearRange, ClearRequest, ClearResponse, Metadata } from '@cashe/proto';
import { afterAll, afterEach, beforeAll, expect, it, jest } from '@jest/globals';
import { NodePool } from '../../src/calls/rpc/node-pool.js';
import { adminServer } from '../support/admin-server.js';

let client: Awaited<ReturnType<typeof connectGrpc>>;
beforeAll(async () => {
  const { address } = await adminServer(undefined);
  client = await connectGrpc(address, { lazy: true, closeTimeoutMs: 1 });
});
afterEach(() => jest.restoreAllMocks());
afterAll(() => client.close());

/** Serves a clear of three pages, and returns the idempotency keys that it gets. */
function serveClear(failingPage = -1): string[] {
  const keys = [];
  jest.spyOn(NodePool.prototype, 'unary').mockImplementation(async (_, bytes, { metadata }) => {
    const page = ClearRange.decode(ClearRequest.decode(bytes).next).start[0] ?? 0;
    if (page === failingPage) throw new CasheError('CLOSED', 'gone', { outcome: 'notCommitted' });
    keys.push(String(Object.values(metadata.toJSON?.() ?? metadata)[0]));
    const next =
      page < 2
        ? ClearRange.encode(ClearRange.create({ start: Uint8Array.of(page + 1) })).finish()
        : undefined;
    return ClearResponse.encode({ removed: 10, keptLocks: 0, next }).finish();
  });
  return keys;
}

it.each([
  { 'idempotency-key': 'mine' },
  { 'Idempotency-Key': 'mine' },
  Metadata.fromHttp2Headers({ 'idempotency-key': 'mine' }),
])(
  'gives each page its own idempotency key, and the same one in a repeat: %#',
  async (metadata) => {
    const keys = serveClear();
    expect(await client.kv.clear({ all: true }, { metadata })).toEqual({
      removed: 30,
      keptLocks: 0,
    });
    await client.kv.clear({ all: true }, { metadata });
    for await (const { removed } of client.kv.clearPages({ all: true }, { metadata })) {
      expect(removed).toBe(10);
    }
    const first = [...new Set(keys)];
    expect(first).toEqual(['mine', expect.any(String), expect.any(String)]);
    expect(keys).toEqual([...first, ...first, ...first]);

    await client.kv.clear({ all: true }, { metadata: { 'idempotency-key': 'other' } });
    expect(new Set(keys).size).toBe(6);
  },
);

it.each([
  [0, 'notCommitted', 'CLOSED: gone'],
  [2, 'unknown', 'CLOSED: gone; earlier pages have taken effect (removed: 20)'],
])('reports a failure of page %d as %s', async (page, outcome, message) => {
  serveClear(page);
  const clear = client.kv.clear({ all: true }, { metadata: { 'idempotency-key': 'mine' } });
  await expect(clear).rejects.toMatchObject({ code: 'CLOSED', outcome, message });
});

it('sends the getters of a request with every page', async () => {
  class Drafts {
    readonly #prefix = 'draft:';
    get prefix(): string {
      return this.#prefix;
    }
  }
  const keys = serveClear();
  const pages = client.kv.clearPages(new Drafts(), { metadata: { 'idempotency-key': 'mine' } });
  for await (const { removed } of pages) expect(removed).toBe(10);
  const sent = jest.mocked(NodePool.prototype.unary).mock.calls;
  expect(keys).toHaveLength(3);
  for (const [, bytes] of sent) expect(ClearRequest.decode(bytes).prefix).toBe('draft:');
});
