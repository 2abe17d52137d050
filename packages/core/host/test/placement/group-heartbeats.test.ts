// Status reports from a shard on other nodes notify the topology listeners once per change.
import { describe, expect, it } from '@jest/globals';
import { GroupHeartbeats, settledReport } from '../../src/placement/group-heartbeats.js';
import type { GroupNotice } from '../../src/ports.js';
import { HostCluster } from '../support/host-cluster.js';

function notice(term: number, voters: readonly number[]): GroupNotice {
  const configuration = { voters, votersOutgoing: [], learners: [], replicaIdMax: 9 };
  const revisions = { accessRevision: 1, settingsRevision: 1 };
  const about = { group: 1, leaderId: 1, configuration, caughtUp: [1], isWithinLimits: true };
  const slots = {
    slots: 1024,
    isMovingSlots: false,
    budgetSlots: 0,
    usedSlots: 0,
    revision: 0,
    reshard: 0,
  };
  return { kind: 'groupNotice', from: 1, to: 2, term, about: { ...about, ...revisions, ...slots } };
}

describe('shard reports', () => {
  it('announce each new leader and membership change exactly once', () => {
    const reported: string[] = [];
    const notices = new GroupHeartbeats({
      nowMs: () => 0,
      self: 2,
      others: () => [],
      send: () => undefined,
      onLeader: (group) => reported.push(`leader of ${group}`),
      onConfiguration: () => reported.push('members'),
    });
    notices.receive(notice(1, [1, 2]));
    notices.receive(notice(1, [1, 2]));
    notices.receive(notice(1, [1, 3]));
    notices.receive(notice(2, [1, 3]));
    notices.receive(notice(1, [1, 2]));
    expect(reported).toEqual(['leader of 1', 'members', 'leader of 1']);
    expect(notices.of(1)?.configuration.voters).toEqual([1, 3]);
  });

  it('of a second leader in one term count only once the first has fallen silent', () => {
    let nowMs = 0;
    const [onLeader, onConfiguration] = [() => 0, () => 0];
    const notices = new GroupHeartbeats({ nowMs: () => nowMs, onLeader, onConfiguration });
    const rival = notice(1, [3]);
    rival.about.leaderId = 3;
    notices.receive(notice(1, [1]));
    notices.receive(rival);
    expect(notices.of(1)?.leaderId).toBe(1);
    nowMs += 6_000;
    notices.receive(rival);
    expect(notices.of(1)?.leaderId).toBe(3);
  });

  it('do not count as settled while the leader applies the entries of earlier terms', async () => {
    const sim = await HostCluster.start({ nodes: 1 });
    const { raft, store } = (await sim.waitForLeader()).replica;
    const notices = new GroupHeartbeats({ nowMs: () => 0, others: () => [], onLeader: () => 0 });
    for (const isSettled of [false, true]) {
      notices.report(
        { group: 1, term: 1, raft, store, isSettled },
        { sample: () => false, read: () => ({}) },
      );
      expect(settledReport(notices.of(1), 1024, 0) !== undefined).toBe(isSettled);
    }
  });
});
