// The Redis port of real nodes.
import { freePorts, waitUntil } from '@cashe/bench';
import { connectAdmin } from '@cashe/client/admin';
import { SplitHold } from '@cashe/codec';
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { limitOf } from '../../../../redis/port/test/support/port-parts.js';
import type { RunningNode } from '../../../src/config/options.js';
import { scrape } from '../../support/observed-nodes.js';
import { type RedisNodes, RespClient, startRedisNodes } from '../../support/redis-nodes.js';

async function leaderOf(cluster: RedisNodes, client: RespClient): Promise<RunningNode> {
  const [host, port] = await client.call('SENTINEL', 'get-master-addr-by-name', 'any');
  return cluster.nodes.find(({ redisAddress }) => redisAddress === `${host}:${port}`)!;
}

describe('three nodes', () => {
  let cluster: RedisNodes;
  let leader: RunningNode;
  let follower: RunningNode;

  beforeAll(async () => {
    cluster = await startRedisNodes(
      3,
      { eviction: 'noeviction', metrics: '127.0.0.1:0' },
      { cache: { max_value_bytes: '1MiB', max_reply_bytes: '4MiB' } },
    );
    leader = await leaderOf(cluster, cluster.connect());
    follower = cluster.nodes.find((node) => node !== leader)!;
  });
  afterAll(() => cluster.stop());

  it('all name the same primary, and each other as sentinels', async () => {
    for (const node of cluster.nodes) {
      const client = cluster.connect(node);
      // A node omits a peer whose response to the last probe was late.
      const others = await waitUntil('both peers respond', 60_000, async () => {
        const listed = await client.call('SENTINEL', 'sentinels', 'any');
        return listed.length < 2 ? undefined : listed;
      });
      expect((await leaderOf(cluster, client)).id).toBe(leader.id);
      expect(others.map((fields) => `${fields[3]}:${fields[5]}`).sort()).toEqual(
        cluster.nodes.flatMap((other) => (other === node ? [] : other.redisAddress)).sort(),
      );
      const [primary] = await client.call('SENTINEL', 'masters');
      expect(primary.slice(0, 2)).toEqual(['name', 'mymaster']);
    }
  });

  it('name the followers as replicas', async () => {
    const client = cluster.connect(follower);
    const replicas = await waitUntil('both followers respond', 60_000, async () => {
      const listed = await client.call('SENTINEL', 'replicas', 'any');
      return listed.length < 2 ? undefined : listed;
    });
    expect(replicas.map((fields) => fields[1]).sort()).toEqual(
      cluster.nodes.flatMap((node) => (node === leader ? [] : node.redisAddress)).sort(),
    );
  });

  it("omit a follower's role from the first INFO of ioredis only", async () => {
    const commands = ['CLIENT SETINFO LIB-NAME ioredis', 'INFO', 'INFO'];
    const [, first, second] = await cluster.connect(follower).pipeline(...commands);
    expect(first).not.toContain('role:');
    expect(second).toContain('role:master\r\n');
  });

  it('report what libraries check when they connect', async () => {
    const client = cluster.connect(follower);
    const info = await client.call('INFO');
    expect(info).toMatch(/redis_version:7\.4\.\d+\r\n/);
    for (const line of ['role:master', 'loading:0', 'maxmemory_policy:noeviction']) {
      expect(info).toContain(`${line}\r\n`);
    }
    expect(await client.call('INFO', 'Replication')).not.toContain('redis_version');
    expect(
      await client.pipeline(
        'CLIENT SETINFO LIB-NAME test',
        'CLIENT MAINT_NOTIFICATIONS on',
        'CONFIG GET maxmemory-p*',
        'CONFIG SET maxmemory-policy allkeys-lfu',
        'COMMAND GETKEYS MSET a 1 b 2',
        'WAIT 1 0',
        'HELLO 4',
      ),
    ).toEqual([
      '+OK',
      "-ERR unknown subcommand 'MAINT_NOTIFICATIONS'. Try CLIENT HELP.",
      ['maxmemory-policy', 'noeviction'],
      expect.stringContaining('allkeys-lru, noeviction, volatile-lru'),
      ['a', 'b'],
      1,
      '-NOPROTO unsupported protocol version',
    ]);
  });

  it('name, list, reset and close connections', async () => {
    const [client, other] = [cluster.connect(follower), cluster.connect(follower)];
    expect(await other.call('CLIENT', 'SETNAME', 'a\r\nb')).toMatch(/^-ERR Client names cannot/);
    const [, id] = await other.pipeline('CLIENT SETNAME worker', 'CLIENT ID');
    expect(await client.call('CLIENT', 'LIST', 'ID', id)).toMatch(/^id=\d+ .* name=worker .*\n$/);
    expect(await other.pipeline('MULTI', 'RESET', 'CLIENT GETNAME')).toEqual([
      '+OK',
      '+RESET',
      null,
    ]);
    expect(await client.call('CLIENT', 'KILL', 'ID', id)).toBe(1);
    await other.closed;
    expect(await client.call('QUIT')).toBe('+OK');
    await client.closed;
  });

  it('store a binary value of the largest size, and read it in a pipeline', async () => {
    const value = '\xff\0\r\n'.repeat(256 * 1024);
    const key = 'k'.repeat(1024);
    const [set, first, second, deleted] = await cluster
      .connect(follower)
      .pipeline(['SET', key, value], ['GET', key], ['GET', key], ['DEL', key]);
    expect([set, first === value, second === value, deleted]).toEqual(['+OK', true, true, 1]);
  });

  it('report exceeded limits in replies that the log recognizes', async () => {
    const replies = await cluster
      .connect(follower)
      .pipeline(
        ['EVAL', 'while true do end', '0'],
        ['EVAL', 'local t = {} t[1] = t return t', '0'],
        'SETRANGE wide 1000000 x',
        'MGET wide wide wide wide wide',
        'DEL wide',
        ['SET', 'k', 'v'.repeat(2 ** 20 + 1)],
        ['SET', 'k'.repeat(16_385), 'v'],
      );
    expect(replies.flatMap((reply) => limitOf(`${reply}`) ?? [])).toEqual([
      'work',
      'script',
      'reply size',
      'value size',
      'key size',
    ]);
  });

  it('keep the transactions and replies of clients that share a session apart', async () => {
    const run = async (name: string): Promise<void> => {
      const client = cluster.connect(follower);
      for (let round = 0; round < 10; round++) {
        await client.pipeline('MULTI', `SET shared ${name}`);
        const replies = await client.pipeline('GET shared', 'EXEC', `INCR ${name}`);
        expect(replies).toEqual(['+QUEUED', ['+OK', name], round + 1]);
      }
    };
    await Promise.all(Array.from({ length: 10 }, (_, at) => run(`client${at}`)));
  });

  it('abort a transaction whose watched key changed through another node', async () => {
    const [client, other] = [cluster.connect(follower), cluster.connect(leader)];
    const transaction = ['MULTI', 'INCR watched', 'EXEC'];
    await client.call('WATCH', 'watched');
    await other.pipeline('SET watched 5', 'DEL watched');
    expect((await client.pipeline('WATCH watched', ...transaction)).at(-1)).toBeNull();
    expect((await client.pipeline('WATCH watched', ...transaction)).at(-1)).toEqual([1]);
  });

  it('keep a SELECT of a transaction, and run its connection commands', async () => {
    const client = cluster.connect(follower);
    const queued = ['SELECT 2', 'CLIENT SETNAME x', 'SET two 2', 'CLIENT GETNAME'];
    const replies = await client.pipeline('MULTI', ...queued, 'EXEC', 'KEYS *');
    expect(replies.slice(-2)).toEqual([['+OK', '+OK', '+OK', 'x'], ['two']]);
  });

  it('run CONFIG and any number of PUBSUB NUMSUB in a transaction', async () => {
    const queued = [...Array(5000).fill('PUBSUB NUMSUB c'), 'ECHO e', 'CONFIG GET databases'];
    const replies = await cluster.connect(follower).pipeline('MULTI', ...queued, 'EXEC');
    expect(replies.at(-1)).toEqual([...Array(5000).fill(['c', 0]), 'e', ['databases', '16']]);
  });

  it('block on thousands of keys', async () => {
    const keys = Array.from({ length: 3000 }, (_, at) => `{queues}:${'q'.repeat(30)}:${at}`);
    expect(await cluster.connect(follower).call('BRPOP', ...keys, 0.3)).toBeNull();
  });

  it('run many large scripts in a transaction, and report compile errors', async () => {
    const client = cluster.connect(follower);
    const script = ['EVAL', `--${'x'.repeat(40_000)}\nreturn redis.call('INCR', 'runs')`, 0];
    const replies = await client.pipeline('MULTI', ...Array(50).fill(script), 'EXEC');
    expect(replies.at(-1)).toEqual(Array.from({ length: 50 }, (_, at) => at + 1));
    expect(await client.call('EVAL', 'return (', 0)).toMatch(/^-ERR Error compiling script/);
    expect(await client.call('SCRIPT', 'LOAD', 'return (')).toMatch(/^-ERR Error compiling/);
    const digest = await client.call('SCRIPT', 'LOAD', 'return 7');
    const commands = [`SCRIPT EXISTS ${digest}`, `EVALSHA ${digest} 0`];
    expect(await client.pipeline(...commands, 'SCRIPT FLUSH', ...commands)).toEqual([
      [1],
      7,
      '+OK',
      [0],
      expect.stringMatching(/^-NOSCRIPT/),
    ]);
  });

  it('give exactly one reply to each command of a random pipeline', async () => {
    const words = (text: string) => fc.constantFrom(...text.split(' '));
    const names = words(
      'MULTI EXEC EXEC DISCARD WATCH UNWATCH SELECT HELLO AUTH RESET CLIENT INFO COMMAND CONFIG ' +
        'SLOWLOG WAIT SENTINEL SCRIPT EVAL EVALSHA PING TIME ROLE GET INCR MGET DBSIZE NOPE',
    );
    const argument = words('0 1 3 -1 k * \r\n get set list id type load exists master help auth');
    const command = fc.tuple(names, fc.array(argument, { maxLength: 3 })).map((all) => all.flat());
    const commands = fc.sample(command, { seed: 30, numRuns: 600 });
    const client = cluster.connect(follower);
    const replies = await client.pipeline(...commands, 'RESET', 'ECHO last');
    expect(replies.slice(-2)).toEqual(['+RESET', 'last']);
    expect(replies.flat().filter((reply) => /^-.*(internal|malformed)/.test(reply))).toEqual([]);
  });

  it('count connections and requests in their metrics', async () => {
    await cluster.connect(follower).call('GET', 'a');
    const series = await scrape(follower);
    const reads = 'cashe_call_duration_seconds_count{surface="redis",verb="read",outcome="ok"}';
    expect(series.get('cashe_connections{port="redis"}')).toBeGreaterThan(0);
    expect(series.get(reads)).toBeGreaterThan(0);
  });

  it('hold automatic splits', async () => {
    const admin = await connectAdmin({ endpoints: [leader.clientAddress] });
    let holds = 0;
    while (holds === 0) holds = (await admin.status({})).cache.splitHolds;
    admin.close();
    expect(holds & SplitHold.REDIS_PORT).not.toBe(0);
  });

  it('do not expire keys by their wall clocks', async () => {
    await cluster.connect(follower).call('SET', 'lease', 'held', 'EX', 600);
    const later = Date.now() + 3_600_000;
    const clock = jest.spyOn(Date, 'now').mockImplementation(() => later);
    const replies = await Promise.all(
      cluster.nodes.map((node) => cluster.connect(node).pipeline('SET tick 1', 'GET lease')),
    ).finally(() => clock.mockRestore());
    expect(replies).toEqual(Array(3).fill(['+OK', 'held']));
  });

  it('do not publish a message again when a node replays its log', async () => {
    const [subscriber, publisher] = [cluster.connect(leader), cluster.connect(follower)];
    await subscriber.call('SUBSCRIBE', 'news');
    await publisher.pipeline('MULTI', 'SET sent 1', 'PUBLISH news first', 'EXEC');
    expect(await subscriber.read()).toEqual(['message', 'news', 'first']);
    follower = await cluster.restart(follower);
    await cluster.connect(follower).pipeline('MULTI', 'SET sent 2', 'PUBLISH news next', 'EXEC');
    expect(await subscriber.read()).toEqual(['message', 'news', 'next']);
  });

  it('hide the loss of the leader from the clients of another node', async () => {
    const client = cluster.connect(follower);
    const digest = await client.call('SCRIPT', 'LOAD', "return redis.call('INCR', 'count')");
    const counts = [];
    let isStopped = false;
    const stopped = leader.stop().then(() => {
      isStopped = true;
    });
    for (let after = 0; after < 5; after += Number(isStopped)) {
      counts.push(...(await client.pipeline('INCR count', `EVALSHA ${digest} 0`)));
    }
    await stopped;
    expect(counts).toEqual(counts.map((_, at) => at + 1));
    expect((await leaderOf(cluster, client)).id).not.toBe(leader.id);
  });
});

// These are the replies on which StackExchange.Redis bases its decisions.
it('reports a sentinel on the port of redis.sentinel_listen only', async () => {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const cluster = await startRedisNodes(1, {}, { redis: { sentinel_listen: address } });
  const sentinel = new RespClient(address);
  try {
    expect(await sentinel.call('INFO', 'server')).toContain('redis_mode:sentinel\r\n');
    expect(await sentinel.call('HELLO')).toContain('sentinel');
    expect(await sentinel.call('ROLE')).toEqual(['sentinel', ['mymaster']]);
    expect(await leaderOf(cluster, sentinel)).toBe(cluster.nodes[0]);
    expect(
      await sentinel.pipeline('SENTINEL sentinels mymaster', 'SUBSCRIBE +switch-master'),
    ).toEqual([[], ['subscribe', '+switch-master', 1]]);
    const [, info, nodes, role] = await cluster
      .connect()
      .pipeline('CLIENT SETINFO lib-name SE.Redis', 'INFO server', 'CLUSTER NODES', 'ROLE');
    expect(info).toContain('redis_mode:standalone\r\n');
    expect([nodes, role[0]]).toEqual([expect.stringMatching(/^-ERR/), 'master']);
  } finally {
    sentinel.close();
    await cluster.stop();
  }
});

it('lets a follower report itself as a replica that accepts writes', async () => {
  const cluster = await startRedisNodes(2, {}, { redis: { follower_role: 'replica' } });
  try {
    const leader = await leaderOf(cluster, cluster.connect());
    const follower = cluster.nodes.find((node) => node !== leader);
    await leaderOf(cluster, cluster.connect(follower));
    const commands = ['ROLE', 'INFO replication', 'SET k v'];
    const [role, info, written] = await cluster.connect(follower).pipeline(...commands);
    expect([role[0], `${role[1]}:${role[2]}`, written]).toEqual([
      'slave',
      leader.redisAddress,
      '+OK',
    ]);
    expect(info).toContain('role:slave\r\n');
    expect((await cluster.connect(leader).call('ROLE'))[0]).toBe('master');
  } finally {
    await cluster.stop();
  }
});

describe('several shards', () => {
  let cluster: RedisNodes;

  beforeAll(async () => {
    cluster = await startRedisNodes(1, {}, { cluster: { groups: 3 } });
  });
  afterAll(() => cluster.stop());

  it('serve pipelines, multi-key commands and transactions', async () => {
    const client = cluster.connect();
    const keys = Array.from({ length: 20 }, (_, at) => `key${at}`);
    const replies = await client.pipeline(
      ...keys.map((key) => ['SET', key, key]),
      ['MGET', ...keys],
      'DBSIZE',
      ['DEL', ...keys.slice(1)],
      'KEYS *',
    );
    expect(replies.slice(20)).toEqual([keys, 20, 19, ['key0']]);
    const across = await client.pipeline('MULTI', 'INCR a', 'INCR b', 'EXEC');
    expect(across.at(-1)).toEqual([1, 1]);
    const tagged = await client.pipeline('MULTI', 'INCR {t}a', 'INCR {t}b', 'EXEC');
    expect(tagged.at(-1)).toEqual([1, 1]);
  });
});
