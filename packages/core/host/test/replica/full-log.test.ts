// A follower with a full WAL rejects entries while a snapshot can free space. If the WAL is full of
// uncommitted entries, no snapshot can, and rejecting appends would block the commit that is
// needed. The simulator found this deadlock with four of five followers full.
import { Code, type WriteResponse } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

/** Makes both followers' WALs permanently full. `snapshotIndex` sets what their snapshots cover. */
async function withFullFollowers(
  snapshotIndex: (follower: SimNode) => number,
): Promise<{ sim: HostCluster; leader: SimNode; client: HostClient }> {
  const sim = await HostCluster.start();
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(leader);
  await sim.converge();
  for (const follower of sim.nodes.filter((node) => node !== leader)) {
    const { replica } = follower;
    Object.defineProperty(replica, 'snapshotIndex', { get: () => snapshotIndex(follower) });
    const setLogFull = replica.setLogFull.bind(replica);
    replica.setLogFull = () => setLogFull(true);
  }
  await sim.time.run(50);
  return { sim, leader, client };
}

describe('a follower with a full WAL', () => {
  it('accepts entries if no snapshot can free space', async () => {
    const { leader, client } = await withFullFollowers(({ replica }) => replica.store.appliedIndex);
    const response: WriteResponse = await client.write(leader, [set('k', 'v')]);
    expect(response.code).toBe(Code.OK);
  });

  it('rejects entries while a snapshot can free space', async () => {
    const { sim, leader } = await withFullFollowers(() => 0);
    const before = leader.replica.raft.status().commitIndex;
    const client = new HostClient(sim);
    await expect(client.open(leader)).rejects.toThrow(`no session: ${Code.DEADLINE_EXCEEDED}`);
    expect(leader.replica.raft.status().commitIndex).toBe(before);
  });
});
