// Collections that are in use while their slot or their replica moves.

import { Code } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { IN_1, leaderOf, replicaOf } from '../../../../core/host/test/support/groups.js';
import { groupsAt, leave } from '../../../../core/host/test/support/moves.js';
import { groupsOf, split, untilSplit } from '../../../../core/host/test/support/splits.js';
import { execute, repliesOf } from '../support/command-client.js';
import { grouped, startCluster } from '../support/command-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';

const numbers = (first: number, count: number): string =>
  Array.from({ length: count }, (_, at) => first + at).join(' ');

describe('a split', () => {
  it('moves a busy queue of a million items, and delivers each once and in order', async () => {
    const [length, page, step] = [1_000_000, 5000, 100];
    const sim = await startCluster({ nodes: 1, hasLargeBlocks: true });
    const node = await sim.waitForLeader();
    node.syncMs = 1;
    const client = new ShardedClient(sim);
    let [pushed, popped] = [0, 0];
    const push = async (count: number): Promise<void> => {
      const reply = await client.run(`RPUSH queue ${numbers(pushed, count)}`);
      pushed += count;
      expect(reply).toBe(pushed - popped);
    };
    const pop = async (count: number): Promise<void> => {
      const items = (await client.run(`LPOP queue ${count}`)) as string[];
      expect(items.join(' ')).toBe(numbers(popped, count));
      popped += count;
    };
    while (pushed < length) await push(page);

    await split(sim, node, 0, 2);
    const bytesIn = (group: number): number => replicaOf(node, group)?.store.stats().bytes ?? 0;
    let stepsWhileCopying = 0;
    while (groupsOf(sim).split !== undefined) {
      await push(step);
      await pop(step);
      const copied = bytesIn(1) + bytesIn(2);
      if (copied > 0 && copied < bytesIn(0)) stepsWhileCopying += 1;
    }
    expect(stepsWhileCopying).toBeGreaterThan(10);
    expect(bytesIn(0)).toBe(0);
    while (popped < pushed) await pop(page);
    expect(await client.run('EXISTS queue')).toBe(0);
  });

  it('never reports a key in two shards', async () => {
    const sim = await startCluster({ nodes: 1 });
    const node = await sim.waitForLeader();
    node.syncMs = 1;
    const keys = Array.from({ length: 300 }, (_, at) => `key${at} value`);
    await new ShardedClient(sim).run(`MSET ${keys.join(' ')}`);
    const count = (): number => node.cluster!.groups().reduce((n, one) => n + one.stats.entries, 0);
    await split(sim, node, 0, 2);
    let most = 0;
    const isOver = (): boolean => {
      most = Math.max(most, count());
      return groupsOf(sim).split === undefined;
    };
    await sim.time.until(isOver, 60_000, 'the split');
    expect([most, count()]).toEqual([300, 300]);
  });

  it('finishes while all shards flush a database over and over', async () => {
    const sim = await startCluster({ nodes: 1 });
    const node = await sim.waitForLeader();
    node.syncMs = 1;
    const client = new ShardedClient(sim);
    await client.run(`RPUSH queue ${numbers(0, 1000)}`);
    await split(sim, node, 0, 2);
    await sim.time.until(() => groupsAt(node).length === 2, 1000, 'the new shards');
    for (let flushes = 0; groupsOf(sim).split !== undefined; flushes++) {
      expect(flushes).toBeLessThan(2000);
      await client.flush(1);
    }
    await untilSplit(sim, 3);
    expect(await client.run('LLEN queue')).toBe(1000);
  });
});

describe('a replica move', () => {
  it('brings collections of every type to the new node, from a snapshot and the log', async () => {
    const config = { snapshotTriggerBytes: 16 * 1024 };
    const { one, sim } = await grouped({ nodes: 1, joiners: 1, config, hasLargeBlocks: true });
    const [first, second] = sim.nodes;
    first!.syncMs = 1;
    const run = async (...commands: string[]) => {
      const tagged = commands.map((command) => command.replace(' ', ` {${IN_1}}`));
      const response = await one.write(await leaderOf(sim, 1), [execute(...tagged)]);
      return response.code === Code.OK ? repliesOf(response) : undefined;
    };
    const add = (at: number, count: number) => {
      const items = numbers(at, count);
      const types = ['RPUSH list', 'SADD set', 'HSET hash', 'ZADD zset'];
      return run(...types.map((start) => `${start} ${items}`), `XADD stream ${at}-1 ${items}`);
    };
    const contents = () =>
      run(
        'LRANGE list 0 -1',
        'SMEMBERS set',
        'HGETALL hash',
        'ZRANGE zset 0 -1 WITHSCORES',
        'XRANGE stream - +',
      );
    await add(0, 2000);
    await run('HSET small field value');
    await sim.time.until(() => replicaOf(first!, 1).snapshotIndex > 0, 5000, 'a snapshot');
    // After a restart the log is no longer in memory, so a new replica starts from the snapshot.
    first!.crash();
    await first!.start();

    await sim.join(second!);
    let length = 2000;
    for (; !(replicaOf(second!, 1)?.store.stats().entries > 0); length += 2) await add(length, 2);
    expect(replicaOf(second!, 1).snapshotIndex).toBeGreaterThan(0);
    await add(length, 2);
    const before = await contents();
    expect(before?.[0]).toHaveLength(length + 2);
    const responses = leave(second!, first!);
    await sim.time.until(() => responses.length > 0, 60_000, 'the first node to leave');
    first!.crash();
    expect(await contents()).toEqual(before);
    expect(await run('HGET small field')).toEqual(['value']);
  });
});
