// SLOWLOG and MONITOR on a node that does not evaluate the commands, and on the one that does.
import { createHash } from 'node:crypto';
import { waitUntil } from '@cashe/bench';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RedisNodes, startRedisNodes } from '../../support/redis-nodes.js';

let cluster: RedisNodes;

beforeAll(async () => {
  const tuning = { api: { callDeadlineMs: 60_000 }, redis: { slowMs: 5 } };
  cluster = await startRedisNodes(2, { maxCommandMs: 60_000, tuning });
  const client = cluster.connect();
  const names = Array.from({ length: 40_000 }, (_, at) => `name-${(at * 7919) % 40_000}`);
  await client.call('RPUSH', 'names', ...names);
});
afterAll(() => cluster.stop());

describe.each([0, 1])('on node %d', (index) => {
  const connect = () => cluster.connect(cluster.nodes[index]);

  it('SLOWLOG names the slow command of a transaction, and its client', async () => {
    const client = connect();
    const sort = ['SORT', 'names', 'ALPHA', 'LIMIT', `${index}`, '1'];
    await client.pipeline(`CLIENT SETNAME sorter${index}`, 'MULTI', 'INCR n', sort, 'EXEC');
    const entry = await waitUntil('the entry', 60_000, async () => {
      const entries = await client.call('SLOWLOG', 'GET', -1);
      return entries.find(([, , , args]) => args.join() === sort.join());
    });
    expect(entry.slice(4)).toEqual([`127.0.0.1:${client.socket.localPort}`, `sorter${index}`]);
  });

  it('MONITOR shows each call of a script once, in order and with its database', async () => {
    const [monitor, client] = [connect(), connect()];
    // The loop exceeds the short budget, so the script is rolled back and runs again.
    const script = `redis.call('SET', 'a', 'x y') for i = 1, 3e6 do end
      redis.call('SELECT', 3) return redis.call('DEL', 'b')`;
    expect(await monitor.call('MONITOR')).toBe('+OK');
    const calls = [];
    const readUntil = async (name) => {
      while (!calls.at(-1)?.includes(name)) {
        const [, database, args] = /^\+[\d.]+ \[(\d+) lua] (.*)/.exec(await monitor.read()) ?? [];
        if (args !== undefined) calls.push(`${database} ${args}`);
      }
    };
    await client.call('EVAL', script, 0);
    await readUntil('DEL');
    await client.call('EVAL_RO', "return redis.call('GET', 'a')", 0);
    await readUntil('GET');
    expect(calls).toEqual(['0 "SET" "a" "x y"', '0 "SELECT" "3"', '3 "DEL" "b"', '0 "GET" "a"']);
    monitor.close();
  });
});

it('a pause is listed with the slowest command of its transaction', async () => {
  const client = cluster.connect();
  const spin = ['EVAL', 'for i = 1, 1e7 do end', 0];
  await client.pipeline('SLOWLOG RESET', 'MULTI', 'INCR n', spin, 'EXEC');
  const args = await waitUntil('the pause', 60_000, async () => {
    const logs = cluster.nodes.map((node) => cluster.connect(node).call('SLOWLOG', 'GET', -1));
    const listed = (await Promise.all(logs)).flat().map((entry) => entry[3]);
    return listed.find((one) => one[0] === 'cashe.pause' && one[3] === digestOf(spin[1]));
  });
  expect(args.slice(0, 3)).toEqual(['cashe.pause', 'command', 'evalsha']);
});

it('SLOWLOG names a slow script that uses several shards', async () => {
  const tuning = { api: { callDeadlineMs: 60_000 }, redis: { slowMs: 5 } };
  const options = { maxCommandMs: 60_000, tuning };
  const sharded = await startRedisNodes(2, options, { cluster: { groups: 3 } });
  try {
    const [client, other] = sharded.nodes.map((node) => sharded.connect(node));
    const script = "for i = 1, 16 do redis.call('INCR', 'k' .. i) end for i = 1, ARGV[1] do end";
    // The first call compiles the script, which may count as slow on its first shard.
    for (const turns of ['0', '1e7']) await client.call('EVAL', script, 0, turns);
    // The client's own node would list the script anyway, as a request that has waited.
    const args = await waitUntil('the entry', 30_000, async () => {
      const listed = (await other.call('SLOWLOG', 'GET', -1)).map((entry) => entry[3]);
      return listed.find((one) => one[3] === '1e7');
    });
    expect(args).toEqual(['evalsha', digestOf(script), '0', '1e7']);
  } finally {
    await sharded.stop();
  }
});

function digestOf(script) {
  return createHash('sha1').update(script).digest('hex');
}
