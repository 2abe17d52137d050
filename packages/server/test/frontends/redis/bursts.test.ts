// The commands that a connection has waiting cost a constant number of commits, whatever their mix.
// Commits are counted as log entries, and the bursts are far below a batch's limit on time.
import { createHash } from 'node:crypto';
import { waitUntil } from '@cashe/bench';
import { type AdminConnection, connectAdmin, PipelineOrder } from '@cashe/client/admin';
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { Pipeline } from '../../../../redis/port/test/support/port-parts.js';
import {
  encodeCommand,
  type RedisNodes,
  RespClient,
  startRedisNodes,
} from '../../support/redis-nodes.js';

const WAIT_MS = 60_000;
const COMMITS_MAX = 8;
const PAIRS = 12;
/** The commands that docs/reference/redis-port.md lists as waiting, apart from blocking ones. */
const WAITING = [
  /^(watch|auth|reset|quit|monitor|sync|[ps]?(un)?subscribe)\b/i,
  /^(client (tracking|kill|unblock)|cluster \w+keysinslot|config set|script flush)\b/i,
];

let cluster: RedisNodes;
let admin: AdminConnection;
let serial = 0;

const range = (count: number) => Array.from({ length: count }, (_, at) => at);
const pairsOf = (flat) => flat.flatMap((key, at) => (at % 2 === 0 ? [[key, flat[at + 1]]] : []));
const sha1 = (text: string) => createHash('sha1').update(text).digest('hex');
/** A text without repetitions. */
const textOf = (seed, bytes: number) =>
  createHash('shake128', { outputLength: bytes / 2 })
    .update(`${seed}`)
    .digest('hex');

function useCluster(groups: number): void {
  beforeAll(async () => {
    const tuning = { api: { callDeadlineMs: WAIT_MS } };
    const options = { redisCluster: '127.0.0.1:0', metrics: '127.0.0.1:0', tuning };
    cluster = await startRedisNodes(3, options, { cluster: { groups } });
    const endpoints = cluster.nodes.map(({ clientAddress }) => clientAddress);
    admin = await connectAdmin({ endpoints, timeoutMs: WAIT_MS });
  });
  afterAll(async () => {
    admin.close();
    await cluster.stop();
  });
}

async function nodeThat(leads: boolean) {
  const id = await waitUntil(
    'a leader',
    WAIT_MS,
    async () => (await admin.status({})).groups[0].leader?.nodeId || undefined,
  );
  return cluster.nodes.find((node) => (node.id === id) === leads);
}

/** Runs `work`, and returns the most entries that it has added to one group's log. */
async function commitsOf(work: () => Promise<unknown>): Promise<number> {
  const indexes = async () => (await admin.status({})).groups.map((group) => group.commitIndex);
  const before = await indexes();
  await work();
  return Math.max(...(await indexes()).map((index, at) => index - before[at]));
}

async function loggedBytes(): Promise<number> {
  const url = `http://${(await nodeThat(true)).metricsAddress}/metrics`;
  const scrape = async () => (await fetch(url)).text();
  // A node reuses a recent scrape, so only the next different one is certain to be current.
  const reused = await scrape();
  const text = await waitUntil('a new scrape', WAIT_MS, async () => {
    const next = await scrape();
    return next === reused ? undefined : next;
  });
  return Number(/^cashe_wal_block_bytes_sum\S* (\S+)/m.exec(text)[1]);
}

/** The shortest call of each listed command that does not block, and of each of its subcommands. */
async function everyCall(client: RespClient): Promise<string[][]> {
  const [commands, docs] = await client.pipeline('COMMAND', 'COMMAND DOCS');
  const syntaxes = new Map(pairsOf(docs).map(([name, doc]) => [name, new Map(pairsOf(doc))]));
  const fill = (args, length) => [...args, ...Array(Math.max(0, length - args.length)).fill('1')];
  return commands
    .filter(([name, , flags]) => !flags.includes('+blocking') || name.startsWith('xread'))
    .flatMap(([name, arity]) => {
      const hasSubcommands = /^(client|cluster|script|config|function|pubsub)$/.test(name);
      const words = hasSubcommands
        ? syntaxes
            .get(name)
            .get('syntax')
            .match(/[A-Z][A-Z-]+/g)
        : [];
      return [
        fill([name], Math.abs(arity)),
        ...[...new Set(words)].map((word) => [name, word, '1']),
      ];
    })
    .filter((args) => !WAITING.some((one) => one.test(args.join(' '))) && args[0] !== 'multi');
}

const queued = (count: number) => ['+OK', ...Array(count).fill('+QUEUED')];

/** Each returns the commands of the nth request of a burst, and their replies. */
const mixes = {
  'a message': (key, n) => [
    [`INCR ${key}:${n}`, 'PUBLISH quiet 1'],
    [1, 0],
  ],
  'a change of database': (key, n) => [
    [`SELECT ${1 + (n % 3)}`, `INCR ${key}`, `INCR ${key}:${n}`, 'SELECT 0'],
    ['+OK', 1 + Math.floor(n / 3), 1, '+OK'],
  ],
  'a change of name': (key, n) => [
    [`INCR ${key}:${n}`, `CLIENT SETNAME c${n}`, 'CLIENT GETNAME'],
    [1, '+OK', `c${n}`],
  ],
  'a skipped reply': (key, n) => [
    ['CLIENT REPLY SKIP', `INCR ${key}`, `INCR ${key}`, 'CLIENT REPLY SKIP', 'TIME'],
    [2 * n + 2],
  ],
  'a transaction with a command of the node': (key, n) => [
    ['MULTI', `INCR ${key}`, 'ACL WHOAMI', 'EXEC'],
    [...queued(2), [n + 1, 'default']],
  ],
  'a transaction that visits another database': (key, n) => [
    ['MULTI', 'SELECT 2', `INCRBY ${key} 2`, 'SELECT 0', 'EXEC', `INCR ${key}`],
    [...queued(3), ['+OK', 2 * n + 2, '+OK'], n + 1],
  ],
  'a read of several keys': (key, n) => [
    [`INCR ${key}:${n}`, `MGET ${key}:${n} ${key}:${n + 1} ${key}:0`],
    [1, ['1', null, '1']],
  ],
  'a script that is loaded again': (key, n) => [
    [`INCR ${key}`, ['SCRIPT', 'LOAD', `return '${key}${n % 2}'`]],
    [n + 1, sha1(`return '${key}${n % 2}'`)],
  ],
  'an unknown script': (key, n) => [
    [`INCR ${key}`, `EVALSHA ${sha1(key + n)} 0`],
    [n + 1, expect.stringMatching(/^-NOSCRIPT/)],
  ],
  'a transaction that describes the connection': (key, n) => [
    [
      `CLIENT SETNAME c${n}`,
      `SELECT ${n % 2}`,
      'MULTI',
      `INCR ${key}:${n}`,
      `SELECT ${n % 2}`,
      'CLIENT GETNAME',
      'ACL WHOAMI',
      'EXEC',
      'SELECT 0',
    ],
    ['+OK', '+OK', ...queued(4), [1, '+OK', `c${n}`, 'default'], '+OK'],
  ],
  'the first calls of a script': (key, n) => [
    [['EVAL', `return redis.call('INCR', KEYS[1]) -- ${key}`, 1, `${key}:${n}`], `INCR ${key}`],
    [1, n + 1],
  ],
  'a change of functions': (key, n) => [
    [
      [
        'FUNCTION',
        'LOAD',
        'REPLACE',
        `#!lua name=lib\nredis.register_function('f', function() return ${n} end)`,
      ],
      `FCALL f 1 ${key}:${n}`,
    ],
    ['lib', n],
  ],
  'a new script': (key, n) => [
    [['EVAL', `return redis.call('INCR', '${key}') + ${n}`, 0]],
    [2 * n + 1],
  ],
  'a script that does not compile': (key, n) => [
    [`INCR ${key}`, ['EVAL', 'return (', 0]],
    [n + 1, expect.stringMatching(/^-ERR Error compiling/)],
  ],
  'a loaded script': (key, n) => {
    const source = `return redis.call('INCR', '${key}') + ${n}`;
    const exists = `SCRIPT EXISTS ${sha1(source)}`;
    return [
      [exists, ['SCRIPT', 'LOAD', source], exists, `EVALSHA ${sha1(source)} 0`],
      [[0], sha1(source), [1], 2 * n + 1],
    ];
  },
  'a scan and a flush': (key, n) => [
    ['SELECT 9', `SET ${key}:${n} 1`, 'SCAN 0 COUNT 9999', 'FLUSHDB', 'DBSIZE', 'SELECT 0'],
    ['+OK', '+OK', ['0', [`${key}:${n}`]], '+OK', 0, '+OK'],
  ],
};

const LARGE = 24;
const pages = range(LARGE).map((n) => textOf(n, 70_000));
const items = range(700).map((n) => textOf(n, 100));
/** Like `mixes`. The keys `page:N` have the pages, and `key` is a list with the items. */
const largeReads = {
  'one key': (key, n) => [
    [`INCR ${key}:${n}`, 'GET page:0'],
    [1, pages[0]],
  ],
  'keys that get a TTL': (_key, n) => [
    [`EXPIRE page:${n} 900`, `GET page:${n}`],
    [1, pages[n]],
  ],
  'several keys': (key, n) => [
    [`INCR ${key}:${n}`, `MGET page:${n} none page:1`],
    [1, [pages[n], null, pages[1]]],
  ],
  'a list that grows': (key, n) => [
    [`LPUSH ${key} ${n}`, `LRANGE ${key} 0 -1`],
    [
      701 + n,
      [
        ...range(n + 1)
          .reverse()
          .map(String),
        ...items,
      ],
    ],
  ],
  'one key beside a command on all keys': (key, n) => [
    [`INCR ${key}:${n}`, `GET page:${n}`, 'KEYS none'],
    [1, pages[n], []],
  ],
  'a transaction': (_key, n) => [
    ['MULTI', `GET page:${n}`, `EXPIRE page:${n} 900`, 'EXEC'],
    [...queued(2), [pages[n], 1]],
  ],
};

async function check(client: RespClient, requests): Promise<void> {
  const commands = requests.flatMap(([sent]) => sent);
  client.write(commands.map((one) => encodeCommand(one.split?.(' ') ?? one)).join(''));
  for (const expected of requests.flatMap(([, replies]) => replies)) {
    const reply = await client.read();
    if (JSON.stringify(reply) !== JSON.stringify(expected)) expect(reply).toEqual(expected);
  }
}

function itNeedsFewCommits(open: () => Promise<RespClient>, pairsAll: boolean): void {
  let client: RespClient;
  beforeAll(async () => {
    client = await open();
    await client.pipeline(...pages.map((page, n) => ['SET', `page:${n}`, page]));
  });
  afterAll(() => client.close());

  it.each(Object.entries(largeReads))(
    'for large reads of %s, and logs none',
    async (_name, mix) => {
      const key = `list${serial++}`;
      await client.call('RPUSH', key, ...items);
      // The node's replica has the list once it has served a read.
      await client.call('LLEN', key);
      const before = await loggedBytes();
      expect(
        await commitsOf(() =>
          check(
            client,
            range(LARGE).map((n) => mix(key, n)),
          ),
        ),
      ).toBeLessThanOrEqual(COMMITS_MAX);
      expect((await loggedBytes()) - before).toBeLessThan((LARGE * pages[0].length) / 10);
    },
  );

  it.each(Object.entries(mixes))('for %s', async (_name, mix) => {
    const key = `key${serial++}`;
    expect(
      await commitsOf(() =>
        check(
          client,
          range(PAIRS).map((n) => mix(key, n)),
        ),
      ),
    ).toBeLessThanOrEqual(COMMITS_MAX);
  });

  if (pairsAll) itPairsAll(open);
}

function itPairsAll(open: () => Promise<RespClient>): void {
  it('for a write paired with each command', async () => {
    const calls = await everyCall(cluster.connect());
    expect(calls.length).toBeGreaterThan(200);
    // To save time, several commands share a burst, which is divided if it costs too much.
    const costlyAmong = async (some: string[][]): Promise<unknown[]> => {
      const burst = some.flatMap((args) =>
        range(PAIRS).flatMap((n) => [`SET paired:${n} 1`, args]),
      );
      const own = await open();
      const commits = await commitsOf(() => own.pipeline(...burst)).finally(() => own.close());
      if (commits <= COMMITS_MAX) return [];
      if (some.length === 1) return [[some[0].join(' '), commits]];
      const half = some.length >> 1;
      return [
        ...(await costlyAmong(some.slice(0, half))),
        ...(await costlyAmong(some.slice(half))),
      ];
    };
    const costly: unknown[] = [];
    while (calls.length > 0) costly.push(...(await costlyAmong(calls.splice(0, 8))));
    expect(costly).toEqual([]);
  }, 240_000);
}

function opener(leads: boolean, port: 'redisAddress' | 'redisClusterAddress') {
  let address: string | undefined;
  return async () => {
    address ??= (await nodeThat(leads))[port];
    return new RespClient(address);
  };
}

describe('with one shard,', () => {
  useCluster(1);
  describe.each([
    ['the leader', opener(true, 'redisAddress')],
    ['a follower', opener(false, 'redisAddress')],
    ['the cluster port', opener(true, 'redisClusterAddress')],
  ])('%s needs few commits', (_name, open) => itNeedsFewCommits(open, true));

  it('a follower needs few commits for large replies of scripts and random draws', async () => {
    const client = cluster.connect(await nodeThat(false));
    await client.pipeline(['SADD', 'members', ...items], ['SET', 'page:0', pages[0]]);
    const script = ['EVAL_RO', "return redis.call('GET', 'page:0')", 0];
    await client.call(...script);
    for (const [read, distinctCount] of [
      ['SRANDMEMBER members 650', PAIRS],
      [script, 1],
    ]) {
      const commits = await commitsOf(async () => {
        const replies = await client.pipeline(...range(PAIRS).flatMap(() => ['SET a 1', read]));
        expect(new Set(replies.map(String)).size).toBe(1 + distinctCount);
      });
      expect(commits).toBeLessThanOrEqual(COMMITS_MAX);
    }
  });

  it('a dry run changes nothing, and counts no hit', async () => {
    const client = cluster.connect(await nodeThat(false));
    const hits = async () => /keyspace_hits:\d+/.exec(await client.call('INFO', 'stats'))[0];
    await client.call('RPUSH', 'dry', ...items);
    await client.call('LLEN', 'dry');
    const before = await hits();
    await client.pipeline('LPOP dry', 'LRANGE dry 0 -1');
    expect(await hits()).toBe(before);
    expect(await client.call('LRANGE', 'dry', 0, -1)).toEqual(items.slice(1));
  });

  it('messages keep their order, also among those of scripts and keyspace events', async () => {
    const node = await nodeThat(true);
    const subscriber = cluster.connect(node);
    await subscriber.call('PSUBSCRIBE', '*');
    const received = async (...commands) => {
      await cluster.connect(node).pipeline(...commands, 'PUBLISH news end');
      const messages = [];
      while (messages.at(-1) !== 'end') messages.push((await subscriber.read())[3]);
      return messages.slice(0, -1).join(' ');
    };
    const script = ['EVAL', "return redis.call('PUBLISH', 'news', 'script')", 0];
    await received(script);
    const many = range(300).map((n) => `PUBLISH news ${n}`);
    expect(await received('SET a 1', ...many, script)).toBe(`${range(300).join(' ')} script`);
    await cluster.connect(node).call('CONFIG', 'SET', 'notify-keyspace-events', 'E$');
    expect(await received('SET a 1', 'PUBLISH news 1', 'SET b 1')).toBe('a 1 b');
    expect(await received('GET a', 'PUBLISH news 1', 'SET b 1')).toBe('1 b');
    await cluster.connect(node).call('CONFIG', 'SET', 'notify-keyspace-events', '');
  });

  it('large reads are exact beside other writers, while leaders change and restart', async () => {
    await cluster.connect().call('RPUSH', 'shared', ...items.slice(0, 100));
    const seen = new Map<number, string>();
    let isDone = false;
    const loads = cluster.nodes.slice(0, 2).map(async (node) => {
      const client = cluster.connect(node);
      while (!isDone) {
        const own = range(10).map(() => `item${serial++}`);
        const replies = await client.pipeline(
          ...own.flatMap((item) => ['MULTI', `RPUSH shared ${item}`, 'LRANGE shared 0 -1', 'EXEC']),
        );
        for (const [at, item] of own.entries()) {
          const [length, list] = replies[4 * at + 3];
          expect([list.length, list.at(-1)]).toEqual([length, item]);
          seen.set(length, sha1(list.join()));
        }
      }
    });
    const change = async () => {
      for (const to of ['n0', 'n1', 'n2', undefined]) {
        if (to === undefined) await cluster.restart(cluster.nodes[2]);
        else
          await waitUntil('the transfer', WAIT_MS, () =>
            admin.transferLeadership({ group: 0, nodeId: to }),
          );
        const count = seen.size + 40;
        await waitUntil(
          'further bursts',
          WAIT_MS,
          async () => isDone || seen.size > count || undefined,
        );
      }
    };
    await Promise.all(
      [change(), ...loads].map((one) =>
        one.finally(() => {
          isDone = true;
        }),
      ),
    );
    const list = await cluster.connect().call('LRANGE', 'shared', 0, -1);
    expect(list).toHaveLength(100 + seen.size);
    expect(
      [...seen].filter(([length, hash]) => hash !== sha1(list.slice(0, length).join())),
    ).toEqual([]);
  }, 240_000);
});

describe('with three shards', () => {
  useCluster(3);
  describe.each([
    ['connection', PipelineOrder.CONNECTION],
    ['key', PipelineOrder.KEY],
  ])('and order per %s,', (_order, pipelineOrder) => {
    beforeAll(async () => {
      await admin.changeSettings({ changes: { pipelineOrder } });
    });
    describe.each([
      ['the coordinator', true],
      ['another node', false],
    ])('%s needs few commits', (_name, leads) =>
      itNeedsFewCommits(opener(leads, 'redisAddress'), !leads),
    );
  });

  describe('the cluster port needs few commits', () =>
    itPairsAll(async () => {
      const client = new RespClient(cluster.nodes[0].redisClusterAddress);
      // Outside database 0, no command gets MOVED.
      await client.call('SELECT', 1);
      return client;
    }));

  // lanes.test.ts checks that no unit crosses a fence.
  it.each(['PING', 'PUBLISH quiet 1', 'SELECT 0', 'WAIT 0 0'])(
    '%s is a fence, whereas a transaction is not',
    async (fence) => {
      const add = jest.spyOn(Pipeline.prototype, 'add');
      await cluster.connect().pipeline('SET a 1', fence, 'SET b 1', 'MULTI', 'SET c 1', 'EXEC');
      const fenced = add.mock.calls.map(([unit]) => unit.followsFence);
      add.mockRestore();
      expect(fenced).toEqual([false, true, false]);
    },
  );
});
