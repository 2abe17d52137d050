import { ALL_SLOTS, COORDINATOR_KEY, unitOf } from '@cashe/codec';
import { expect, it, jest } from '@jest/globals';
import { IN_1, IN_2, leaderOf } from '../../../../core/host/test/support/groups.js';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import { Pass } from '../../src/transactions/gathering/pass.js';
import { execute, query, repliesOf, startCommands } from '../support/command-client.js';
import { grouped } from '../support/command-cluster.js';

it('commits only the start of a pipeline if a shard skips a unit, and that once', async () => {
  const { sim, one } = await grouped();
  const client = new HostClient(sim, { principal: 'anonymous', address: '' }, 0);
  await client.open(await leaderOf(sim, 0));
  const incr = `INCR ${IN_1}`;
  // WATCH runs only in a query.
  const commands = [incr, `SET ${IN_2} x`, `INCR ${IN_2}`, incr, `WATCH ${IN_2}`, incr];
  const ops = [{ ...execute(...commands), key: COORDINATOR_KEY }];
  const replies = [1, 'OK', expect.stringMatching(/not an integer/), 2];
  expect(repliesOf(await client.write(await leaderOf(sim, 0), ops))).toEqual(replies);
  (await leaderOf(sim, 0)).crash();
  const retry = await client.write(await leaderOf(sim, 0), ops, { sequence: 1 });
  expect(repliesOf(retry)).toEqual(replies);
  expect(repliesOf(await one.read(await leaderOf(sim, 1), [query(`GET ${IN_1}`)]))).toEqual(['2']);
});

it.each([0, 1])('flushes all shards once, if the leader of group %d then fails', async (group) => {
  const { sim, one } = await grouped();
  const client = new HostClient(sim, { principal: 'anonymous', address: '' }, 0);
  await client.open(await leaderOf(sim, 0));
  await one.write(await leaderOf(sim, 1), [execute(`MSET ${IN_1} 5 {${IN_1}}old 1`)]);
  const [flush, size] = ['FLUSHDB', 'DBSIZE'].map((name) => ({
    ...unitOf([name]),
    scope: ALL_SLOTS,
  }));
  const ops = [
    { ...execute(`SET ${IN_2} 1`, size, flush, `INCR ${IN_1}`, size), key: COORDINATOR_KEY },
  ];
  const replies = ['OK', 3, 'OK', 1, 1];
  expect(repliesOf(await client.write(await leaderOf(sim, 0), ops))).toEqual(replies);
  (await leaderOf(sim, group)).crash();
  const retry = await client.write(await leaderOf(sim, 0), ops, { sequence: 1 });
  expect(repliesOf(retry)).toEqual(replies);
  const read = query(`GET {${IN_1}}old`, `GET ${IN_1}`);
  expect(repliesOf(await one.read(await leaderOf(sim, 1), [read]))).toEqual([null, '1']);
});

it.each([
  ['divided', `MSET ${IN_1} x ${IN_2} x`],
  ['gathered', `RENAME ${IN_1} ${IN_2}`],
])('a %s span goes on after the read of a page, but not after a huge one', async (_, write) => {
  const { sim, one } = await grouped({ hasLargeBlocks: true });
  const page = `{${IN_1}}page`;
  await one.write(await leaderOf(sim, 1), [execute(`SET ${IN_1} x`, `SETRANGE ${page} 99999 x`)]);
  const client = new HostClient(sim, { principal: 'anonymous', address: '' }, 0);
  await client.open(await leaderOf(sim, 0));
  const commands = [
    write,
    `GET ${page}`,
    `GET ${IN_2}`,
    `MGET${` ${page}`.repeat(6)}`,
    `DEL ${page}`,
  ];
  const ops = [{ ...execute(...commands), key: COORDINATOR_KEY }];
  const replies = repliesOf(await client.write(await leaderOf(sim, 0), ops));
  expect(replies.map(({ length }) => length)).toEqual([2, 100_000, 1]);
});

it('gives a pipeline smaller spans while they are slow to evaluate and delay others', async () => {
  const { sim, one } = await grouped({ hasLargeBlocks: true });
  const [coordinator, leader] = [await leaderOf(sim, 0), await leaderOf(sim, 1)];
  const client = new HostClient(sim, { principal: 'anonymous', address: '' }, 0);
  await client.open(coordinator);
  const commands = [`COPY ${IN_1} ${IN_2} REPLACE`, ...Array(999).fill(`INCR ${IN_1}`)];
  const { run } = Pass.prototype;
  const passes = jest.spyOn(Pass.prototype, 'run');
  const unitsOfSpan = async (passMs, hasOthers) => {
    passes.mockImplementation(function (...args) {
      run.apply(this, args);
      coordinator.block(passMs);
      if (hasOthers) one.send(leader, [execute(`INCR {${IN_1}}other`)], () => undefined);
    });
    const ops = [{ ...execute(...commands), key: COORDINATOR_KEY }];
    const { length } = repliesOf(await client.write(coordinator, ops));
    await sim.time.run(500);
    return length;
  };
  try {
    expect(await unitsOfSpan(90, false)).toBe(1_000);
    expect(await unitsOfSpan(0, true)).toBe(1_000);
    expect(await unitsOfSpan(90, true)).toBe(1_000);
    expect(await unitsOfSpan(0, true)).toBe(256);
    expect(await unitsOfSpan(0, true)).toBe(1_000);
  } finally {
    passes.mockRestore();
  }
});

it('counts the first keys that nothing has changed since a state', async () => {
  const { read, sim, write } = await startCommands();
  let state = 'none';
  const unchanged = async () => {
    const [[count, now]] = await read(unitOf(['cashe.unchanged', state, 'other', 'k']));
    state = now;
    return count;
  };
  expect(await unchanged()).toBe(0);
  await unchanged();
  const steps = [
    ['SET k 1', 'DEL k'],
    ['SADD k 1'],
    ['SADD k 2'],
    ['EXPIRE k 900', 'PERSIST k'],
    ['DEL k'],
    ['HSET k a 1 b 2', 'HPEXPIRE k 5000 FIELDS 1 a'],
    [],
    ['PEXPIRE k 5000'],
    [],
    ['SET k 1'],
    ['FLUSHDB'],
  ];
  for (const commands of steps) {
    await write('SET unrelated 1');
    expect([commands, await unchanged()]).toEqual([commands, 2]);
    await (commands.length > 0 ? write(...commands) : sim.time.run(6_000));
    expect([commands, await unchanged()]).toEqual([commands, 1]);
  }
  state = state.replace(/^\d+/, '7');
  expect(await unchanged()).toBe(0);
});
