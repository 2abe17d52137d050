// What monitoring tools and cluster clients read from the Redis port.
import { waitUntil } from '@cashe/bench';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RedisNodes, startRedisNodes } from '../../support/redis-nodes.js';

let cluster: RedisNodes;

beforeAll(async () => {
  cluster = await startRedisNodes(1, {}, { redis: { sentinel_name: 'jobs,cache' } });
});
afterAll(() => cluster.stop());

async function info(client, ...sections) {
  const lines = (await client.call('INFO', ...sections)).matchAll(/^(\w+):(.*)\r$/gm);
  return Object.fromEntries([...lines].map(([, name, value]) => [name, value]));
}

describe('INFO', () => {
  it('counts the keys and TTLs of each database', async () => {
    const client = cluster.connect();
    await client.pipeline('FLUSHALL', 'SET a 1', 'SET b 1 EX 1000', 'SET c 1 EX 9', 'PERSIST c');
    await client.pipeline('SELECT 3', 'SET a 1 EX 9', 'FLUSHDB', 'RPUSH l 1', 'SELECT 4');
    await client.pipeline('SET a 1 EX 9000', 'MOVE a 5');
    expect(await info(client, 'keyspace')).toEqual({
      db0: expect.stringMatching(/^keys=3,expires=1,avg_ttl=(9\d{5}|1000000)$/),
      db3: 'keys=1,expires=0,avg_ttl=0',
      db5: expect.stringMatching(/^keys=1,expires=1,avg_ttl=[89]\d{6}$/),
    });
  });

  it('counts calls, rejections, failures and errors', async () => {
    const client = cluster.connect();
    await client.pipeline('SET s v', 'HLEN h', 'HLEN s', 'HLEN', 'ECHO x', 'SELECT 99', 'NOPE');
    expect(await info(client, 'commandstats', 'errorstats', 'stats')).toMatchObject({
      cmdstat_hlen: expect.stringMatching(
        /^calls=2,usec=[1-9]\d*,usec_per_call=[\d.]+,rejected_calls=1,failed_calls=1$/,
      ),
      cmdstat_echo: expect.stringMatching(/^calls=1,.*failed_calls=0$/),
      cmdstat_select: expect.stringMatching(/failed_calls=1$/),
      errorstat_ERR: 'count=3',
      errorstat_WRONGTYPE: 'count=1',
      total_error_replies: '4',
    });
    expect(await info(client)).not.toHaveProperty('cmdstat_hlen');
  });

  it('shows that scripts work before any has run, and what they and libraries use', async () => {
    const client = cluster.connect();
    const before = await info(client, 'memory');
    const code = "#!lua name=lib\nredis.register_function('f', function() return 1 end)";
    const script = `return '${'x'.repeat(50_000)}'`;
    await client.pipeline(['FUNCTION', 'LOAD', code], ['SCRIPT', 'LOAD', script]);
    const after = await info(client, 'memory');
    expect(Number(before.used_memory_lua)).toBeGreaterThan(0);
    expect(after.used_memory_lua - before.used_memory_lua).toBeGreaterThan(40_000);
    expect(after).toMatchObject({
      number_of_functions: '1',
      number_of_libraries: '1',
      used_memory_scripts: `${code.length + script.length}`,
    });
  });

  it('keeps the peak of memory, and counts traffic', async () => {
    const client = cluster.connect();
    const before = await info(client);
    await client.pipeline(['SET', 'big', 'v'.repeat(500_000)], 'GET big', 'INFO', 'DEL big');
    const after = await info(client);
    const growth = (name) => after[name] - before[name];
    for (const name of ['used_memory_peak', 'total_net_input_bytes', 'total_net_output_bytes']) {
      expect(growth(name)).toBeGreaterThan(490_000);
    }
    expect([growth('used_memory'), growth('total_commands_processed')]).toEqual([0, 5]);
  });
});

it('reports the latency of each command, also of those in a transaction', async () => {
  const client = cluster.connect();
  await client.pipeline('SADD set a', 'SADD set b', 'MULTI', 'SADD set c', 'SCARD set', 'EXEC');
  const reply = await client.call('LATENCY', 'HISTOGRAM', 'SADD', 'sadd', 'exec', 'spop', 'nope');
  const histogram = (calls) => ['calls', calls, 'histogram_usec', expect.any(Array)];
  expect(reply).toEqual(['sadd', histogram(3), 'exec', histogram(1)]);
  const [boundUs, count] = reply[1][3].slice(-2);
  const { latency_percentiles_usec_sadd: text } = await info(client, 'latencystats');
  const highestUs = Number(/^p50=[\d.]+,p99=[\d.]+,p99\.9=([\d.]+)$/.exec(text)[1]);
  expect([count, 2 ** Math.ceil(Math.log2(highestUs))]).toEqual([3, boundUs]);
  expect(await client.call('LATENCY', 'HISTOGRAM')).toContain('scard');
  expect(await info(client)).not.toHaveProperty('latency_percentiles_usec_sadd');
});

it('MONITOR shows commands as single lines without passwords, until RESET', async () => {
  const [monitor, client] = [cluster.connect(), cluster.connect()];
  expect(await monitor.call('MONITOR')).toBe('+OK');
  await client.pipeline('SELECT 2', ['SET', 'k', 'a"\r\n+\xff'], 'AUTH me pw', 'HELLO 2 AUTH a b');
  await client.call('ECHO', 'x'.repeat(70_000));
  const lines = [];
  while (lines.length < 5) lines.push((await monitor.read()).replace(/^\+[\d.]+ | \S+(?=])/g, ''));
  expect(lines).toEqual([
    '[0] "SELECT" "2"',
    String.raw`[2] "SET" "k" "a\"\r\n+\xff"`,
    '[2] "AUTH" "(redacted)" "(redacted)"',
    '[2] "HELLO" "2" "(redacted)" "(redacted)" "(redacted)"',
    expect.stringMatching(/^\[2] "ECHO" "x+\.\.\. \(4471 more bytes\)"$/),
  ]);
  expect([await monitor.call('RESET'), await monitor.read()]).toContain('+RESET');
  await client.call('PING');
  expect(await monitor.call('ACL', 'WHOAMI')).toBe('default');
});

it('MONITOR hides the passwords in commands that are rejected', async () => {
  const [monitor, client] = [cluster.connect(), cluster.connect()];
  await monitor.call('MONITOR');
  await client.pipeline(
    'CONFIG SET maxmemory 1 MasterAuth hunter2 requirepass hunter2 tls-key-file-pass hunter2',
    'acl setuser app on >hunter2',
    'SENTINEL SET main auth-pass hunter2',
    'SENTINEL CONFIG SET sentinel-pass hunter2',
    'MIGRATE host 1 key 0 1 AUTH2 app hunter2',
    'ECHO end',
  );
  let text = '';
  while (!text.includes('"end"')) text += await monitor.read();
  expect(text).toContain('"maxmemory" "1" "MasterAuth" "(redacted)" "requirepass" "(redacted)"');
  expect(text).toContain('"setuser" "(redacted)"');
  expect(text).not.toContain('hunter2');
  await monitor.call('RESET');
});

it('CLIENT REPLY drops the replies, but runs the commands', async () => {
  const client = cluster.connect();
  const incr = 'INCR quiet';
  const skip = 'CLIENT REPLY SKIP';
  const lines = [incr, skip, incr, incr, skip, 'NOPE', 'CLIENT REPLY OFF', incr, skip, incr, incr];
  client.write(`${[...lines, 'CLIENT REPLY ON', incr].join('\r\n')}\r\n`);
  const replies = [];
  while (replies.length < 4) replies.push(await client.read());
  expect(replies).toEqual([1, 3, '+OK', 7]);
});

it.each(['OFF', 'SKIP'])(
  'CLIENT REPLY %s keeps the confirmations of subscriptions',
  async (mode) => {
    const client = cluster.connect();
    const mute = `CLIENT REPLY ${mode}`;
    await client.call('HELLO', 3);
    client.write(`${[mute, 'SUBSCRIBE a', mute, 'UNSUBSCRIBE', mute, 'ECHO a'].join('\r\n')}\r\n`);
    client.write('CLIENT REPLY ON\r\n');
    const replies = [await client.read(), await client.read(), await client.read()];
    expect(replies).toEqual([['subscribe', 'a', 1], ['unsubscribe', 'a', 0], '+OK']);
  },
);

it('CLIENT LIST omits a killed connection at once, and counts subscriptions by kind', async () => {
  const [client, victim] = [cluster.connect(), cluster.connect()];
  const [id] = await victim.pipeline('CLIENT ID', 'SUBSCRIBE a', 'PSUBSCRIBE b', 'PSUBSCRIBE c');
  victim.socket.pause();
  const list = `CLIENT LIST ID ${id}`;
  expect(await client.pipeline(list, `CLIENT KILL ID ${id}`, list)).toEqual([
    expect.stringContaining(' sub=1 psub=2 ssub=0 '),
    1,
    '',
  ]);
});

it('SENTINEL MASTERS lists every configured name', async () => {
  const masters = await cluster.connect().call('SENTINEL', 'MASTERS');
  expect(masters.map((fields) => fields[1])).toEqual(['jobs', 'cache']);
});

describe('CLUSTER', () => {
  it('shows one primary with all slots', async () => {
    const address = cluster.nodes[0].redisAddress;
    const port = Number(address.split(':')[1]);
    const [id, slots, nodes, shards, state] = await cluster
      .connect()
      .pipeline(...['MYID', 'SLOTS', 'NODES', 'SHARDS', 'INFO'].map((name) => ['CLUSTER', name]));
    expect(slots).toEqual([[0, 16383, ['127.0.0.1', port, id, []]]]);
    expect(nodes).toMatch(
      RegExp(`^${id} ${address}@0 myself,master - 0 0 \\d+ connected 0-16383\n$`),
    );
    expect(shards).toEqual([['slots', [0, 16383], 'nodes', [expect.arrayContaining([id, port])]]]);
    expect(state).toContain('cluster_state:ok\r\n');
  });

  it("computes Redis's slots", async () => {
    const keys = ['123456789', 'x{123456789}{y}', '', '{}a', 'a{', '\xff\x80'];
    const slots = await cluster
      .connect()
      .pipeline(...keys.map((key) => ['CLUSTER', 'KEYSLOT', key]));
    expect(slots).toEqual([0x31c3, 0x31c3, 0, 10875, 14311, 4727]);
  });

  it('stays hidden from clients that detect the mode by themselves', async () => {
    const client = cluster.connect();
    expect(await info(client)).toMatchObject({ cluster_enabled: '0', redis_mode: 'standalone' });
    const [, slots] = await client.pipeline('CLIENT SETINFO LIB-NAME rueidis', 'CLUSTER SLOTS');
    expect(slots).toBe('-ERR This instance has cluster support disabled');
  });
});

it('INFO reports the recent rate of commands', async () => {
  const client = cluster.connect();
  let rate = 0;
  while (rate === 0) rate = Number((await info(client, 'stats')).instantaneous_ops_per_sec);
  expect(rate).toBeGreaterThan(0);
});

it('has what Redis 7.2 and 7.4 added to its server commands', async () => {
  const [old, client] = [cluster.connect(), cluster.connect()];
  const [, id] = await old.pipeline('WATCH a b', 'CLIENT ID');
  expect(await client.call('CLIENT', 'LIST', 'ID', id)).toContain(' watch=2 ');
  expect(await info(client)).toMatchObject({ watching_clients: '1', tracking_total_keys: '0' });
  expect(await client.pipeline('WAITAOF 1 0 0', 'MODULE LIST', 'CLIENT KILL MAXAGE 9999')).toEqual([
    [1, 0],
    [],
    0,
  ]);
  expect(await client.call('WAITAOF', 2, 0, 0)).toMatch(/between 0 and 1/);
  expect(await client.call('CLUSTER', 'MYSHARDID')).toMatch(/^[\da-f]{40}$/);
  expect(await client.call('EVAL', "return server.call('ECHO', 0.1)", 0)).toBe('0.1');
  await waitUntil(
    'the connection is old enough',
    60_000,
    async () => (await client.call('CLIENT', 'KILL', 'ID', id, 'MAXAGE', 1)) === 1 || undefined,
  );
});
