// The SDK's blocking commands on three real nodes, together with blocked Redis clients.
import { connect } from '@cashe/client';
import {
  bestOfThree,
  blockingContract,
} from '../../../integrations/testing/test/support/blocking-contract.js';
import { encodeCommand, type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';
import { post } from './rest/support/rest-nodes.js';

let cluster: RedisNodes;
const patience = { timeoutMs: 60_000, connectTimeoutMs: 60_000, closeTimeoutMs: 60_000 };
const open = (nodes = cluster) =>
  connect({ endpoints: [nodes.nodes[0].clientAddress], ...patience });

beforeAll(async () => {
  cluster = await startRedisNodes(3, {}, { limits: { call_deadline_ms: 60_000 } });
}, 60_000);
afterAll(() => cluster.stop(), 60_000);

/** Resolves once the nodes hold this many waits in total. */
async function untilBlocked(count) {
  const observers = cluster.nodes.map((node) => cluster.connect(node));
  for (let total = -1; total !== count; ) {
    const infos = await Promise.all(observers.map((one) => one.call('info', 'clients')));
    total = infos.reduce((sum, info) => sum + Number(/blocked_clients:(\d+)/.exec(info)[1]), 0);
  }
  for (const observer of observers) observer.close();
}

describe('as in memory', () => blockingContract(open, 3000));

it('serves SDK and Redis clients in arrival order', async () => {
  const cashe = await open();
  const round = async () => {
    const pops = [];
    for (const node of cluster.nodes) {
      const redis = cluster.connect(node);
      redis.write(encodeCommand(['blpop', 'q', '0']));
      await untilBlocked(pops.push(redis.read()));
      await cashe.commands.del('other');
      await untilBlocked(pops.push(cashe.commands.blpop('q', 0)));
    }
    for (const element of 'abcdef') {
      void cashe.commands.rpush('q', element);
      pops.push(cashe.commands.blpop('q', 0));
      while ((await cashe.commands.llen('q')) > 0);
    }
    await cashe.commands.rpush('q', ...'ghijkl');
    return (await Promise.all(pops)).map(([, element]) => element).join('');
  };
  expect(await bestOfThree(round, 'abcdef')).toMatch(/^abcdef/);
  await cashe.close();
}, 60_000);

it('lets Execute wait beyond the default deadline', async () => {
  const limits = { call_deadline_ms: 1000 };
  const single = await startRedisNodes(1, { rest: '127.0.0.1:0' }, { limits });
  const cashe = await open(single);
  try {
    const popped = post(single.nodes[0], '/v1/execute', { args: ['BLPOP', 'q', '50'] });
    expect(await cashe.commands.blpop('other', 1.2)).toBe(null);
    await cashe.commands.rpush('q', 'a');
    expect((await popped).json).toEqual({ reply: ['q', 'a'] });
  } finally {
    await cashe.close();
    await single.stop();
  }
}, 60_000);

it.each(['split', 'merge'])(
  'keeps waiting across a %s',
  async (change) => {
    const cashe = await open();
    while ((await cashe.admin.listMembers({})).splitting !== undefined);
    const keys = Array.from({ length: 50 }, (_, at) => `${change}${at}`);
    const pops = keys.map((key) => cashe.commands.blpop(key, 0));
    const reads = keys.map((key) => cashe.commands.xread({ [`s${key}`]: '$' }, { block: 0 }));
    await untilBlocked(2 * keys.length);
    await (change === 'split' ? cashe.admin.splitGroup({ group: 0 }) : cashe.admin.mergeGroup({}));
    const other = await open();
    for (const key of keys) {
      await Promise.all([
        other.commands.rpush(key, 'a'),
        other.commands.xadd(`s${key}`, '1-1', { f: 1 }),
      ]);
    }
    expect(await Promise.all(pops)).toEqual(keys.map((key) => [key, 'a']));
    expect((await Promise.all(reads)).flatMap(Object.keys)).toEqual(keys.map((key) => `s${key}`));
    await Promise.all([cashe.close(), other.close()]);
  },
  120_000,
);
