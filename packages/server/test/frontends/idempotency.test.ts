// Every kind of write is repeated through three real nodes, while their shards change.
import { type Cashe, connect } from '@cashe/client';
import { idempotencyErrors } from '@cashe/codec';
import { IdempotentCall } from '../../src/frontends/shared/idempotent-call.js';
import { type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';
import { until } from '../support/until.js';
import { sendRequest } from './rest/support/rest-nodes.js';

type Request = readonly [method: string, path: string, body?: unknown, headers?: object];

let cluster: RedisNodes;
let cashe: Cashe;
const sent = new Map<string, { request: Request; response: unknown }>();

beforeAll(async () => {
  const options = {
    rest: '127.0.0.1:0',
    drainMs: 200,
    tuning: { api: { callDeadlineMs: 60_000 } },
  };
  cluster = await startRedisNodes(3, options, { limits: { idempotency_ttl_ms: 3_600_000 } });
  const endpoints = cluster.nodes.map(({ clientAddress }) => clientAddress);
  cashe = await connect({ endpoints, timeoutMs: 60_000, connectTimeoutMs: 60_000 });
});
afterAll(async () => {
  await cashe.close();
  await cluster.stop();
});

/** Retries like a client, when the cluster is unavailable. */
async function send(key: string, request: Request, node = 0, retries = 1000) {
  const [method, path, body, more] = request;
  const type = body === undefined ? {} : { 'content-type': 'application/json' };
  const init = {
    headers: { 'idempotency-key': key, ...type, ...more },
    body: JSON.stringify(body),
  };
  const { status, json } = await sendRequest(cluster.nodes[node % 3], method, `/v1/${path}`, init);
  return status === 503 && retries > 0
    ? send(key, request, node + 1, retries - 1)
    : { status, json };
}
const command = (...args): Request => ['POST', 'execute', { args }];
const run = (...args) => cashe.commands.execute(args);

function writesOf(name: string): Request[] {
  const keys = [...'abcdef'].map((letter) => `${name}:${letter}`);
  const script =
    "for _, key in ipairs(ARGV) do redis.call('INCR', key) end return redis.call('TIME')";
  const library = `#!lua name=${name}\nredis.register_function('${name}', function() end)`;
  const sets = keys.map((key) => ({ op: 'set', key, value: 'MQ==', return_previous: true }));
  return [
    command('FLUSHALL'),
    command('FUNCTION', 'LOAD', library),
    command('MSET', ...keys.flatMap((key) => [key, '5'])),
    command('DEL', ...keys),
    ['DELETE', `keys/${name}:a`],
    ['PUT', `keys/${name}:a`, 7, { 'if-none-match': '*' }],
    ['PUT', `keys/${name}:a?return_previous`, 8, { 'if-none-match': '"1", "2"' }],
    ['POST', `keys/${name}:a/get-and-touch?ttl=3600000`],
    ['DELETE', `keys?prefix=${name}:`],
    ['POST', `tags/${name}/invalidate`],
    ['PUT', `keys/${name}:tagged`, 1, { 'cashe-tags': name }],
    ['POST', 'batch', { ops: [...sets, ...sets] }],
    ['POST', `keys/${name}:a/increment`],
    ['POST', 'transaction', { then: [{ op: 'increment', key: `${name}:a` }] }],
    ['POST', 'execute', { transaction: keys.map((key) => ['INCR', key]) }],
    ['POST', 'execute', { args: ['INCR', `${name}:a`], database: 3 }],
    command('EVAL', script, '0', ...keys),
    command('BLPOP', `${name}:jobs`, '0.01'),
    command('RPUSH', `${name}:jobs`, 'one', 'two', 'three'),
    command('BLPOP', ...keys.map((key) => `${key}:empty`), `${name}:jobs`, '0'),
    command('XADD', `${name}:log`, '*', 'field', 'value'),
  ];
}

/** Every write gives its key another revision. */
async function contents() {
  const { json } = await sendRequest(cluster.nodes[0], 'GET', '/v1/keys');
  expect(await run('DBSIZE')).toBe(json.keys.length);
  return json.keys;
}

async function expectRepeatsToChangeNothing(): Promise<void> {
  const before = await contents();
  await Promise.all(
    [...sent].map(async ([key, { request, response }], node) => {
      expect([request, await send(key, request, node)]).toEqual([request, response]);
      if (node % 5 > 0) return;
      const other = node % 2 ? command('INCR', key) : ['POST', `keys/${key}/increment`];
      expect(await send(key, other, node)).toMatchObject({
        status: 400,
        json: { details: { reason: 'IDEMPOTENCY_KEY_REUSED' } },
      });
    }),
  );
  expect(await contents()).toEqual(before);
}

async function writeThroughAllNodes(name: string): Promise<void> {
  for (const [at, request] of writesOf(name).entries()) {
    const key = `${name}-${at}`;
    const [response, ...others] = await Promise.all([0, 1, 2].map((n) => send(key, request, n)));
    expect([request, response]).toEqual([request, { ...response, status: 200 }]);
    expect(others).toEqual([response, response]);
    sent.set(key, { request, response });
  }
  expect(await run('MGET', `${name}:a`, `${name}:f`)).toEqual(['5', '3']);
  expect(await run('LRANGE', `${name}:jobs`, 0, -1)).toEqual(['two', 'three']);
  await expectRepeatsToChangeNothing();
}

/** Counts with repeated increments while `change` moves keys. */
async function during(name: string, change: Promise<unknown>): Promise<void> {
  let hasReturned = false;
  const isMoving = async () => (await cashe.admin.listMembers({})).splitting !== undefined;
  const count = async (): Promise<void> => {
    for (let turn = 1; !hasReturned || (await isMoving()); turn++) {
      const add = async (at: number, node: number): Promise<void> => {
        const key = `many:${name}${at}`;
        const request = at % 2 ? command('INCR', key) : ['POST', `keys/${key}/increment`];
        const { json } = await send(`${key}-${turn}`, request, node);
        expect(json.reply ?? json.count ?? json).toBe(turn);
      };
      for (const node of [0, 1]) await Promise.all([0, 1, 2, 3, 4, 5].map((at) => add(at, node)));
    }
  };
  await Promise.all([change.finally(() => (hasReturned = true)), count()]);
  await expectRepeatsToChangeNothing();
}

it('runs concurrent repeats once in one shard', () => writeThroughAllNodes('one'));

it('gives the other writes of a batch their own revisions', async () => {
  const put = (at: number) => send(`put${at}`, ['PUT', `keys/put${at}`, at]);
  await Promise.all([0, 2, 4, 6].map(put));
  const responses = await Promise.all([0, 1, 2, 3, 4, 5, 6, 7].map(put));
  const stored = (await contents()).filter(({ key }) => key.startsWith('put'));
  expect(responses.map(({ json }) => json.revision)).toEqual(stored.map((one) => one.revision));
});

it('gives two waiting calls with one key the same element', async () => {
  const pops = [0, 1].map((node) => send('pop', command('BLPOP', 'queue', '0'), node));
  for (const node of cluster.nodes.slice(0, 2)) {
    const client = cluster.connect(node);
    await until(async () => /blocked_clients:1/.test(await client.call('INFO', 'clients')));
  }
  await run('RPUSH', 'queue', 'job');
  for (const { json } of await Promise.all(pops)) expect(json.reply).toEqual(['queue', 'job']);
}, 50_000);

it('repeats an error, and the writes of a failed script only once', async () => {
  const fails = command('EVAL', "redis.call('INCR', KEYS[1]) error('no')", '1', 'half');
  expect(await send('fails', fails)).toEqual(await send('fails', fails, 1));
  expect(await run('GET', 'half')).toBe('1');
});

it.each([
  'OOM the queue is full',
  'NOPERM not today',
  `ERR ${idempotencyErrors.IDEMPOTENCY_KEY_REUSED}`,
  `OOM ${idempotencyErrors.IDEMPOTENCY_MEMORY_FULL}`,
])("takes a script's error %s for a result like any other", async (text) => {
  const script = "return redis.call('GET', KEYS[1]) or redis.error_reply(ARGV[1])";
  const request = command('EVAL', script, '1', 'ready', text);
  const first = await send(text, request);
  expect(first.json.details).toEqual({ reply_code: text.split(' ')[0] });
  await run('SET', 'ready', 'yes');
  expect(await send(text, request, 1)).toEqual(first);
  await run('DEL', 'ready');
  const other = await send(text, command('EVAL', 'return 1', '0'));
  expect(other.json.details).toEqual({ reason: 'IDEMPOTENCY_KEY_REUSED' });
});

it('takes a quoted key for the same key', async () => {
  for (const key of ['a"b', '"a\\"b"']) {
    expect((await send(key, command('INCR', 'quoted'))).json).toEqual({ reply: 1 });
  }
  await run('DEL', 'quoted');
});

it.each(['', 'é', 'k'.repeat(256)])('rejects invalid key %#, except in a read', async (key) => {
  expect((await send(key, command('INCR', 'n'))).json.message).toMatch(/1 to 255 printable/);
  expect((await send(key, command('GET', 'n'))).json).toEqual({ reply: null });
});

it('leaves the records out of a backup', async () => {
  await send('miss', ['DELETE', 'keys/never-stored']);
  const { bytes } = await sendRequest(cluster.nodes[0], 'POST', '/v1/cluster/backup');
  expect(bytes.includes('one:jobs')).toBe(true);
  expect(bytes.includes('never-stored')).toBe(false);
});

it('keeps the results through a split', async () => {
  await during('split', cashe.admin.splitGroup({ group: 0, into: 3 }));
}, 240_000);

it('runs concurrent repeats once across shards', () => writeThroughAllNodes('many'), 120_000);

it('keeps the results while their keys join a key group', async () => {
  await during('join', cashe.admin.changeSettings({ changes: { keyGroups: 'many:*, db=3' } }));
}, 240_000);

it('keeps the results through a merge', () => during('merge', cashe.admin.mergeGroup({})), 240_000);

it('keeps the results through a restart of all nodes', async () => {
  await Promise.all(cluster.nodes.map((node) => node.stop()));
  await Promise.all(cluster.nodes.map(cluster.restart));
  await expectRepeatsToChangeNothing();
}, 120_000);

// This comes last, so that no migration or restart has to copy its records.
it('keeps results above 4 MiB', async () => {
  for (const request of [command('GETDEL', 'large'), ['DELETE', 'keys/large?return_previous']]) {
    await run('SET', 'large', 'x'.repeat(4_200_000));
    const first = await send(`large ${request[0]}`, request);
    expect(first.status).toBe(200);
    expect(await send(`large ${request[0]}`, request)).toEqual(first);
    expect(await run('EXISTS', 'large')).toBe(0);
  }
}, 120_000);

it('detects the reuse of a key although the node expected one shard for both records', async () => {
  const { slots } = await cashe.admin.listMembers({});
  if (slots.length <= 2) await cashe.admin.splitGroup({ group: slots[1] ?? 0, into: 2 });
  await until(async () => (await cashe.admin.listMembers({})).splitting === undefined);
  // This is what a node has seen if a split begins while the write waits.
  const calls = { groupsWith: () => [0] };
  const { of } = IdempotentCall;
  const view = jest
    .spyOn(IdempotentCall, 'of')
    .mockImplementation((node, ...rest) => of({ ...node, calls }, ...rest));
  const kinds = [(key) => command('INCR', key), (key) => ['POST', `keys/${key}/increment`]];
  for (let at = 0; at < 32; at++) {
    const [key, write, other] = [`parted:${at}`, kinds[at % 2], kinds[(at >> 1) % 2]];
    const first = await send(key, write(key));
    const { json } = await send(key, other(`${key}:other`));
    expect(first.status).toBe(200);
    expect(JSON.stringify(json)).toContain(idempotencyErrors.IDEMPOTENCY_KEY_REUSED);
    expect(await send(key, write(key))).toEqual(first);
  }
  view.mockRestore();
});
