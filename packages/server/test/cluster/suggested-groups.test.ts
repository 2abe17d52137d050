import { connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { cashe } from '../../../cli/test/support/command.js';
import { consolePolicy, eventually } from '../support/console-cluster.js';
import { type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';

jest.setTimeout(180_000);

let cluster: RedisNodes;
const run = async (...args: string[]) =>
  (await cashe([...args, `--endpoint=${cluster.nodes[0].clientAddress}`, '--timeout=60000'])).text;

beforeAll(async () => {
  cluster = await startRedisNodes(2, { rest: '127.0.0.1:0', access: consolePolicy(true) });
});
afterAll(() => cluster?.stop());

/** The status through REST, gRPC and another node, and the overview. */
async function viewsOf(token: string): Promise<string[]> {
  const [{ clientAddress, restAddress }] = cluster.nodes;
  await using client = await connect({ endpoints: [clientAddress], token, timeoutMs: 60_000 });
  const headers = { authorization: `Bearer ${token}` };
  const get = async (path) => (await fetch(`http://${restAddress}/v1/${path}`, { headers })).text();
  const status = async (nodeId) => JSON.stringify(await client.admin.status({ nodeId }));
  return await Promise.all([get('cluster'), status('n0'), status('n1'), get('cluster/overview')]);
}

async function expectOnlyAdminSees(text: string, views: number): Promise<void> {
  const count = async (token) => (await viewsOf(token)).filter((one) => one.includes(text)).length;
  await eventually(async () => expect(await count('admin-secret')).toBe(views));
  expect(await count('reader-secret')).toBe(0);
}

it('hides what it has learned from a client that may read only some keys', async () => {
  await cluster.connect().pipeline('MULTI', 'FLUSHDB', 'EXEC');
  await expectOnlyAdminSees('flushdb in', 3);
});

it('names the command that adds a group for a script that is new after the split', async () => {
  await run('config', 'set', 'cluster.key_groups', '--add', 'old:*');
  await eventually(async () => expect(await run('split', '0', '--into=2')).toContain('move to'));
  await eventually(async () => expect(await run('groups')).toMatch(/^balanced/m));
  const client = cluster.connect();
  const script = "for at = 1, 9 do redis.call('GET', ARGV[1] .. at) end";
  const advice = "run: cashe config set cluster.key_groups --add '%2Dit%27s:*'\n";
  await eventually(async () => {
    await client.pipeline(...new Array(50).fill(['EVAL', script, 0, "-it's:"]));
    expect(await run('status')).toContain(advice);
  });
  await expectOnlyAdminSees('-it%27s:*', 4);
  for (const _ of [1, 2]) await run('config', 'set', 'cluster.key_groups', '--add', '%2Dit%27s:*');
  expect(await run('config', 'get', 'cluster.key_groups')).toBe('old:*, -it%27s:*\n');
  await eventually(async () => expect(await run('status')).not.toContain('--add'));
  expect(await run('config', 'set', 'cache.max_bytes', '--add', '1')).toContain('works only with');
  expect(await run('config', 'set', 'cluster.key_groups', '--add', 'a*b')).toContain('invalid');
});
