// Tests pub/sub when the leader does not serve the Redis port, and when the access policy changes.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@cashe/client';
import { Verb } from '@cashe/client/admin';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import type { RunningNode } from '../../../src/config/options.js';
import { startNode } from '../../../src/embedding/embedding.js';
import { RespClient } from '../../support/resp-client.js';

const MIB = 1024 * 1024;
const home = mkdtempSync(join(tmpdir(), 'cashe-pubsub-'));
const common = {
  listen: '127.0.0.1:0',
  raftListen: '127.0.0.1:0',
  tuning: {
    host: { electionTicksMin: 100, electionTicksMax: 150, stickinessTicks: 80 },
    storage: { segmentBytes: 32 * MIB, walBytesMax: 64 * MIB },
  },
};
const nodes: RunningNode[] = [];
const clients: RespClient[] = [];

function client(): RespClient {
  clients.push(new RespClient(nodes[1]?.redisAddress ?? ''));
  return clients.at(-1)!;
}

beforeAll(async () => {
  const leader = await startNode({ ...common, id: 'a', dataDir: join(home, 'a') });
  nodes.push(leader);
  await leader.ready;
  const own = { id: 'b', dataDir: join(home, 'b'), redis: '127.0.0.1:0' };
  nodes.push(await startNode({ ...common, ...own, join: leader.clientAddress }));
  await nodes[1]!.ready;
}, 60_000);

afterAll(async () => {
  for (const one of clients) one.close();
  await Promise.all(nodes.map((node) => node.stop()));
  rmSync(home, { recursive: true, force: true });
}, 60_000);

it('a leader without the port counts and reaches subscribers from MULTI and Lua', async () => {
  const [subscriber, writer] = [client(), client()];
  await writer.call('set', 'k', 1);
  expect(await subscriber.call('subscribe', 'c')).toEqual(['subscribe', 'c', 1]);
  expect((await writer.pipeline('multi', 'publish c 1', 'exec')).at(-1)).toEqual([1]);
  expect(await subscriber.read()).toEqual(['message', 'c', '1']);
  expect(await writer.call('eval', "return redis.call('publish', 'c', 2)", 0)).toBe(1);
  expect(await subscriber.read()).toEqual(['message', 'c', '2']);
});

it('a new policy ends the subscriptions and waits that it does not permit', async () => {
  const [lost, kept, waiter] = [client(), client(), client()];
  await lost.call('subscribe', 'secret');
  await kept.call('psubscribe', 'app:*');
  const waited = waiter.call('blpop', 'secret', 0);
  const sdk = await connect({ endpoints: [nodes[0]!.clientAddress] });
  try {
    const grants = [
      { verb: Verb.ADMIN, prefix: '' },
      { verb: Verb.READ, prefix: 'app:' },
      { verb: Verb.WRITE, prefix: 'app:' },
    ];
    const bindings = [{ principal: 'anonymous', role: 'app' }];
    const { revision } = await sdk.admin.getAccess();
    const policy = { roles: [{ name: 'app', grants }], bindings, tokens: [] };
    await sdk.admin.setAccess({ policy, expectedRevision: revision });
  } finally {
    await sdk.close();
  }
  expect(await lost.read()).toMatch(/^-NOPERM/);
  await lost.closed;
  expect(await waited).toMatch(/^-NOPERM/);
  expect(await waiter.call('publish', 'secret', 1)).toMatch(/^-NOPERM/);
  expect(await waiter.call('publish', 'app:1', 1)).toBe(1);
  expect(await kept.read()).toEqual(['pmessage', 'app:*', 'app:1', '1']);
}, 30_000);
