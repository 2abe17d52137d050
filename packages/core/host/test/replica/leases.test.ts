// Lease reads on simulated nodes: when they need no heartbeat round, and how a settings change or a
// restart affects lease grants.
import { Code, type Settings } from '@cashe/codec';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

describe('a leader lease', () => {
  let sim: HostCluster;
  let leader: SimNode;
  let follower: SimNode;

  const begin = async (reads: Settings['reads']): Promise<void> => {
    sim = await HostCluster.start({ settings: { reads } });
    leader = await sim.waitForLeader();
    follower = sim.nodes.find((node) => node !== leader) as SimNode;
    await sim.converge();
    // Let a few heartbeats renew or end the lease.
    await sim.time.run(200);
  };
  const change = (reads: Settings['reads']): void => {
    const control = { kind: 'changeSettings', changes: { reads }, revision: 0 } as const;
    leader.replica.proposeControl(control, sim.time.nowMs + 5_000, () => undefined);
  };
  /** Whether a read is served faster than a round trip to a follower. */
  const respondsAlone = async (): Promise<boolean> => {
    let hasResponse = false;
    leader.replica.barrier(sim.time.nowMs + 5_000, (code) => {
      hasResponse = code === Code.OK;
    });
    await sim.time.run(1);
    return hasResponse;
  };

  beforeEach(() => begin('lease'));

  it("serves reads locally, only while the followers' grants last", async () => {
    expect(await respondsAlone()).toBe(true);
    sim.isolate(leader, true);
    expect(await respondsAlone()).toBe(true);
    await sim.time.run(120);
    expect(await respondsAlone()).toBe(false);
    await sim.time.until(() => sim.leader() !== leader, 1_000, 'another leader');
  });

  it('ends when the wall clock shows that the machine was suspended', async () => {
    sim.isolate(leader, true);
    leader.wallOffsetMs += 130;
    expect(await respondsAlone()).toBe(false);
  });

  it('is not extended by a wall clock that goes back', async () => {
    sim.isolate(leader, true);
    leader.wallOffsetMs -= 60_000;
    expect(await respondsAlone()).toBe(true);
    await sim.time.run(120);
    expect(await respondsAlone()).toBe(false);
  });

  it('is renewed by the next heartbeat after the wall clock has jumped', async () => {
    leader.wallOffsetMs += 3_600_000;
    await sim.time.run(50);
    expect(await respondsAlone()).toBe(true);
  });

  it('is enabled and disabled by the setting, as are lease grants', async () => {
    change('quorum');
    await sim.time.run(500);
    expect(await respondsAlone()).toBe(false);
    expect(follower.replica.raft.status().promisedTicks).toBe(0);
    change('lease');
    await sim.time.run(500);
    expect(await respondsAlone()).toBe(true);
    expect(follower.replica.raft.status().promisedTicks).toBeGreaterThan(0);
  });

  it('ends as soon as the leader proposes disabling leases', async () => {
    sim.isolate(leader, true);
    expect(await respondsAlone()).toBe(true);
    change('quorum');
    expect(await respondsAlone()).toBe(false);
  });

  it('is honoured by a voter that restarts before applying the setting', async () => {
    await begin('quorum');
    change('lease');
    const isAllowed = (): boolean => follower.replica.store.settings().reads === 'lease';
    await sim.time.until(isAllowed, 1_000, 'the change');
    follower.crash();
    await follower.start();
    // The follower's stored commit index predates the change.
    expect(follower.replica.store.settings().reads).toBe('quorum');
    expect(follower.replica.raft.status().promisedTicks).toBe(sim.config.stickinessTicks);
  });
});
