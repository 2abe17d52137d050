// Client-side caching on three real nodes, through a follower and through the leader.
import { waitUntil } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { type AdminConnection, connectAdmin } from '@cashe/client/admin';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { startWithEitherHash } from '../../support/either-hash.js';
import type { RedisNodes, RespClient } from '../../support/redis-nodes.js';

let cluster: RedisNodes;
let cashe: Cashe;
let admin: AdminConnection;
let other: RespClient;
const opened: RespClient[] = [];

beforeAll(async () => {
  cluster = await startWithEitherHash(3, { tuning: { api: { callDeadlineMs: 60_000 } } });
  const endpoints = cluster.nodes.map(({ clientAddress }) => clientAddress);
  cashe = await connect({ endpoints, timeoutMs: 60_000 });
  admin = await connectAdmin({ endpoints, timeoutMs: 60_000 });
  other = cluster.connect();
});
afterEach(() => {
  for (const client of opened.splice(0)) client.close();
});
afterAll(async () => {
  admin.close();
  await cashe.close();
  await cluster.stop();
});

async function nodeThat(role) {
  const { members } = await admin.listMembers({});
  const { nodeId } = members.find(({ leader }) => leader === (role === 'leader'));
  return cluster.nodes.find(({ id }) => id === nodeId);
}

async function tracking(role, options = '') {
  const client = cluster.connect(await nodeThat(role));
  opened.push(client);
  const [, reply] = await client.pipeline('HELLO 3', `CLIENT TRACKING ON ${options}`.trim());
  expect(reply).toBe('+OK');
  return client;
}

const invalidation = (...keys) => ['invalidate', keys];
const ALL = ['invalidate', null];

describe.each(['follower', 'leader'])('through the %s', (role) => {
  const key = (name) => `${role}:${name}`;

  it('invalidates a key once, for a write through any protocol', async () => {
    const client = await tracking(role);
    const [a, b, c] = ['a', 'b', 'c'].map(key);
    await client.pipeline(`GET ${a}`, `HGETALL ${b}`, `MGET ${c} ${key('unchanged')}`);
    await other.pipeline(`SET ${key('unread')} 1`, `SET ${a} 1`, `SET ${a} 2`);
    await cashe.commands.hset(b, 'field', 'value');
    await cashe.set(c, 'value');
    for (const one of [a, b, c]) expect(await client.read()).toEqual(invalidation(one));
  });

  it('invalidates for an expiry, a new TTL, a tag, a binary key and a flush', async () => {
    const [expiring, renewed, tagged, binary] = ['e', 'r', 't', '\xff'].map(key);
    await other.pipeline(`SET ${expiring} 1`, `SET ${renewed} 1`);
    await cashe.set(tagged, '1', { tags: [role] });
    const client = await tracking(role);
    await client.pipeline(`GET ${renewed}`, `GET ${tagged}`, 'SELECT 3', `GET ${binary}`);
    await other.call('EXPIRE', renewed, 1000);
    expect(await client.read()).toEqual(invalidation(renewed));
    await cashe.invalidateTag(role);
    expect(await client.read()).toEqual(invalidation(tagged));
    await other.pipeline('SELECT 3', `SET ${binary} 1`);
    expect(await client.read()).toEqual(invalidation(binary));
    await other.pipeline('FLUSHDB', 'SELECT 0');
    expect(await client.read()).toEqual(ALL);

    const all = await tracking(role, `BCAST PREFIX ${expiring}`);
    await other.call('PEXPIRE', expiring, 300);
    do expect(await all.read()).toEqual(invalidation(expiring));
    while ((await other.call('EXISTS', expiring)) === 1);
  });

  it('invalidates a hash when a field expires, and publishes the events', async () => {
    const hash = key('fields');
    await other.call('CONFIG', 'SET', 'notify-keyspace-events', 'Kghx');
    const events = cluster.connect(await nodeThat(role));
    opened.push(events);
    await events.call('SUBSCRIBE', `__keyspace@0__:${hash}`);
    await other.call('HSET', hash, 'first', 1, 'last', 2);
    for (const field of ['first', 'last']) {
      await other.call('HPEXPIRE', hash, 300, 'FIELDS', 1, field);
      const client = await tracking(role);
      // Read again only after an invalidation, as a client with a cache does.
      for (let reply = await client.call('HEXISTS', hash, field); reply !== 0; ) {
        reply = await (reply === 1 ? client.read() : client.call('HEXISTS', hash, field));
      }
    }
    for (const event of ['hset', 'hexpire', 'hexpired', 'hexpire', 'hexpired', 'del']) {
      expect((await events.read())[2]).toBe(event);
    }
    await other.call('CONFIG', 'SET', 'notify-keyspace-events', '');
  });

  it('sends the invalidation of its own write before the next reply', async () => {
    const client = await tracking(role);
    for (let turn = 0; turn < 20; turn++) {
      await client.call('GET', key('own'));
      // The feed of changes and the write's result reach the node in either order.
      const messages = [await client.call('SET', key('own'), turn), await client.call('PING')];
      expect(messages).toContain('+OK');
      expect(messages).toContainEqual(invalidation(key('own')));
      expect(await client.read()).toBe('+PONG');
    }
  });

  it('with NOLOOP skips its own writes, but not those of others in between', async () => {
    const client = await tracking(role, 'NOLOOP');
    const own = key('noloop');
    const replies = await client.pipeline(`GET ${own}`, `SET ${own} 1`, `INCR ${own}`, 'PING');
    expect(replies).toEqual([null, '+OK', 2, '+PONG']);
    const [reply] = await Promise.all([client.call('SETNX', own, 3), other.call('SET', own, 4)]);
    expect([reply, await client.read()]).toContainEqual(invalidation(own));
  });

  it('broadcasts the changes below its prefixes', async () => {
    const client = await tracking(role, `BCAST PREFIX ${key('user:')} PREFIX ${key('cart:')}`);
    await other.call('MSET', key('user:1'), 1, key('user'), 1, key('cart:2'), 1);
    expect(await client.read()).toEqual(invalidation(key('user:1')));
    expect(await client.read()).toEqual(invalidation(key('cart:2')));
  });

  it('follows CLIENT CACHING for one command or transaction', async () => {
    const [a, b, c] = ['opt:a', 'opt:b', 'opt:c'].map(key);
    const optIn = await tracking(role, 'OPTIN');
    await optIn.pipeline(`GET ${a}`, 'CLIENT CACHING YES', 'MULTI', `GET ${c}`, 'EXEC', `GET ${b}`);
    const optOut = await tracking(role, 'OPTOUT');
    await optOut.pipeline('CLIENT CACHING NO', `GET ${a}`, 'CLIENT CACHING NO', 'PING', `GET ${c}`);
    await other.call('MSET', a, 1, b, 1, c, 1);
    expect(await optIn.read()).toEqual(invalidation(c));
    expect(await optOut.read()).toEqual(invalidation(c));
  });
});

it('redirects to a RESP2 subscriber, and reports when that connection is gone', async () => {
  const receiver = cluster.connect(await nodeThat('follower'));
  const [id] = await receiver.pipeline('CLIENT ID', 'SUBSCRIBE __redis__:invalidate');
  const elsewhere = cluster.connect(await nodeThat('leader'));
  expect(await elsewhere.call('CLIENT', 'TRACKING', 'ON', 'REDIRECT', id)).toMatch(/not exist/);

  const client = await tracking('follower', `REDIRECT ${id}`);
  expect(await client.pipeline('CLIENT GETREDIR', 'MGET r1 r2')).toEqual([id, [null, null]]);
  await other.call('SET', 'r1', 1);
  expect(await receiver.read()).toEqual(['message', '__redis__:invalidate', ['r1']]);
  receiver.close();
  while (!String(await client.call('CLIENT', 'TRACKINGINFO')).includes('broken_redirect'));
  await other.call('SET', 'r2', 1);
  expect(await client.read()).toEqual(['tracking-redir-broken', id]);
});

it('stops at OFF and at RESET, and rejects contradictory options', async () => {
  const client = await tracking('follower', 'BCAST PREFIX off:');
  const replies = await client.pipeline(
    'CLIENT TRACKING ON',
    'CLIENT TRACKING ON BCAST PREFIX off:1',
    'CLIENT TRACKING ON OPTIN OPTOUT',
    'CLIENT CACHING YES',
    'CLIENT TRACKINGINFO',
    'CLIENT TRACKING OFF',
    'SET off:1 1',
    'CLIENT TRACKING ON',
    'RESET',
    'CLIENT GETREDIR',
  );
  expect(replies).toEqual([
    ...[/switch BCAST/, /overlaps/, /both OPTIN and OPTOUT/, /only when/].map(
      expect.stringMatching,
    ),
    ['flags', ['on', 'bcast'], 'redirect', 0, 'prefixes', ['off:']],
    ...['+OK', '+OK', '+OK', '+RESET', -1],
  ]);
});

it('leaves no stale value in a cache through a leader transfer, a split and a merge', async () => {
  const keys = Array.from({ length: 16 }, (_, at) => `race:${at}`);
  const client = await tracking('follower');
  const cache = new Map();
  let checked = 0;
  /** Handles pushes and caches the replies, in the order of their arrival. */
  const run = async (commands) => {
    client.write(commands.map((command) => `${command}\r\n`).join(''));
    for (const command of commands) {
      let reply = await client.read();
      for (; client.lastRaw.startsWith('>'); reply = await client.read()) {
        for (const key of reply[1] ?? keys) cache.delete(key);
      }
      if (command.startsWith('GET')) cache.set(command.slice(4), reply);
    }
  };
  const check = async () => {
    // The reply to a write comes with all earlier invalidations.
    await run(['SET race:barrier 1']);
    await run(['PING']);
    checked += cache.size;
    for (const [key, value] of cache) expect(value).toBe(await other.call('GET', key));
  };
  const race = async (disturbance) => {
    let isOver = false;
    const ended = disturbance.finally(() => {
      isOver = true;
    });
    for (let turn = 0; !isOver || turn < 20; turn++) {
      const missing = keys.filter((key) => !cache.has(key));
      const writes = keys.filter((_, at) => (at + turn) % 3 === 0).map((key) => `INCR ${key}`);
      await Promise.all([other.pipeline(...writes), run(missing.map((key) => `GET ${key}`))]);
      await check();
    }
    await ended;
  };
  const nodeId = (await nodeThat('follower')).id;
  await race(waitUntil('a transfer', 60_000, () => admin.transferLeadership({ nodeId })));
  const migrated = async (started) => {
    await started;
    while ((await admin.listMembers({})).splitting !== undefined);
  };
  await race(migrated(admin.splitGroup({ group: 0 })));
  await race(migrated(admin.mergeGroup({})));
  expect(checked).toBeGreaterThan(100);
});
