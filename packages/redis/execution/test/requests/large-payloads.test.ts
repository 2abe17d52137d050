import { Code, returningPrevious } from '@cashe/codec';
import { byNode } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import { set } from '../../../../core/host/test/support/host-client.js';
import { execute, multi, query, repliesOf, startCommands } from '../support/command-client.js';

const KIB = 1024;
/** One part per append and one append in flight, so that the parts commit one by one. */
const tinyParts = {
  unsplitBytesMax: 2 * KIB,
  partBytes: KIB,
  appendBytesMax: KIB,
  inflightAppendsMax: 1,
};
const text = (kib: number): string => 'v'.repeat(kib * KIB);
const large = execute(multi(['incr n', `set a ${text(4)}`, `rpush list ${text(4)}`]));
const state = query('get n', 'strlen a', 'llen list');

function admin({ client, leader }, call) {
  return client.wait((done) => leader.calls.admin(call, byNode(leader.nodeId), 5000, done));
}

it('returns previous values that exceed the session table, also to a retry', async () => {
  const cluster = await startCommands({
    config: { unsplitBytesMax: 32 * KIB, partBytes: 32 * KIB },
  });
  const { leader, client } = cluster;
  const changes = { valueBytesMax: 2 ** 24, sessionBytesMax: 2 ** 20 };
  await admin(cluster, { kind: 'changeSettings', changes });
  await client.write(leader, [set('a', text(1000))]);
  const swap = [returningPrevious(set('a', text(1000)))];
  for (const numbers of [{}, {}, { sequence: 3 }]) {
    const { code, exceptions } = await client.write(leader, swap, numbers);
    expect([code, exceptions[0]?.previous?.value.length]).toEqual([Code.OK, 1000 * KIB]);
  }
  expect(leader.replica.store.stats().sessionBytes).toBeLessThan(KIB);
});

describe('a change in parts', () => {
  const victims = {
    'the leader': ({ leader }) => [leader],
    'a follower': ({ sim, leader }) => [sim.nodes.find((node) => node !== leader)],
    'all nodes': ({ sim }) => sim.nodes,
  };

  describe.each(Object.keys(victims))('when %s crashes', (name) => {
    it.each([1, 4, 8])(
      'is whole or absent after part %d, and once after a retry',
      async (count) => {
        const cluster = await startCommands({ config: tinyParts, seed: count });
        const { sim, leader, client } = cluster;
        const { store } = leader.replica;
        const before = store.appliedIndex;
        client.send(leader, [large], () => undefined);
        await sim.time.until(() => store.appliedIndex >= before + count, 5000, 'the parts');
        expect([store.isStaging, store.keyCount()]).toEqual([true, 0]);
        const crashed = victims[name](cluster);
        for (const node of crashed) node.crash();
        for (const node of crashed) await node.start();

        const next = await sim.waitForLeader();
        await sim.converge();
        expect([0, 3]).toContain(next.replica.store.keyCount());
        expect(repliesOf(await client.write(next, [large], { sequence: 1 }))).toEqual([
          [1, 'OK', 1],
        ]);
        expect(repliesOf(await client.read(next, [state]))).toEqual(['1', 4 * KIB, 1]);
        await sim.converge();
        expect(new Set(sim.nodes.map(({ replica }) => replica.store.digest().low)).size).toBe(1);
      },
    );
  });

  it('publishes its messages, and may be a batch of plain writes', async () => {
    const { leader, client, write } = await startCommands({ config: tinyParts });
    await write(multi([`set a ${text(8)}`, 'publish channel message']));
    expect(leader.published).toHaveLength(1);
    const before = leader.replica.store.appliedIndex;
    await client.write(leader, [set('b', text(8))]);
    expect(leader.replica.store.appliedIndex - before).toBe(9);
    expect(await client.text(leader, 'b')).toBe(text(8));
  });
});

describe('a reply that is too large for the session table', () => {
  const start = async () => {
    const settings = { sessionBytesMax: 64 * KIB };
    const cluster = await startCommands({ config: tinyParts, settings });
    await cluster.write(`set a ${text(40)}`);
    const take = async (node) => {
      return repliesOf(
        await cluster.client.write(node, [execute('incr n', 'getdel a')], { sequence: 2 }),
      );
    };
    return { ...cluster, take };
  };

  it('is returned, also to a retry, without being logged', async () => {
    const { leader, take } = await start();
    expect(await take(leader)).toEqual([1, text(40)]);
    expect(await take(leader)).toEqual([1, text(40)]);
    expect(leader.replica.store.stats().sessionBytes).toBeLessThan(KIB);
  });

  it('becomes an error after a failover, and its command does not run again', async () => {
    const { sim, leader, client, take } = await start();
    await take(leader);
    leader.crash();
    const next = await sim.waitForLeader(leader);
    expect(await take(next)).toEqual([1, expect.stringMatching(/^REPLYLOST the command has run/)]);
    expect(repliesOf(await client.read(next, [query('get n', 'exists a')]))).toEqual(['1', 0]);
  });
});

describe('a very large change', () => {
  it('may be a small entry that copies strings, but not one that patches them', async () => {
    const { sim, write } = await startCommands({ hasLargeBlocks: true });
    const paused = new Set();
    for (const node of sim.nodes) {
      node.calls.onPaused(({ reason }) => reason === 'apply' && paused.add(node));
    }
    await write('set a x', 'setrange a 999000 x');
    await write(multi(Array(30).fill(['append a x', 'incr n']).flat()));
    await sim.time.run(200);
    expect(paused.size).toBe(0);
    await write(multi(Array(30).fill('copy a b replace')));
    await sim.time.until(() => paused.size > 0, 5000, 'a pause');
  });

  it('is applied in an announced pause on every node', async () => {
    const { sim, write } = await startCommands({ hasLargeBlocks: true });
    const paused = new Set();
    for (const node of sim.nodes) {
      node.calls.onPaused(({ reason }) => reason === 'apply' && paused.add(node));
    }
    await write(`rpush short ${'e '.repeat(1000)}e`);
    await sim.time.run(200);
    expect(paused.size).toBe(0);
    expect(await write(`rpush long ${'e '.repeat(17_000)}e`)).toEqual([17_001]);
    await sim.time.until(() => paused.size === 3, 5000, 'three pauses');
  });

  it('fails with the name of the setting beyond the limits', async () => {
    const settings = { valueBytesMax: 32 * KIB, requestBytesMax: 1, replyBytesMax: 1 };
    const { leader, client, write, read } = await startCommands({ config: tinyParts, settings });
    await write(`set a ${text(32)}`);
    expect((await read(`mget${' a'.repeat(6)}`))[0]).toMatch('cache.max_reply_bytes');
    const { exceptions } = await client.write(leader, [
      execute(`rpush l${` ${text(32)}`.repeat(6)}`),
    ]);
    expect(exceptions).toMatchObject([
      { code: Code.TOO_LARGE, message: expect.stringContaining('cache.max_request_bytes') },
    ]);
  });
});
