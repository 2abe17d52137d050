// A command on all keys keeps its place among a pipeline's writes, and shares their commits.
import { waitUntil } from '@cashe/bench';
import { type AdminConnection, connectAdmin, PipelineOrder } from '@cashe/client/admin';
import { afterAll, afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { spyOnPublications } from '../../../../redis/execution/test/support/publications.js';
import { hideLocalShards } from '../../../../redis/execution/test/support/remote-shards.js';
import { type RedisNodes, RespClient, startRedisNodes } from '../../support/redis-nodes.js';
import { waitForSteadyCoverage } from '../../support/steady-coverage.js';

const WAIT_MS = 60_000;
const COMMITS_MAX = 8;
let cluster: RedisNodes;
let admin: AdminConnection;
let serial = 0;

const range = (count: number) => Array.from({ length: count }, (_, at) => at);
const sorted = (reply) => (Array.isArray(reply) ? reply.map(sorted).sort() : reply);
const library = (name: string, value: number) =>
  `#!lua name=${name}\nredis.register_function{function_name='${name}', ` +
  `callback=function() return ${value} end, flags={'no-writes'}}`;

beforeAll(async () => {
  const tuning = { api: { callDeadlineMs: WAIT_MS } };
  cluster = await startRedisNodes(3, { redisCluster: '127.0.0.1:0', tuning });
  const endpoints = cluster.nodes.map(({ clientAddress }) => clientAddress);
  admin = await connectAdmin({ endpoints, timeoutMs: WAIT_MS });
});
afterEach(() => void jest.restoreAllMocks());
afterAll(async () => {
  admin.close();
  await cluster.stop();
});

async function inFewCommits(client: RespClient, commands) {
  const indexes = async () => (await admin.status({})).groups.map((group) => group.commitIndex);
  const before = await indexes();
  const replies = await client.pipeline(...commands);
  const commits = (await indexes()).map((index, at) => index - before[at]);
  expect(Math.max(...commits)).toBeLessThanOrEqual(COMMITS_MAX);
  return replies;
}

async function migrated(start: () => Promise<unknown>): Promise<void> {
  const revision = async () => (await admin.listMembers({})).slotsRevision ?? 0;
  const before = await waitUntil('the slots', WAIT_MS, revision);
  // A call that fails in a leader change may have started the migration, and must not be repeated.
  await waitUntil('the start', WAIT_MS, async () => (await revision()) > before || start());
  await waitUntil(
    'the migration',
    3 * WAIT_MS,
    async () => (await admin.listMembers({})).splitting === undefined || undefined,
  );
}

/** Each page comes from a burst of writes. A scan may repeat a key, but must miss none. */
async function scanAmongWrites(client: RespClient, keys: string[]): Promise<void> {
  const found = new Set();
  let cursor = '0';
  do {
    const writes = range(6).flatMap((n) => [`SET k${n} 1`, `SET gone${n} 1`, `DEL gone${n}`]);
    const replies = await client.pipeline(...writes, `SCAN ${cursor} COUNT 20`, ...writes);
    expect(replies[writes.length]).toEqual([expect.any(String), expect.any(Array)]);
    cursor = replies[writes.length][0];
    for (const key of replies[writes.length][1]) found.add(key);
  } while (cursor !== '0');
  expect(found).toEqual(new Set(keys));
}

/** During `change`, one node scans and two run bursts, each with two databases and a library. */
async function staysExactDuring(change: () => Promise<unknown>): Promise<void> {
  let isDone = false;
  const scanner = cluster.connect(cluster.nodes[2]);
  const scanned = range(100).map((n) => `k${n}`);
  await scanner.pipeline('SELECT 5', ['MSET', ...scanned.flatMap((key) => [key, 1])]);
  const scans = async () => {
    while (!isDone) await scanAmongWrites(scanner, scanned);
  };
  const loads = range(2).map(async (at) => {
    const [client, reader] = [at, at + 1].map((one) => cluster.connect(cluster.nodes[one]));
    const [own, spare, name] = [1 + 2 * at, 2 + 2 * at, `f${at}`];
    const keys = range(6).map((n) => `k${n}`);
    for (const one of [client, reader]) await one.call('SELECT', own);
    while (!isDone) {
      const turn = serial++;
      const steps = [
        ...keys.map((key) => [`INCR ${key}`, 1]),
        ['KEYS *', keys],
        [`SWAPDB ${own} ${spare}`, '+OK'],
        ['RANDOMKEY', null],
        [`SWAPDB ${own} ${spare}`, '+OK'],
        ...keys.flatMap((key, n) => [
          [`INCR ${key}`, 2],
          [`INCR ${key}:more`, 1],
          ['DBSIZE', 7 + n],
        ]),
      ];
      const flushing = [
        ...keys.map((key) => [`INCR ${key}`, 3]),
        ['FLUSHDB', '+OK'],
        ...keys.map((key) => [`INCR ${key}`, 1]),
        [['FUNCTION', 'LOAD', 'REPLACE', library(name, turn)], name],
        [`FCALL ${name} 1 k1`, turn],
        ['FLUSHDB', '+OK'],
      ];
      for (const burst of [steps, flushing]) {
        const replies = await client.pipeline(...burst.map(([command]) => command));
        expect(replies.map(sorted)).toEqual(burst.map(([, reply]) => reply));
      }
      const key = `${keys[turn % 6]}:more`;
      expect(await reader.pipeline(`GET ${key}`, `FCALL_RO ${name} 1 ${key}`)).toEqual([
        null,
        turn,
      ]);
    }
  });
  await Promise.all(
    [change(), scans(), ...loads].map((one) =>
      one.finally(() => {
        isDone = true;
      }),
    ),
  );
}

function itScansNewKeys(): void {
  it('continues a scan in and outside of bursts, and finds each key once', async () => {
    const client = cluster.connect();
    const [old, added] = ['old', 'new'].map((name) => range(100).map((n) => `${name}${n}`));
    await client.call('FLUSHALL');
    await client.call('MSET', ...old.flatMap((key) => [key, 1]));
    const found = [];
    for (let [cursor, page] = ['0', 0]; page === 0 || cursor !== '0'; page++) {
      const scan = `SCAN ${cursor} COUNT 20`;
      const burst = range(10).flatMap((n) => [`SET old${n} 1`, scan]);
      if (page === 0) burst.unshift(...added.map((key) => `SET ${key} 1`));
      const replies = await (page % 2 ? client.pipeline(scan) : inFewCommits(client, burst));
      cursor = replies.at(-1)[0];
      found.push(...replies.at(-1)[1]);
    }
    expect(found.sort()).toEqual([...old, ...added].sort());
  });
}

describe('with one shard', itScansNewKeys);

it('stays exact during splits and leader changes', async () => {
  await staysExactDuring(async () => {
    await migrated(() => admin.splitGroup({ group: 0, into: 2 }));
    await migrated(() => admin.splitGroup({ group: 1, into: 2 }));
    await admin.changeSettings({ changes: { pipelineOrder: PipelineOrder.KEY } });
    for (const shift of [1, 0]) {
      for (const group of range(4)) {
        const nodeId = `n${(group + shift) % 3}`;
        await waitUntil('the transfer', WAIT_MS, () => admin.transferLeadership({ group, nodeId }));
      }
    }
  });
}, 400_000);

describe('with three shards', () => {
  itScansNewKeys();

  it.each([
    ['redisAddress', 'its replicas'],
    ['redisAddress', 'other nodes'],
    ['redisClusterAddress', 'its replicas'],
  ])(
    'replies as to single commands on the %s, if the coordinator reads %s',
    async (port, source) => {
      if (source === 'other nodes') hideLocalShards();
      if (port === 'redisClusterAddress') await waitForSteadyCoverage(cluster);
      const client = new RespClient(cluster.nodes[0][port]);
      const other = cluster.connect();
      await other.call('SELECT', 7);
      const commands = range(10).flatMap((n) => [
        ...[`INCR k${n}`, `INCR new${n}`, 'DBSIZE', 'KEYS *', `KEYS k${n}`, 'SCAN 0 COUNT 99'],
        ...[n === 4 ? 'FLUSHDB' : 'SCAN x', 'FUNCTION STATS', `DEL k${n + 10}`],
      ]);
      const outcomeOf = async (run) => {
        await other.call('FLUSHALL');
        await other.call('MSET', ...range(30).flatMap((n) => [`k${n}`, 5]));
        return [...(await run()), await other.call('KEYS', '*')].map(sorted);
      };
      const singly = async () => {
        const replies = [];
        for (const command of commands) replies.push(...(await client.pipeline(command)));
        return replies;
      };
      // Outside database 0, the cluster port forwards the keys of other primaries.
      await client.call('SELECT', 7);
      expect(await outcomeOf(() => inFewCommits(client, commands))).toEqual(
        await outcomeOf(singly),
      );
      client.close();
    },
  );

  it('repeats the reply to a change of functions on each primary', async () => {
    for (const node of cluster.nodes) {
      const client = new RespClient(node.redisClusterAddress);
      const names = range(10).map((n) => `shared${n}`);
      const loads = names.map((name) => ['FUNCTION', 'LOAD', library(name, 1)]);
      expect(await inFewCommits(client, loads)).toEqual(names);
      client.close();
    }
  });

  it('loads scripts for the clients of all nodes', async () => {
    const loads = range(10).flatMap((n) => [['SCRIPT', 'LOAD', `return ${n}`], `SET k${n} 1`]);
    const replies = await inFewCommits(cluster.connect(), loads);
    const other = cluster.connect(cluster.nodes[1]);
    for (const n of range(10)) expect(await other.call('EVALSHA', replies[2 * n], 1, n)).toBe(n);
  });

  // Only what one leader sends is sure to arrive in order.
  it.each([
    ['events of a key', 'E$', (n) => [`SET k${n} 1`, 'PUBLISH news 1']],
    ['events of a key among counts', 'E$', (n) => [`SET k${n} 1`, 'DBSIZE', `SET k${n} 2`]],
    ['messages of a connection', '', (n) => [`SET k${n} 1`, 'PUBLISH news 1', 'DBSIZE']],
  ])('sends the %s through one leader, in and outside of bursts', async (_name, events, mix) => {
    const [client, subscriber] = [cluster.connect(), cluster.connect()];
    await client.call('CONFIG', 'SET', 'notify-keyspace-events', events);
    await subscriber.call('PSUBSCRIBE', '*');
    await admin.changeSettings({ changes: { pipelineOrder: PipelineOrder.CONNECTION } });
    if (events === '') await client.call('EVAL', 'return "publish"', 0);
    const { mock } = spyOnPublications();
    const commands = range(10).flatMap(mix);
    await client.pipeline(...commands);
    for (const command of commands) await client.pipeline(command);
    for (const _ of range(events === '' ? 20 : 40)) await subscriber.read();
    subscriber.close();
    await client.call('CONFIG', 'SET', 'notify-keyspace-events', '');
    const routes = mock.calls.flatMap(([publications], at) => {
      const sender = mock.contexts.indexOf(mock.contexts[at]);
      return publications.map(({ channel, key }) => `${key ?? channel} ${sender}`);
    });
    expect(new Set(routes).size).toBe(events === '' ? 1 : 10);
  });

  it('lists a large database outside the span', async () => {
    hideLocalShards();
    const client = cluster.connect();
    await client.call('FLUSHALL');
    await client.call('MSET', ...range(5000).flatMap((n) => [n, 1]));
    const replies = await client.pipeline(...range(5).flatMap((n) => [`DEL ${n}`, 'KEYS *']));
    expect(replies.map((one) => one.length ?? one)).toEqual(range(5).flatMap((n) => [1, 4999 - n]));
    await client.call('FLUSHALL');
  });
});

it('stays exact during merges', async () => {
  await staysExactDuring(async () => {
    for (const _ of range(2)) await migrated(() => admin.mergeGroup({}));
  });
}, 400_000);

describe('after the shards have merged', itScansNewKeys);
