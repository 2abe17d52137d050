// Goal: the log never fills while snapshots can free it, whoever's entries keep it (R6, R49).
// Method: whole nodes on virtual time whose logs have room for eight segments.
import { Code } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { grouped, IN_1, IN_2, leaderOf, replicaOf } from '../support/groups.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import { SEGMENT_BYTES } from '../support/sim-node.js';

/** What the logs say of themselves while group 2 writes more than they have room for. */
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

describe('a node of several groups (R49)', () => {
  it('is not stopped by the old entries of an idle one, which takes a snapshot first', async () => {
    // Neither reaches what makes a snapshot due by itself.
    const config = { snapshotTriggerBytes: 1 << 30 };
    const { sim, one, two } = await grouped({ config, walBytesMax: 8 * SEGMENT_BYTES });
    const idle = await leaderOf(sim, 1);
    expect((await one.write(idle, [set(IN_1, '1')])).code).toBe(Code.OK);
    expect(await statesWhileBusy(sim, two)).toEqual(['ready']);
    expect(replicaOf(idle, 1).snapshotIndex).toBeGreaterThan(0);
  });
});

describe('a group that has lost its majority (R49)', () => {
  it('does not fill the log of its nodes with entries that nothing commits', async () => {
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

describe('a state larger than the log may grow (R6)', () => {
  it('does not stop writes: the snapshot begins while the log has room', async () => {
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
