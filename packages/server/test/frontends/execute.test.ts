// Commands through the SDK, gRPC and REST, on three real nodes with two shards.
import { type Cashe, connect } from '@cashe/client';
import { groupOfKey } from '@cashe/codec';
import { ExecuteRequest, KVClient } from '@cashe/proto';
import { credentials, status } from '@grpc/grpc-js';
import { commandContract } from '../../../integrations/testing/test/support/command-contract.js';
import type { RunningNode } from '../../src/index.js';
import { post, RestNodes, sendRequest } from './rest/support/rest-nodes.js';

const places = new RestNodes();
let nodes: readonly RunningNode[];
let cashe: Cashe;
let kv: KVClient;

beforeAll(async () => {
  nodes = await places.threeWith(3);
  cashe = await connect({ endpoints: [nodes[0].clientAddress], timeoutMs: 60_000 });
  kv = new KVClient(nodes[1].clientAddress, credentials.createInsecure());
});
afterAll(async () => {
  kv.close();
  await cashe.close();
  await places.stopAll();
});

function execute(request, timeoutMs = 60_000) {
  return new Promise((resolve, reject) => {
    const options = { deadline: Date.now() + timeoutMs };
    kv.execute(ExecuteRequest.fromPartial(request), options, (error, response) => {
      if (error) reject(error);
      else resolve(response.reply.kind);
    });
  });
}
const rest = (body, query = '?timeout=60000') => post(nodes[2], `/v1/execute${query}`, body);
const replyOf = async (...args) => (await rest({ args })).json.reply;

describe('the SDK', () => {
  commandContract(() => cashe);

  it.each([0, 5000])('supplies the source of a script (%d bytes of comment)', async (bytes) => {
    const source = `--${'x'.repeat(bytes)}\nreturn redis.call('INCRBY', KEYS[1], ARGV[1])`;
    const add = cashe.commands.defineScript(source);
    const key = `sum${bytes}`;
    expect(await Promise.all([add([key], [1]), add([key], [2])])).toEqual([1, 3]);
    await cashe.commands.execute(['SCRIPT', 'FLUSH']);
    expect(await add([key], [4])).toBe(7);
  });

  it('reports why a script does not compile, and that a failed one may have written', async () => {
    await expect(cashe.commands.defineScript('return (')()).rejects.toThrow(/compiling/);
    const fails = cashe.commands.defineScript("redis.call('SET', KEYS[1], 1) error('no')");
    await expect(fails(['half'])).rejects.toMatchObject({ outcome: 'unknown' });
  });
});

describe('the outcome of a failed script', () => {
  const keys = [...'abcdefgh'].map((name) => `outcome:${name}`);
  const texts = [
    ...['OOM', 'NOSCRIPT', 'REPLYLOST'].map((code) => `${code} sold out`),
    'TRYAGAIN the key is joining or leaving a key group',
    'CROSSSLOT Keys in request differ: upgrade node a first',
  ];
  const script = (body) => `for _, key in ipairs(KEYS) do ${body} end return { err = ARGV[1] }`;

  describe.each([
    ['in one shard', 1, false],
    ['across shards', keys.length, false],
    ['that joins a transaction across shards', 1, true],
  ])('%s', (_, count, joins) => {
    it.each([
      ["redis.call('INCR', key)", 'unknown', 1],
      ["redis.call('PUBLISH', key, 'news')", 'unknown', 0],
      ["redis.call('GET', key)", 'notCommitted', 0],
    ])('after %s is %s, whatever its error says', async (body, outcome, writes) => {
      const { commands } = cashe;
      for (const text of texts) {
        const reset = commands.execute(['MSET', ...keys.flatMap((key) => [key, 0])]);
        if (!joins) await reset;
        const args = ['EVAL', script(body), count, ...keys.slice(0, count), text];
        const error = await commands.execute(args).catch((failure) => failure);
        await reset;
        expect([text, error.outcome, await cashe.get(keys[0])]).toEqual([
          text,
          outcome,
          `${writes}`,
        ]);
      }
    });
  });

  it('has no status that gRPC or HTTP clients retry, if the script has written', async () => {
    for (const text of texts) {
      const args = ['EVAL', script("redis.call('INCR', key)"), '1', keys[0], text];
      await expect(execute({ args })).rejects.toMatchObject({ code: status.INVALID_ARGUMENT });
      const response = await rest({ args });
      expect([response.status, response.headers.get('cashe-outcome')]).toEqual([400, 'unknown']);
    }
  });

  it('stays unknown when an idempotency key replays it', async () => {
    const args = ['EVAL', script("redis.call('INCR', key)"), '1', 'replayed', 'OOM sold out'];
    for (let attempt = 0; attempt < 2; attempt++) {
      const { headers } = await sendRequest(nodes[2], 'POST', '/v1/execute?timeout=60000', {
        headers: { 'content-type': 'application/json', 'idempotency-key': 'sale' },
        body: JSON.stringify({ args }),
      });
      expect([headers.get('cashe-outcome'), await cashe.get('replayed')]).toEqual(['unknown', '1']);
    }
  });
});

describe('KV.Execute', () => {
  it('returns typed replies', async () => {
    const binary = Buffer.from([0xff, 0]);
    expect(await execute({ args: ['HSET', 'g', 'f'], binaryArgs: [binary] })).toEqual({
      $case: 'integer',
      value: '1',
    });
    expect((await execute({ args: ['HGETALL', 'g'] })).value.entries).toEqual([
      {
        key: { kind: { $case: 'text', value: 'f' } },
        value: { kind: { $case: 'binary', value: binary } },
      },
    ]);
    const least = '-9223372036854775807';
    expect((await execute({ args: ['INCRBY', 'least', least] })).value).toBe(least);
    expect((await execute({ args: ['ZINCRBY', 'gz', '0.5', 'm'] })).value).toBe(0.5);
    expect((await execute({ args: ['EXISTS', 'g'], database: 1 })).value).toBe('0');
    expect((await execute({ args: ['GET', 'none'] })).$case).toBe('nil');
  });

  it('runs a transaction once for the tokens of one WATCH', async () => {
    const tokens = await execute({ args: ['WATCH', 'gw'] });
    const watches = tokens.value.items.map(({ kind }) => kind.value);
    const transaction = [{ args: ['SET', 'gw', 'v'] }, { args: ['LLEN', 'gw'] }];
    expect((await execute({ transaction, watches })).value.items).toMatchObject([
      { kind: { $case: 'status', value: 'OK' } },
      { kind: { $case: 'error', value: { code: 'WRONGTYPE' } } },
    ]);
    expect((await execute({ transaction, watches })).$case).toBe('nil');
  });

  it.each([
    [{}, /either args/],
    [{ args: ['PING'], transaction: [{ args: ['PING'] }] }, /either args/],
    [{ transaction: [{}] }, /no name/],
    [{ args: ['PING'], database: 16 }, /0 to 15/],
    [{ args: ['SELECT', '1'] }, /set database/],
    [{ args: ['GET'] }, /^ERR wrong number/],
    [{ args: ['RENAME', '{a}', '{b}'] }, /^ERR no such key/],
  ])('rejects %j', async (request, details) => {
    await expect(execute(request)).rejects.toMatchObject({
      code: status.INVALID_ARGUMENT,
      details: expect.stringMatching(details),
    });
  });

  it('blocks until an element arrives', async () => {
    const popped = execute({ args: ['BLPOP', 'queue', '0'] });
    expect((await execute({ args: ['BLPOP', 'queue', '0.05'] })).$case).toBe('nil');
    await cashe.commands.rpush('queue', 'job');
    expect((await popped).value.items[1].kind.value).toBe('job');
  });
});

describe('POST /v1/execute', () => {
  it('loses no byte and no digit', async () => {
    const written = await rest({ args: ['HSET', 'r', 'ü', { base64: '/wA=' }] });
    expect([written.json, written.headers.get('cashe-outcome')]).toEqual([
      { reply: 1 },
      'committed',
    ]);
    expect(await replyOf('HGETALL', 'r')).toEqual({ map: [['ü', { base64: '/wA=' }]] });
    const wide = '9007199254740993';
    expect(await replyOf('INCRBY', 'rn', wide)).toEqual({ integer: wide });
    expect(await replyOf('ZINCRBY', 'rz', '-inf', 'm')).toEqual({ double: '-inf' });
  });

  it('runs transactions, scripts and commands for all shards', async () => {
    const watches = (await rest({ args: ['WATCH', 'rt'], database: 9 })).json.reply;
    const transaction = [
      ['INCRBY', 'rt', 5],
      ['LLEN', 'rt'],
    ];
    const { json } = await rest({ transaction, watches, database: 9 });
    expect(json.reply).toMatchObject([5, { error: { code: 'WRONGTYPE' } }]);
    expect(await replyOf('EVAL', 'return {ARGV[1], 2}', 0, 'a')).toEqual(['a', 2]);
    await rest({ args: ['MSET', ...[...'abcdefgh'].flatMap((key) => [key, 1])], database: 9 });
    expect((await rest({ args: ['DBSIZE'], database: 9 })).json.reply).toBe(9);
  });

  it.each([
    [['GET', 2 ** 53], /lost digits/],
    [['GET', { base64: '!' }], /not base64/],
    [['GET', null], /args/],
    [['GET', '\ud800'], /surrogate/],
    [['GET'], /^ERR wrong number/],
  ])('rejects %j', async (args, message) => {
    expect(await rest({ args })).toMatchObject({
      status: 400,
      json: { message: expect.stringMatching(message) },
    });
  });

  it('ends a blocking command with null before the deadline', async () => {
    const { json } = await rest({ args: ['BLPOP', 'nothing', 0] }, '?timeout=1500');
    expect(json).toEqual({ reply: null });
  });

  it('rejects requests that a page of another site can send', async () => {
    const body = JSON.stringify({ args: ['SET', 'forged', '1'] });
    for (const headers of [
      { 'content-type': 'text/plain' },
      { 'content-type': 'application/json', origin: 'https://other.example' },
    ]) {
      const { status: code } = await sendRequest(nodes[2], 'POST', '/v1/execute', {
        headers,
        body,
      });
      expect([403, 415]).toContain(code);
    }
    expect(await replyOf('EXISTS', 'forged')).toBe(0);
  });
});

// This stops a node, so it must be the last test.
it('runs each command of the SDK once and in order while its leader stops', async () => {
  const lengths = [await cashe.commands.rpush('log', 'entry')];
  const { nodeId } = cashe.status().leaders.find(({ group }) => group === groupOfKey('log', 3));
  let isStopped = false;
  const stopping = nodes[Number(nodeId.slice(1))].stop().then(() => {
    isStopped = true;
  });
  for (let roundsLeft = 2; roundsLeft > 0; roundsLeft -= Number(isStopped)) {
    const pushes = Array.from({ length: 10 }, () => cashe.commands.rpush('log', 'entry'));
    lengths.push(...(await Promise.all(pushes)));
  }
  await stopping;
  expect(lengths).toEqual(lengths.map((_, at) => at + 1));
});
