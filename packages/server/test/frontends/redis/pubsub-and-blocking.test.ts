// Tests pub/sub, keyspace notifications and blocking commands on three real nodes. The last test
// stops the leader.
import { connect } from '@cashe/client';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import {
  encodeCommand,
  type RedisNodes,
  type RespClient,
  startRedisNodes,
} from '../../support/redis-nodes.js';
import { until } from '../../support/until.js';

let cluster: RedisNodes;
const at = (index: number): RespClient => cluster.connect(cluster.nodes[index]);

beforeAll(async () => {
  cluster = await startRedisNodes(3);
}, 60_000);
afterAll(() => cluster.stop(), 60_000);

/** Sends a blocking command, and returns its client's id once the node shows it as blocked. */
async function block(index: number, client: RespClient, command: string): Promise<number> {
  const id = Number(await client.call('client', 'id'));
  client.write(encodeCommand(command.split(' ')));
  const observer = at(index);
  while (!String(await observer.call('client', 'list', 'id', id)).includes('flags=b'));
  observer.close();
  return id;
}

describe('pub/sub', () => {
  it('delivers across nodes in order, with cluster-wide counts', async () => {
    const [publisher, plain, pattern] = [at(0), at(1), at(2)];
    expect(await plain.call('subscribe', 'a\xff', 'b')).toEqual(['subscribe', 'a\xff', 1]);
    expect(await plain.read()).toEqual(['subscribe', 'b', 2]);
    await pattern.call('hello', 3);
    expect(await pattern.call('psubscribe', 'a*')).toEqual(['psubscribe', 'a*', 1]);
    expect(await pattern.call('ssubscribe', 's')).toEqual(['ssubscribe', 's', 1]);
    const texts = Array.from({ length: 500 }, (_, index) => `\x00\r\n${index}`);
    const counts = await publisher.pipeline(...texts.map((text) => ['publish', 'a\xff', text]));
    expect(new Set(counts)).toEqual(new Set([2]));
    for (const text of texts) {
      expect(await plain.read()).toEqual(['message', 'a\xff', text]);
      expect(await pattern.read()).toEqual(['pmessage', 'a*', 'a\xff', text]);
    }
    expect([plain.lastRaw[0], pattern.lastRaw[0]]).toEqual(['*', '>']);
    expect(
      await publisher.pipeline(
        'pubsub numsub b s',
        'pubsub shardnumsub b s',
        'pubsub channels b*',
        'pubsub shardchannels',
        'pubsub numpat',
        'publish s 1',
        'spublish s 2',
      ),
    ).toEqual([['b', 1, 's', 0], ['b', 0, 's', 1], ['b'], ['s'], 1, 0, 1]);
    expect(await pattern.read()).toEqual(['smessage', 's', '2']);
    expect(await plain.call('get', 'k')).toMatch(/^-ERR Can't execute 'get'/);
    expect(await plain.call('unsubscribe')).toEqual(['unsubscribe', 'a\xff', 1]);
    expect(await plain.read()).toEqual(['unsubscribe', 'b', 0]);
    expect(await plain.pipeline('unsubscribe', 'get k')).toEqual([['unsubscribe', null, 0], null]);
    pattern.close();
    while ((await publisher.call('pubsub', 'numpat')) !== 0);
  });

  it('publishes after the writes that precede it, and from a transaction', async () => {
    for (const index of [0, 1, 2]) {
      const [subscriber, reader, writer] = [at((index + 1) % 3), at((index + 2) % 3), at(index)];
      const name = `done${index}`;
      await subscriber.call('subscribe', name);
      const written = writer.pipeline(`set ${name} 1`, `publish ${name} plain`);
      expect(await subscriber.read()).toEqual(['message', name, 'plain']);
      expect(await reader.call('get', name)).toBe('1');
      await written;
      const replies = await writer.pipeline('multi', `incr ${name}`, `publish ${name} x`, 'exec');
      expect(replies.at(-1)).toEqual([2, 1]);
      expect(await subscriber.read()).toEqual(['message', name, 'x']);
    }
  });
});

it('notifies of commands, SDK writes and expiry, each once', async () => {
  const [admin, subscriber] = [at(1), at(2)];
  expect(await admin.call('config', 'set', 'notify-keyspace-events', 'q')).toMatch(/Invalid event/);
  for (const index of [0, 1, 2]) {
    const replies = await at(index).pipeline(
      'config set notify-keyspace-events KEA',
      'config get notify-keyspace-events',
    );
    expect(replies).toEqual(['+OK', ['notify-keyspace-events', 'AKE']]);
  }
  await subscriber.call('subscribe', '__keyspace@0__:e');
  const sdk = await connect({ endpoints: cluster.nodes.map((node) => node.clientAddress) });
  try {
    await admin.pipeline('rpush e 1', 'del e');
    await sdk.set('e', '1');
    await sdk.delete('e');
    await admin.call('set', 'e', 1, 'px', 50);
    for (const event of ['rpush', 'del', 'set', 'del', 'set', 'expire', 'expired']) {
      expect(await subscriber.read()).toEqual(['message', '__keyspace@0__:e', event]);
    }
  } finally {
    await sdk.close();
  }
  expect(await admin.call('config', 'set', 'notify-keyspace-events', '')).toBe('+OK');
});

describe('blocking commands', () => {
  it('are woken from any node, and later commands wait for them', async () => {
    for (const index of [0, 1, 2]) {
      const [waiter, writer] = [at(index), at((index + 1) % 3)];
      await block(index, waiter, 'bzpopmin none z 0');
      waiter.write(encodeCommand(['ping']));
      await writer.call('zadd', 'z', 1, 'm');
      expect([await waiter.read(), await waiter.read()]).toEqual([['z', 'm', '1'], '+PONG']);
      const id = `${index + 1}-0`;
      await block(index, waiter, `xread block 0 streams s ${index}`);
      await writer.call('xadd', 's', id, 'f', 'v');
      expect(await waiter.read()).toEqual([['s', [[id, ['f', 'v']]]]]);
    }
  });

  it('time out, can be unblocked, and do not block in a transaction', async () => {
    const [waiter, other] = [at(0), at(0)];
    expect(await waiter.pipeline('blpop no 0.05', 'xread block 20 streams s $')).toEqual([
      null,
      null,
    ]);
    expect((await waiter.pipeline('multi', 'blpop no 0', 'exec')).at(-1)).toEqual([null]);
    expect(await waiter.call('blpop', 'no', -1)).toBe('-ERR timeout is negative');
    const id = await block(0, waiter, 'blpop no 0');
    const unblock = `client unblock ${id} error`;
    expect(await other.call(...unblock.split(' '))).toBe(1);
    expect(await waiter.read()).toMatch(/^-UNBLOCKED/);
    expect(await other.call(...unblock.split(' '))).toBe(0);
  });

  it('pop nothing for a client that has left', async () => {
    const [gone, other] = [at(1), at(1)];
    const id = await block(1, gone, 'blpop left 0');
    gone.close();
    while ((await other.call('client', 'list', 'id', id)) !== '');
    expect(await other.pipeline('rpush left 1', 'incr n', 'incr n', 'llen left')).toEqual([
      1, 1, 2, 1,
    ]);
  });
});

it('waiters and subscribers of the other nodes outlive the leader', async () => {
  const address = String(await at(0).call('sentinel', 'get-master-addr-by-name', 'mymaster'));
  const leader = cluster.nodes.findIndex((node) => node.redisAddress === address.replace(',', ':'));
  expect(leader).toBeGreaterThanOrEqual(0);
  const [first, second] = [(leader + 1) % 3, (leader + 2) % 3];
  const subscriber = at(first);
  await subscriber.call('subscribe', 'after');
  const popped: unknown[] = [];
  for (const index of [first, second, first, second]) {
    const waiter = at(index);
    await block(index, waiter, 'blpop jobs 0');
    void waiter.read().then((reply) => popped.push(reply));
  }
  await cluster.nodes[leader]!.stop();
  const writer = at(second);
  const replies = await writer.pipeline('multi', 'rpush jobs a b c d e', 'publish after 1', 'exec');
  expect(replies.at(-1)).toEqual([5, 1]);
  expect(await subscriber.read()).toEqual(['message', 'after', '1']);
  await until(() => popped.length === 4, 'all waiters to be served');
  expect(popped.map(String).sort()).toEqual(['jobs,a', 'jobs,b', 'jobs,c', 'jobs,d']);
  expect(await writer.call('lrange', 'jobs', 0, -1)).toEqual(['e']);
}, 60_000);
