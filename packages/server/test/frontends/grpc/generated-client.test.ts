// What a node does for the generated client.
import { connect } from '@cashe/client';
import { connectGrpc } from '@cashe/client/grpc';
import { afterEach, expect, it } from '@jest/globals';
import { startRedisNodes } from '../../support/redis-nodes.js';

/** Such a call is a unary RPC, instead of an op on the Session stream. */
const alone = { metadata: {} };
const stops = [];
afterEach(async () => {
  for (const stop of stops.splice(0).reverse()) await stop();
});

async function start(config = {}) {
  const cluster = await startRedisNodes(1, {}, config);
  stops.push(() => cluster.stop());
  return async () => {
    const patient = { timeoutMs: 60_000, connectTimeoutMs: 60_000 };
    const client = await connectGrpc(cluster.nodes[0].clientAddress, patient);
    stops.push(client.close);
    return client;
  };
}

it.each([
  [{ limits: { idempotency_ttl_ms: 30_000 } }, 30_000],
  [{ node: { ignore_idempotency_keys: 'rest' } }, 120_000],
  [{ node: { ignore_idempotency_keys: 'all' } }, 0],
])('reports for how long it honours idempotency keys with %j', async (config, idempotencyTtlMs) => {
  const { cluster } = await (await start(config))();
  const { value } = await cluster.watchTopology().next();
  expect(value).toMatchObject({ idempotencyTtlMs, nodeId: value.members[0].nodeId, recoveries: 0 });
});

it('accepts more clients than its quota of watches', async () => {
  const connect = await start({ limits: { watch_streams_max: 1 } });
  const clients = [await connect(), await connect(), await connect()];
  const counts = await Promise.all(clients.map(({ kv }) => kv.increment({ key: 'n' })));
  expect(counts.map(({ count }) => count).sort()).toEqual([1, 2, 3]);
});

it('has calls over its quota retried, but not those that a full cache rejects', async () => {
  const cache = { capacity: 1, eviction: 'noeviction' };
  const { kv } = await (await start({ cache, limits: { unary_calls_max: 2 } }))();
  await kv.increment({ key: 'n' }, alone);
  // Writes of one key would wait for each other in the client.
  await Promise.all(Array.from({ length: 20 }, (_, at) => kv.delete({ key: `${at}` }, alone)));
  await expect(
    kv.set({ key: 'other', value: '' }, { ...alone, timeoutMs: 2 ** 30 }),
  ).rejects.toMatchObject({
    code: 'RESOURCE_EXHAUSTED',
    outcome: 'notCommitted',
  });
});

it('applies a write with a unique key once, without a commit in another shard', async () => {
  const { kv, cluster } = await (await start({ cluster: { groups: 2 } }))();
  // The key is in shard 1.
  const increment = (metadata) => kv.increment({ key: 'user:1' }, { metadata });
  const otherIndex = async () =>
    (await cluster.status()).groups.find(({ group }) => group === 2).appliedIndex;
  const entriesOf = async (more) => {
    const before = await otherIndex();
    for (let at = 0; at < 40; at++) {
      const metadata = { 'idempotency-key': `${at} ${JSON.stringify(more)}`, ...more };
      expect(await increment(metadata)).toEqual(await increment(metadata));
    }
    return (await otherIndex()) - before;
  };
  // A shard also commits a few entries of its own.
  expect(await entriesOf({ 'cashe-unique-key': 'true' })).toBeLessThan((await entriesOf({})) / 2);
  expect((await increment()).count).toBe(81);
});

it('shows the near cache each awaited write, whichever way it has travelled', async () => {
  const cluster = await startRedisNodes(1);
  stops.push(() => cluster.stop());
  const cashe = await connect(cluster.nodes[0].clientAddress, { timeoutMs: 60_000 });
  stops.push(() => cashe.close());
  const near = cashe.namespace('n', { near: { maxStaleMs: 60_000 } });
  const [key, value] = ['n:k', Buffer.from('2')];
  const writes = {
    set: { key, value },
    delete: { key },
    increment: { key },
    setMany: { entries: [{ key, value }] },
    deleteMany: { keys: [key] },
    transaction: { ops: [{ kind: { $case: 'delete', value: { key } } }] },
    execute: { args: ['DEL', key] },
    invalidateTag: { tag: 't' },
    clear: { prefix: 'n:' },
  };
  for (const options of [undefined, alone]) {
    for (const [name, request] of Object.entries(writes)) {
      await cashe.set(key, '1', { tags: ['t'] });
      const seen = await cashe.scope(async () => {
        const before = [await near.get('k'), await near.get('k')];
        await cashe.grpc.kv[name](request, options);
        return [...before, (await near.get('k')) ?? 2];
      });
      expect([name, options, ...seen]).toEqual([name, options, 1, 1, 2]);
    }
  }
});
