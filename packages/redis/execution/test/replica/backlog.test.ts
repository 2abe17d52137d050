// A leader with a backlog spends its time on serving it, and shares that time among its clients.

import { Code } from '@cashe/codec';
import { expect, it, jest } from '@jest/globals';
import { leaderOf, replicaOf } from '../../../../core/host/test/support/groups.js';
import { set } from '../../../../core/host/test/support/host-client.js';
import { roundBudget } from '../../src/commands/round-budget.js';
import { execute, startCommands } from '../support/command-client.js';
import { grouped } from '../support/command-cluster.js';

const BATCHES = 60;

/** One client sends scripts of 5 ms on a hot key, so that each round waits for a commit. */
async function startBacklog(latencyMs) {
  const { client, connect, leader, sim } = await startCommands({ hasScripts: true });
  const others = [await connect(), await connect()];
  sim.latencyMs = latencyMs;
  const indexes = [];
  const done = ({ code }) => code === Code.OK && indexes.push(leader.replica.store.appliedIndex);
  const numbers = { firstOutstanding: 1, remainingMs: 20_000 };
  for (let at = 0; at < BATCHES; at++) client.send(leader, [execute('eval 5 1 n')], done, numbers);
  const countRounds = async () => {
    await sim.time.until(() => indexes.length === BATCHES, 20_000, 'the backlog');
    return new Set(indexes).size;
  };
  return { countRounds, indexes, leader, others };
}

it('makes rounds longer only if commits are slow', async () => {
  const quick = await (await startBacklog(1)).countRounds();
  const slow = await (await startBacklog(40)).countRounds();
  expect(quick).toBeGreaterThanOrEqual(BATCHES / 5);
  expect(slow).toBeLessThan(quick / 2);
});

it('shares the longer budget among the shards of a node', () => {
  const budgets = [0, 50, 500].map((busyMs) => roundBudget(10_000, busyMs).ms);
  expect(budgets).toEqual([80, 30, 20]);
});

it('serves another client before most of the backlog', async () => {
  const { indexes, leader, others } = await startBacklog(1);
  const { code } = await others[0].write(leader, [execute('incr other')]);
  expect(code).toBe(Code.OK);
  expect(indexes.length).toBeLessThan(BATCHES / 4);
});

it('keeps serving the backlog beside clients that could fill every round', async () => {
  const { countRounds, leader, others } = await startBacklog(1);
  let served = 0;
  const repeat = (one) =>
    one.send(leader, [execute('eval 15 1 n')], () => {
      served += 1;
      repeat(one);
    });
  others.forEach(repeat);
  const rounds = await countRounds();
  expect(served).toBeGreaterThan(rounds / 2);
  expect(served).toBeLessThan(2 * rounds);
});

it.each([
  [0, 1],
  [20, 4],
  [100, 8],
])('after %d ms of other work, applies %d slow entries at once', async (otherMs, expected) => {
  const { client, leader, sim } = await startCommands();
  const follower = sim.nodes.find((node) => node !== leader);
  const { replica } = follower;
  const { store } = replica;
  const held = jest.spyOn(replica, 'applyAndServe').mockReturnValue(false);
  for (let at = 0; at < 20; at++) await client.write(leader, [set('k', 'v')]);
  held.mockRestore();

  const counts = [0];
  const apply = store.apply.bind(store);
  jest.spyOn(store, 'apply').mockImplementation((...args) => {
    follower.block(5.1);
    counts[0] += 1;
    return apply(...args);
  });
  const stepInbox = replica.stepInbox.bind(replica);
  jest.spyOn(replica, 'stepInbox').mockImplementation(() => {
    follower.block(otherMs);
    counts.unshift(0);
    return stepInbox();
  });
  const { appliedIndex } = leader.replica.store;
  await sim.time.until(() => store.appliedIndex >= appliedIndex, 20_000, 'the follower');
  expect(Math.max(...counts)).toBe(expected);
});

it('keeps leading a quiet shard when its loop iterations become slow', async () => {
  const { sim } = await grouped();
  const leader = await leaderOf(sim, 1);
  const { term } = replicaOf(leader, 1);
  const { replica } = leader;
  const stepInbox = replica.stepInbox.bind(replica);
  jest.spyOn(replica, 'stepInbox').mockImplementation(() => {
    leader.block(120);
    return stepInbox();
  });
  await sim.time.run(3_000);
  expect(sim.nodes.map((node) => replicaOf(node, 1).term)).toEqual([term, term, term]);
});
