// No order of messages, crashes, partitions, snapshots and membership changes breaks the safety
// properties of the Raft paper's Figure 3 or read linearizability, and the group recovers once the
// faults end. Runs seeded random events and checks every invariant after every step. A failure
// names its seed. RAFT_SEED=n runs one seed, and RAFT_SEEDS=n sets the number of seeds.
import { describe, expect, it } from '@jest/globals';
import { Random } from '../src/random.js';
import { Cluster, type Weather } from './support/cluster.js';

const seedsCount = Number(process.env['RAFT_SEEDS'] ?? 300);
const onlySeed = process.env['RAFT_SEED'];
const eventsCount = 10000;
const electionTicksMax = 12;

const weatherOf = (random: Random): Weather => ({
  drop: [0, 2, 15][random.between(0, 2)] ?? 0,
  duplicate: [0, 10][random.between(0, 1)] ?? 0,
  crash: [0, 2, 6][random.between(0, 2)] ?? 0,
  reboot: [0, 4, 15][random.between(0, 2)] ?? 0,
  partition: [0, 2, 8][random.between(0, 2)] ?? 0,
  membership: [0, 8, 25][random.between(0, 2)] ?? 0,
  slowDisk: random.between(0, 1) === 0,
  slowApply: random.between(0, 1) === 0,
  pace: [1, 4, 10][random.between(0, 2)] ?? 0,
});

/**
 * Small limits, so that snapshots, disk fetches, full pipelines and full in-memory logs are common.
 */
const boundsOf = (random: Random) => ({
  heartbeatTicks: 2,
  stickinessTicks: 6,
  electionTicksMin: 6,
  electionTicksMax,
  electionTicksLimit: 60,
  appendBytesMax: random.between(60, 400),
  inflightAppendsMax: random.between(1, 4),
  inflightBytesMax: random.between(60, 1000),
  learnerBytesMax: random.between(60, 1000),
  learnerTicksMax: 100,
  spareMessagesMax: 1,
  applyingBytesMax: random.between(60, 600),
  tailBytesMax: random.between(300, 3000),
  pendingReadsMax: random.between(1, 8),
  // A lease lasts stickinessTicks minus this, so three ticks. That is long enough to overlap with
  // another replica's election.
  lateTicksMax: 3,
  tickMs: 40,
});

const converged = (cluster: Cluster): boolean => {
  const status = cluster.leader?.raft?.status();
  if (status === undefined || status.configurationIndex > status.commitIndex) return false;
  const members = cluster.checker.members.map((id) => cluster.nodes.get(id));
  const content = cluster.checker.contentAt(cluster.checker.commitIndex);
  return members.every((node) => node?.content() === content);
};

const run = (seed: number): Cluster => {
  const random = new Random(seed * 2654435761);
  const voters = Array.from({ length: random.between(1, 5) }, (_, i) => i + 1);
  const bounds = boundsOf(random);
  const weather = weatherOf(random);
  const cluster = new Cluster(seed, voters, bounds, random.between(0, 1) === 0);
  for (let i = 0; i < eventsCount; i += 1) cluster.disturb(weather);
  cluster.heal();
  cluster.settle();
  const start = cluster.checker.commitIndex;
  cluster.runUntil('a proposal commits', 20 * electionTicksMax, () => {
    const { leader } = cluster;
    if (leader !== undefined) cluster.propose(leader);
    return cluster.checker.commitIndex > start + 3;
  });
  cluster.runUntil('all members converge', 20 * electionTicksMax, () => converged(cluster));
  cluster.checker.finish();
  return cluster;
};

describe('a group under random faults (Figure 3)', () => {
  const first = onlySeed === undefined ? 1 : Number(onlySeed);
  const count = onlySeed === undefined ? seedsCount : 1;

  it(`keeps every safety property and recovers, for ${count} seeds`, () => {
    const total = {
      reads: 0,
      leased: 0,
      commits: 0,
      leaders: 0,
      configurations: 0,
      snapshots: 0,
      fetches: 0,
    };
    for (let seed = first; seed < first + count; seed += 1) {
      try {
        const cluster = run(seed);
        const { leaders, configurations, snapshots, fetches } = cluster.checker.coverage;
        total.reads += cluster.readsConfirmed;
        total.leased += cluster.readsByLease;
        total.commits += cluster.checker.commitIndex;
        total.leaders += leaders;
        total.configurations += configurations;
        total.snapshots += snapshots;
        total.fetches += fetches;
      } catch (error) {
        throw new Error(`seed ${seed} failed`, { cause: error });
      }
    }
    if (count === 1) return;
    // Check that the runs did enough work to be meaningful.
    expect(total.commits).toBeGreaterThan(30 * count);
    expect(total.reads).toBeGreaterThan(20 * count);
    expect(total.leased).toBeGreaterThan(5 * count);
    expect(total.leaders).toBeGreaterThan(4 * count);
    expect(total.configurations).toBeGreaterThan(2 * count);
    expect(total.snapshots).toBeGreaterThan(count);
    expect(total.fetches).toBeGreaterThan(2 * count);
  });
});
