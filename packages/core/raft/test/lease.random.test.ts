// A lease read is never stale. Seeded faults strike while a lease is active, so that another
// replica would be elected if a voter broke its grant. Every replica that believes it leads is read
// continuously, and each read must reflect everything applied anywhere before it. LEASE_SEED=n runs
// one seed, and LEASE_SEEDS=n sets the number of seeds.
import { describe, expect, it } from '@jest/globals';
import type { ReplicaId } from '../src/types.js';
import { appendSuccess } from './support/messages.js';
import { TimedGroup } from './support/timed-group.js';

const seedsCount = Number(process.env['LEASE_SEEDS'] ?? 150);
const onlySeed = process.env['LEASE_SEED'];
const RUN_TICKS = 300;

/**
 * Injects a fault that lasts about `ticks` at replica `id`, which is the leader about half the
 * time.
 */
type Trouble = (group: TimedGroup, id: ReplicaId, ticks: number) => void;

const othersOf = (group: TimedGroup, id: ReplicaId): ReplicaId[] =>
  group.ids.filter((other) => other !== id);

const forget = (group: TimedGroup, id: ReplicaId): void => {
  for (const other of othersOf(group, id)) group.node(other).act((raft) => raft.forgetLeader(id));
};

/**
 * Cuts one replica off from `id`, so that it keeps requesting votes. Later isolates `id` and calls
 * `happens` for each remaining replica.
 */
const queryAll = (
  group: TimedGroup,
  id: ReplicaId,
  ticks: number,
  happens: (requested: ReplicaId) => void,
): void => {
  const [requester, ...queried] = othersOf(group, id);
  if (requester === undefined) return;
  group.rest(24 + ticks);
  group.after(2, () => group.cut(id, requester, 20 + 2 * ticks));
  group.after(22 + ticks, () => {
    group.isolate(id, ticks);
    for (const other of queried) happens(other);
  });
};

const troubles: readonly Trouble[] = [
  (group, id, ticks) => group.restart(id, ticks / 10),
  (group, id, ticks) => group.pause(id, ticks),
  (group, id, ticks) => group.isolate(id, ticks),
  // A refused connection wrongly suggests that the process is dead, when it is only partitioned.
  (group, id, ticks) => {
    group.isolate(id, ticks);
    forget(group, id);
  },
  // The leader is partitioned just after the transfer target has received TimeoutNow.
  (group, id, ticks) => {
    const { leader } = group;
    if (leader === undefined || leader === id) return;
    group.node(leader).act((raft) => raft.transferLeadership(id));
    group.after(0.3, () => group.isolate(leader, ticks));
  },
  // The voters that granted a lease restart, or learn of a newer term.
  (group, id, ticks) => queryAll(group, id, ticks, (other) => group.restart(other, ticks / 100)),
  (group, id, ticks) =>
    queryAll(group, id, ticks, (other) => {
      group.node(other).act((raft) => {
        raft.step({ ...appendSuccess(id, raft.status().currentTerm + 1, 0), to: other });
      });
    }),
  // The other replicas resume from a pause, grant a lease, and then run their overdue ticks in a
  // burst.
  (group, id, ticks) => {
    for (const other of othersOf(group, id)) group.pause(other, 5);
    group.after(5.5, () => {
      group.isolate(id, 20 + ticks);
      forget(group, id);
    });
  },
  // Responses reach replica `id` only after the lease grants in them have expired.
  (group, id, ticks) => {
    group.slow(id, 40);
    group.after(ticks / 4, () => {
      for (const other of othersOf(group, id)) group.silence(id, other, 20 + ticks);
      forget(group, id);
    });
  },
  // Most old voters are partitioned before they learn of the new configuration.
  (group, id, ticks) => {
    const { leader } = group;
    const [partner, ...cutOff] = othersOf(group, leader ?? id);
    const [third, ...rest] = cutOff;
    if (leader === undefined || partner === undefined || third === undefined) return;
    group.node(leader).act((raft) => {
      const change = { kind: 'joint', voters: [leader, partner, third], learners: rest } as const;
      raft.changeMembership(change, raft.status().configurationIndex);
    });
    // These voters respond to the heartbeat that precedes the change, and then receive nothing
    // more.
    group.after(0.25, () => {
      for (const other of cutOff) group.silence(leader, other, 20 + ticks);
      forget(group, leader);
    });
    group.after(0.5, () => {
      for (const other of cutOff) group.silence(other, leader, 20 + ticks);
    });
  },
];

const run = (seed: number): TimedGroup => {
  const size = 3 + 2 * (seed % 2);
  const ids = Array.from({ length: size }, (_, i) => i + 1);
  const group = new TimedGroup(seed, ids);
  const { random } = group;
  const repeat = (ticks: number, event: () => void): void => {
    group.after((ticks * random.between(1, 200)) / 100, () => {
      event();
      repeat(ticks, event);
    });
  };
  repeat(0.5, () => group.readAll());
  repeat(1.5, () => group.propose());
  repeat(random.between(8, 50), () => {
    const { leader } = group;
    const someone = ids[random.between(0, size - 1)] ?? 1;
    const id = random.between(0, 1) === 0 ? someone : (leader ?? someone);
    troubles[random.between(0, troubles.length - 1)]?.(group, id, random.between(1, 40));
  });
  group.run(RUN_TICKS);
  return group;
};

describe('lease reads under faults', () => {
  const first = onlySeed === undefined ? 1 : Number(onlySeed);
  const count = onlySeed === undefined ? seedsCount : 1;

  it(`are never stale, for ${count} seeds`, () => {
    const total = { leased: 0, commits: 0, leaders: 0 };
    for (let seed = first; seed < first + count; seed += 1) {
      try {
        const group = run(seed);
        total.leased += group.readsByLease;
        total.commits += group.checker.commitIndex;
        total.leaders += group.checker.coverage.leaders;
      } catch (error) {
        throw new Error(`seed ${seed} failed`, { cause: error });
      }
    }
    if (process.env['SHOW']) console.log(JSON.stringify(total));
    if (count === 1) return;
    // Check that the runs did enough work to be meaningful.
    expect(total.leased).toBeGreaterThan(50 * count);
    expect(total.commits).toBeGreaterThan(20 * count);
    expect(total.leaders).toBeGreaterThan(3 * count);
  });
});
