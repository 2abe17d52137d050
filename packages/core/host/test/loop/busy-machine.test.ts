// With adaptive election timeouts, an overloaded machine keeps its leader, and the timeouts shrink
// again soon after the load ends. Simulated nodes pause at random, as real nodes did when sharing
// two cores with eight busy loops.
import { describe, expect, it } from '@jest/globals';
import { randomNumbers } from '../../../wal/test/support/wal.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

/**
 * A node runs for 85 ms on average, and then pauses for 20 to 500 ms. 1 % of pauses exceed 200 ms.
 */
const RUNS_MS = 85;
const STALL_MS_MIN = 20;
const STALL_MS_MAX = 500;

class Unrest {
  readonly #sim: HostCluster;
  readonly #random: () => number;
  #isOver = false;

  constructor(sim: HostCluster, nodes: readonly SimNode[], seed: number) {
    this.#sim = sim;
    this.#random = randomNumbers(seed);
    for (const node of nodes) this.#run(node);
  }

  end(): void {
    this.#isOver = true;
  }

  #run(node: SimNode): void {
    const { time } = this.#sim;
    time.at(time.nowMs - RUNS_MS * Math.log(1 - this.#random()), () => {
      if (this.#isOver) return;
      const stallMs = Math.min(STALL_MS_MIN / Math.sqrt(1 - this.#random()), STALL_MS_MAX);
      node.pause();
      time.at(time.nowMs + stallMs, () => {
        node.resume();
        this.#run(node);
      });
    });
  }
}

/** The time that nodes get to adapt their timeouts. */
const LEARNED_MS = 10_000;
/** The time for the timeout extension to decay from its maximum to zero. */
const FORGOTTEN_MS = 30_000;

const termOf = (sim: HostCluster): number =>
  Math.max(...sim.nodes.map((node) => node.replica.term));
const electionTimeoutOf = (node: SimNode): number => node.replica.raft.status().patienceTicks;

/** Counts the elections in 30 s of overload, after the nodes have had time to adapt. */
async function elections(seed: number, electionTicksLimit: number): Promise<number> {
  const sim = await HostCluster.start({ seed, config: { electionTicksLimit } });
  await sim.waitForLeader();
  new Unrest(sim, sim.nodes, seed);
  await sim.time.run(LEARNED_MS);
  const term = termOf(sim);
  await sim.time.run(30_000);
  return termOf(sim) - term;
}

describe('on an overloaded machine', () => {
  it('a live leader is kept, but only with adaptive election timeouts', async () => {
    const patient: number[] = [];
    const impatient: number[] = [];
    for (const seed of [1, 2, 3]) {
      patient.push(await elections(seed, 200));
      impatient.push(await elections(seed, 32));
    }
    expect(patient).toEqual([0, 0, 0]);
    expect(Math.min(...impatient)).toBeGreaterThan(0);
  });

  it('failover is slower, and fast again once the load has ended', async () => {
    const sim = await HostCluster.start({ seed: 2 });
    await sim.waitForLeader();
    const unrest = new Unrest(sim, sim.nodes, 2);
    await sim.time.run(LEARNED_MS);
    unrest.end();
    await sim.time.run(1_000);
    const first = await sim.waitForLeader();
    first.pause();
    await sim.time.until(() => sim.leader() !== first, 2_100, 'a leader within the limit');
    first.resume();
    await sim.time.run(FORGOTTEN_MS);
    expect(sim.nodes.map(electionTimeoutOf)).toEqual([0, 0, 0]);
    const second = await sim.waitForLeader();
    second.pause();
    await sim.time.until(() => sim.leader() !== second, 400, 'a leader as on a quiet machine');
  });

  it.each(['follower', 'leader'])('one slow %s causes no election', async (who) => {
    const sim = await HostCluster.start({ seed: 3 });
    const leader = await sim.waitForLeader();
    const { term } = leader.replica;
    const followers = sim.nodes.filter((node) => node !== leader);
    const slow = who === 'leader' ? [leader] : followers.slice(0, 1);
    new Unrest(sim, slow, 3);
    await sim.time.run(LEARNED_MS);
    expect(termOf(sim)).toBe(term);
    // Only the followers of a slow leader extend their election timeouts. A slow follower affects
    // no one.
    const patient = sim.nodes.filter((node) => electionTimeoutOf(node) > 0);
    expect(patient).toEqual(who === 'leader' ? followers : []);
  });
});
