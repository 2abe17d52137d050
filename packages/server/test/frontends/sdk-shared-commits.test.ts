// Concurrent calls of one SDK client share their log entries, on one shard and on several.
import { type Cashe, connect } from '@cashe/client';
import { groupOfKey } from '@cashe/codec';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';

const CALLS = 200;
const TAGS = Array.from({ length: 12 }, (_, at) => `{t${at}}`);
const [A, B] = [1, 2].map((group) => TAGS.find((tag) => groupOfKey(tag, 4) === group));
const numbers = Array.from({ length: CALLS }, (_, at) => at);

describe.each([1, 3])('with %i shards', (groups) => {
  let nodes: RedisNodes;
  let cashe: Cashe;
  beforeAll(async () => {
    nodes = await startRedisNodes(1, {}, { cluster: { groups } });
    cashe = await connect({ endpoints: [nodes.nodes[0].clientAddress], timeoutMs: 120_000 });
  });
  afterAll(async () => {
    await cashe?.close();
    await nodes?.stop();
  });

  const run = (...args) => cashe.commands.execute(args);
  const logged = async () =>
    (await cashe.admin.status({})).groups.reduce((sum, one) => sum + Number(one.lastIndex), 0);
  /** Makes the calls for every number at once, and returns their results. */
  async function shared(calls: (number: number) => Promise<unknown>[]): Promise<unknown[][]> {
    const before = await logged();
    const results = await Promise.all(numbers.map((number) => Promise.all(calls(number))));
    expect((await logged()) - before).toBeLessThan(CALLS / 3);
    return results;
  }

  it('keeps the order of transactions, commands and scripts on one key', async () => {
    const push = "return redis.call('RPUSH', KEYS[1], ARGV[1])";
    const results = await shared((n) => [
      cashe.commands.transaction([
        ['SET', `doc:${n}`, n],
        ['RPUSH', 'docs', n],
      ]),
      run('RPUSH', 'docs', n),
      run('EVAL', push, 1, 'docs', n),
    ]);
    expect(results).toEqual(numbers.map((n) => [['OK', 3 * n + 1], 3 * n + 2, 3 * n + 3]));
  });

  it('decides MSETNX calls of which every second fails', async () => {
    const results = await shared((n) => [run('MSETNX', `${A}n${n >> 1}`, n, `${B}id${n}`, n)]);
    expect(results).toEqual(numbers.map((n) => [1 - (n % 2)]));
    expect(await run('EXISTS', ...numbers.map((n) => `${B}id${n}`))).toBe(CALLS / 2);
  });

  it('puts key-value calls between transactions on the same slots', async () => {
    const results = await shared((n) => [
      cashe.set(`${A}before${n}`, 'x'),
      cashe.commands.transaction([
        ['APPEND', `${A}before${n}`, 'y'],
        ['INCR', `${B}hot`],
      ]),
      cashe.get(`${A}before${n}`),
    ]);
    expect(results.map((one) => one.slice(1))).toEqual(numbers.map((n) => [[2, n + 1], 'xy']));
  });

  it('finishes the commands that began before close, and rejects later ones', async () => {
    const endpoints = [nodes.nodes[0].clientAddress];
    const closing = await connect({ endpoints, timeoutMs: 120_000, closeTimeoutMs: 120_000 });
    // The first shard rejects the script, which then needs a second request.
    const script = `redis.call('INCR', KEYS[1]) return redis.call('INCR', '${B}closing')`;
    const call = () => closing.commands.execute(['EVAL', script, 1, `${A}closing`]);
    const counts = Promise.all([call(), call()]);
    const closed = closing.close();
    await expect(call()).rejects.toMatchObject({ code: 'CLOSED' });
    expect(await counts).toEqual([1, 2]);
    await closed;
  });

  it('alternates key-value calls and commands on different keys', async () => {
    const results = await shared((n) => [cashe.set(`${A}page${n}`, 'x'), run('INCR', `${A}hits`)]);
    expect(results.map(([, hits]) => hits)).toEqual(numbers.map((n) => n + 1));
  });

  it('alternates them on the same keys, in the order of the calls', async () => {
    const results = await shared((n) => [
      run('APPEND', `${A}text${n}`, 'lost'),
      cashe.set(`${A}text${n}`, 'a'),
      run('APPEND', `${A}text${n}`, 'b'),
      cashe.get(`${A}text${n}`),
    ]);
    expect(results.map(([first, , ...rest]) => [first, ...rest])).toEqual(
      numbers.map(() => [4, 2, 'ab']),
    );
  });
});
