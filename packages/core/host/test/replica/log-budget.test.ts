// The WAL never fills while snapshots can free it, whichever group's entries pin it. Uses simulated
// nodes whose WALs hold eight segments.
import { Code } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { grouped, IN_1, IN_2, leaderOf, replicaOf } from '../support/groups.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import { SEGMENT_BYTES } from '../support/sim-node.js';

/** Collects the WAL states while group 2 writes more than the WALs can hold. */
async function statesWhileBusy(sim: HostCluster, two: HostClient): Promise<unknown[]> {
  const busy = await leaderOf(sim, 2);
  const value = 'x'.repeat(55_000);
  const states = new Set<unknown>();
  for (let written = 0; written < 200; written += 1) {
    expect((await two.write(busy, [set(`{${IN_2}}${written % 9}`, value)])).code).toBe(Code.OK);
    for (const { cluster } of sim.nodes) states.add(cluster?.condition().log.state);
  }
  return [...states];
}

describe('a node with several groups', () => {
  it('snapshots an idle group whose old entries would fill the WAL', async () => {
    // Neither group reaches the normal snapshot trigger.
    const config = { snapshotTriggerBytes: 1 << 30 };
    const { sim, one, two } = await grouped({ config, walBytesMax: 8 * SEGMENT_BYTES });
    const idle = await leaderOf(sim, 1);
    expect((await one.write(idle, [set(IN_1, '1')])).code).toBe(Code.OK);
    expect(await statesWhileBusy(sim, two)).toEqual(['ready']);
    expect(replicaOf(idle, 1).snapshotIndex).toBeGreaterThan(0);
  });
});

describe('a group that has lost its majority', () => {
  it("does not fill its nodes' WALs with uncommitted entries", async () => {
    const { sim, one, two } = await grouped({ walBytesMax: 8 * SEGMENT_BYTES });
    const lonely = await leaderOf(sim, 1);
    for (const node of sim.nodes) replicaOf(node, 1).raft.step = () => undefined;
    one.send(lonely, [set(IN_1, 'lost')], () => undefined);
    await sim.time.run(1_000);
    const { lastIndex, commitIndex } = replicaOf(lonely, 1).raft.status();
    expect(lastIndex).toBeGreaterThan(commitIndex);
    expect(await statesWhileBusy(sim, two)).toEqual(['ready']);
    lonely.crash();
    await lonely.start();
    expect(replicaOf(lonely, 1).raft.status().lastIndex).toBe(lastIndex);
  });
});

describe('a state larger than the WAL size limit', () => {
  it('does not block writes: the snapshot starts while the WAL has space', async () => {
    const sim = await HostCluster.start({ walBytesMax: 8 * SEGMENT_BYTES });
    const client = new HostClient(sim);
    const leader = await sim.waitForLeader();
    await client.open(leader);
    const value = 'x'.repeat(55_000);
    const states = new Set<string | undefined>();
    for (let written = 0; written < 200; written += 1) {
      expect((await client.write(leader, [set(`k${written % 90}`, value)])).code).toBe(Code.OK);
      for (const { cluster } of sim.nodes) states.add(cluster?.condition().log.state);
    }
    expect(leader.replica.store.stats().bytes).toBeGreaterThan(8 * SEGMENT_BYTES);
    expect([...states]).toEqual(['ready']);
  });
});
