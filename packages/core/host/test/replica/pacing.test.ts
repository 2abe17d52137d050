import { Code } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { Pacing } from '../../src/replica/pacing.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';

/** Sends `first` batches at once, and then one per ms for 30 ms. Returns the number of entries. */
async function entriesAfter(first: number): Promise<number> {
  const sim = await HostCluster.start();
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(leader);
  // Two quick commits show the leader that its quorum is near. The disks then become slow.
  for (let count = 0; count < 2; count++) await client.write(leader, [set('k', 'v')]);
  for (const node of sim.nodes) node.syncMs = 100;
  const codes: Code[] = [];
  const send = (): void => {
    client.send(leader, [set('k', 'v')], ({ code }) => codes.push(code), { firstOutstanding: 3 });
  };
  const before = leader.replica.raft.status().lastIndex;
  for (let count = 0; count < first; count++) send();
  for (let count = 0; count < 30; count++) {
    await sim.time.run(1);
    if (first > 1 || count % 6 === 0) send();
  }
  await sim.time.run(10);
  const entries = leader.replica.raft.status().lastIndex - before;
  expect(codes).toEqual([]);
  await sim.time.until(() => codes.length === client.sequence - 2, 5000, 'all responses');
  expect(new Set(codes)).toEqual(new Set([Code.OK]));
  return entries;
}

it('proposes each batch at once while few are in flight', async () => {
  expect(await entriesAfter(1)).toBe(6);
});

it('proposes one entry per tick while many batches wait for their commit', async () => {
  const entries = await entriesAfter(10);
  expect(entries).toBeGreaterThanOrEqual(4);
  expect(entries).toBeLessThanOrEqual(5);
});

it.each([
  [1, 5, true],
  [1, 20_000, false],
  [3, 5, false],
])('after a commit of %i ms, at %i ms a single round holds the next: %s', (ms, nowMs, holds) => {
  const pacing = new Pacing(Infinity, 2);
  pacing.started(1, 0);
  expect(pacing.holds(0, 0, ms)).toBe(false);
  pacing.started(1, nowMs);
  expect(pacing.holds(1, 0, nowMs)).toBe(holds);
  pacing.tick();
  expect(pacing.holds(1, 0, nowMs)).toBe(false);
});

it.each([
  [1, 1],
  [10, 0],
])('with %i unconfirmed reads, starts %i rounds for a new one', async (first, rounds) => {
  const sim = await HostCluster.start();
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.read(leader, ['k']);
  const { raft } = leader.replica;
  const { readIndex } = raft;
  let started = 0;
  raft.readIndex = (...args) => {
    started += 1;
    return readIndex.apply(raft, args);
  };
  const codes: Code[] = [];
  client.sendRead(leader, Array(first).fill('k'), ({ code }) => codes.push(code));
  leader.replica.propose(false, sim.time.nowMs);
  client.sendRead(leader, ['k'], ({ code }) => codes.push(code));
  leader.replica.propose(false, sim.time.nowMs);
  expect(started).toBe(1 + rounds);
  await sim.time.until(() => codes.length === 2, 100, 'both responses');
  expect(codes).toEqual([Code.OK, Code.OK]);
});
