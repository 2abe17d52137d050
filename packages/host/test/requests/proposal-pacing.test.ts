import { Code } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';

/** Sends `first` batches at once, and then one per ms for 30 ms. Returns the number of entries. */
async function entriesAfter(first: number): Promise<number> {
  const sim = await HostCluster.start();
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(leader);
  for (const node of sim.nodes) node.syncMs = 100;
  const codes: Code[] = [];
  const send = (): void => {
    client.send(leader, [set('k', 'v')], ({ code }) => codes.push(code), { firstOutstanding: 1 });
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
  await sim.time.until(() => codes.length === client.sequence, 5000, 'all responses');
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
