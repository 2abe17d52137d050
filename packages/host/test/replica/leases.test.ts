// Reads by lease in whole nodes (R57): when they need nobody, and what a change of the setting or a
// restart does to the promises behind them.
import { Code, type Settings } from '@cashe/codec';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

describe('a lease', () => {
  let sim: HostCluster;
  let leader: SimNode;
  let follower: SimNode;

  const begin = async (reads: Settings['reads']): Promise<void> => {
    sim = await HostCluster.start({ settings: { reads } });
    leader = await sim.waitForLeader();
    follower = sim.nodes.find((node) => node !== leader) as SimNode;
    await sim.converge();
    // A few heartbeats, for whatever they make.
    await sim.time.run(200);
  };
  const change = (reads: Settings['reads']): void => {
    const command = { kind: 'changeSettings', changes: { reads }, revision: 0 } as const;
    leader.replica.command(command, sim.time.nowMs + 5_000, () => undefined);
  };
  /** Whether a read that comes now is answered before anybody could have been asked. */
  const answersAlone = async (): Promise<boolean> => {
    let isAnswered = false;
    leader.replica.barrier(sim.time.nowMs + 5_000, (code) => {
      isAnswered = code === Code.OK;
    });
    await sim.time.run(1);
    return isAnswered;
  };

  beforeEach(() => begin('lease'));

  it('answers reads alone, and for no longer than the others elect nobody', async () => {
    expect(await answersAlone()).toBe(true);
    sim.isolate(leader, true);
    expect(await answersAlone()).toBe(true);
    await sim.time.run(120);
    expect(await answersAlone()).toBe(false);
    await sim.time.until(() => sim.leader() !== leader, 1_000, 'another leader');
  });

  it('comes and goes with the setting, and so do promises (R7)', async () => {
    change('quorum');
    await sim.time.run(500);
    expect(await answersAlone()).toBe(false);
    expect(follower.replica.raft.status().promisedTicks).toBe(0);
    change('lease');
    await sim.time.run(500);
    expect(await answersAlone()).toBe(true);
    expect(follower.replica.raft.status().promisedTicks).toBeGreaterThan(0);
  });

  it('is none from when the leader proposes to forbid it', async () => {
    sim.isolate(leader, true);
    expect(await answersAlone()).toBe(true);
    change('quorum');
    expect(await answersAlone()).toBe(false);
  });

  it('is kept by who starts again before it knows that leases are allowed', async () => {
    await begin('quorum');
    change('lease');
    const isAllowed = (): boolean => follower.replica.store.settings().reads === 'lease';
    await sim.time.until(isAllowed, 1_000, 'the change');
    follower.crash();
    await follower.start();
    // What it knows to be committed is from before.
    expect(follower.replica.store.settings().reads).toBe('quorum');
    expect(follower.replica.raft.status().promisedTicks).toBe(sim.config.stickinessTicks);
  });
});
