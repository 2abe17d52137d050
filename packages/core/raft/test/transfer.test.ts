// Leader transfer (thesis section 3.10).
import { describe, expect, it } from '@jest/globals';
import { Cluster } from './support/cluster.js';
import { bytes, configuration, ofKind, raftConfig, restored, Single } from './support/fixtures.js';
import {
  appendSuccess,
  heartbeat,
  heartbeatResponse,
  timeoutNow,
  voteRequest,
} from './support/messages.js';

const members = configuration([1, 2, 3], { learners: [4] });
const leader = (): Single => {
  const node = new Single(raftConfig(1), restored(members));
  node.elect([2, 3]);
  node.step(appendSuccess(2, 1, 1));
  node.step(heartbeatResponse(3, 1));
  return node;
};
const busy = { kind: 'busy', reason: 'transferring' };

describe('transferLeadership (thesis 3.10)', () => {
  it('sends TimeoutNow immediately to a target that has every entry', () => {
    const node = leader();
    expect(node.raft.transferLeadership(2)).toBe('started');
    expect(ofKind(node.settle(), 'timeoutNowRequest')).toMatchObject([{ to: 2, term: 1 }]);
  });

  it('passes over a replica that is stopping, until it has restarted', () => {
    const node = leader();
    const successors = (isStopping: boolean) => {
      const follower = new Single(raftConfig(2), restored(members));
      if (isStopping) follower.raft.announceStop();
      const sent = follower.step(heartbeat(1, { from: 1, to: 2 }));
      const [response] = ofKind(sent, 'heartbeatResponse');
      node.step(response);
      return node.raft.ablePeers().map(({ replicaId }) => replicaId);
    };
    expect(successors(true)).toEqual([3]);
    expect(node.raft.transferLeadership(2)).not.toBe('started');
    expect(successors(false)).toEqual([2, 3]);
  });

  it('accepts proposals until the target has caught up, then blocks them', () => {
    const node = leader();
    expect(node.raft.transferLeadership(3)).toBe('started');
    expect(node.raft.propose([bytes('a')]).kind).toBe('appended');
    expect(node.raft.changeMembership({ kind: 'removeLearner', replicaId: 4 }, 0)).toEqual(busy);
    expect(ofKind(node.step(appendSuccess(3, 1, 1)), 'timeoutNowRequest')).toEqual([]);
    expect(node.raft.propose([bytes('b')])).toEqual(busy);
    expect(ofKind(node.step(appendSuccess(3, 1, 2)), 'timeoutNowRequest')).toHaveLength(1);
    expect(ofKind(node.step(appendSuccess(3, 1, 2)), 'timeoutNowRequest')).toEqual([]);
  });

  it('waits for a target with a slow disk, as long as it responds', () => {
    const node = leader();
    node.raft.transferLeadership(3);
    const tick = (from: number): void => {
      node.tick();
      node.step(heartbeatResponse(2, 1));
      node.step(heartbeatResponse(from, 1));
    };
    for (let i = 0; i < 100; i += 1) tick(3);
    expect(node.raft.status().transferTarget).toBe(3);
    for (let i = 0; i < 32; i += 1) tick(2);
    expect(node.raft.status().transferTarget).toBe(0);
    node.step(heartbeatResponse(3, 1));
    node.raft.transferLeadership(3);
    for (let i = 0; i < 200; i += 1) tick(3);
    expect(node.raft.status().transferTarget).toBe(0);
  });

  it('is aborted after an election timeout', () => {
    const node = leader();
    node.raft.transferLeadership(2);
    for (let i = 0; i < 32; i += 1) {
      expect(node.raft.propose([bytes('a')])).toEqual(busy);
      node.tick();
      node.step(heartbeatResponse(3, 1));
    }
    expect(node.raft.status()).toMatchObject({ transferTarget: 0, role: 'leader' });
    expect(node.raft.propose([bytes('a')]).kind).toBe('appended');
  });

  it('is aborted immediately if the target is certainly dead', () => {
    const node = leader();
    node.raft.transferLeadership(2);
    node.raft.forgetLeader(3);
    expect(node.raft.propose([bytes('a')])).toEqual(busy);
    node.raft.forgetLeader(2);
    expect(node.raft.propose([bytes('a')]).kind).toBe('appended');
  });

  it.each([
    [1, 'self'],
    [4, 'notVoter'],
    [9, 'notVoter'],
  ])('to %d returns %s', (to, expected) => {
    expect(leader().raft.transferLeadership(to)).toBe(expected);
  });

  it('returns pending during a transfer, and notLeader on a follower', () => {
    const node = leader();
    node.raft.transferLeadership(3);
    expect(node.raft.transferLeadership(2)).toBe('pending');
    expect(new Single(raftConfig(1), restored(members)).raft.transferLeadership(2)).toBe(
      'notLeader',
    );
  });
});

describe('TimeoutNow (thesis 3.10)', () => {
  it('starts a real campaign that voters do not deny', () => {
    const node = new Single(raftConfig(1), restored(members));
    const sent = node.step(timeoutNow(0));
    expect(ofKind(sent, 'requestVoteRequest')).toMatchObject([
      { to: 2, term: 1, preVote: false, leadershipTransfer: true },
      { to: 3, term: 1, preVote: false, leadershipTransfer: true },
    ]);
  });

  it('lets the campaign win the votes of followers with a live leader', () => {
    const node = new Single(raftConfig(1), restored(members));
    node.step(heartbeat(1));
    const request = voteRequest(2, { from: 3, leadershipTransfer: true });
    const [reply] = ofKind(node.step(request), 'requestVoteResponse');
    expect(reply).toMatchObject({ voteGranted: true });
  });

  it('moves leadership within the messages of one exchange', () => {
    const cluster = new Cluster(3, [1, 2, 3]);
    cluster.runUntil('a leader', 100, () => cluster.leader !== undefined);
    const old = cluster.leader;
    const target = [1, 2, 3].find((id) => id !== old?.id) ?? 0;
    old?.act((raft) => raft.transferLeadership(target));
    cluster.settle();
    expect(cluster.leader?.id).toBe(target);
  });
});
