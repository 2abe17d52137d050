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

it('a subscription does not wait for the confirmations of earlier ones', async () => {
  const [subscriber, writer] = [client(), client()];
  await writer.call('ping');
  subscriber.write(`${'subscribe done\r\nunsubscribe done\r\n'.repeat(50)}subscribe last\r\n`);
  expect(await subscriber.read()).toEqual(['subscribe', 'done', 1]);
  expect(await writer.call('publish', 'last', 1)).toBe(1);
});

it('pipelined changes get their replies in order, and messages only between them', async () => {
  const [subscriber, writer] = [client(), client()];
  const replies = [];
  let published = 0;
  for (let step = 0; step < 600; step++) {
    const name = step % 5 < 3 ? 'subscribe' : 'unsubscribe';
    replies.push([name, `c${step % 3}`]);
    subscriber.write(`${name} c${step % 3}\r\n`);
    published += Number(await writer.call('publish', `c${(step % 7) % 3}`, step));
  }
  expect(published).toBeGreaterThan(0);
  const channels = new Set();
  let lastMessage = -1;
  while (replies.length > 0 || published > 0) {
    const [type, channel, value] = (await subscriber.read()) as string[];
    if (type === 'message') {
      expect(channels).toContain(channel);
      expect(Number(value)).toBeGreaterThan(lastMessage);
      lastMessage = Number(value);
      published -= 1;
      continue;
    }
    if (type === 'subscribe') channels.add(channel);
    else channels.delete(channel);
    expect([type, channel, value]).toEqual([...replies.shift()!, channels.size]);
  }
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
