// A replica whose storage was rolled back, and its peers, one replica at a time.
import { describe, expect, it } from '@jest/globals';
import {
  bytes,
  configuration,
  entry,
  ofKind,
  raftConfig,
  restored,
  Single,
} from './support/fixtures.js';
import {
  appendRejection,
  appendRequest,
  appendSuccess,
  heartbeat,
  heartbeatResponse,
  timeoutNow,
  voteRequest,
} from './support/messages.js';

const replica = (terms, hardState = {}) =>
  new Single(raftConfig(1), restored(configuration([1, 2, 3]), terms, hardState));
const flagged = (message) => ({ ...message, rolledBack: true });

describe('a rolled-back follower', () => {
  it('neither campaigns nor votes until the leader says that it has caught up', () => {
    const node = replica([1]);
    expect(node.step(heartbeat(1, { leaderCommit: 3 }))).toMatchObject([{ rolledBack: true }]);
    node.step(appendRequest(1, 1, [entry(2, 1), entry(3, 1)]));
    node.step(heartbeat(1, { leaderCommit: 3, caughtUpIndex: 0 }));
    expect([...node.step(timeoutNow(1)), ...node.tick(100)]).toEqual([]);
    const request = voteRequest(2, { preVote: true, from: 3, lastLogIndex: 3, lastLogTerm: 1 });
    expect(node.step(request)).toMatchObject([{ voteGranted: false, grantedAfterRollback: true }]);
    node.step(heartbeat(1, { leaderCommit: 3, caughtUpIndex: 3 }));
    expect(node.raft.status()).toMatchObject({ lostIndex: 0, votedFor: 2 });
    node.raft.forgetLeader(2);
    expect(node.step(request)).toMatchObject([{ voteGranted: true }]);
  });

  it('reports no term until a heartbeat has found its log whole', () => {
    const node = replica([1], { currentTerm: 1 });
    expect(node.raft.reportedTerm()).toBe(0);
    node.step(heartbeat(1, { leaderCommit: 2 }));
    expect(node.raft.reportedTerm()).toBe(0);
    node.step(appendRequest(1, 1, [entry(2, 1)]));
    node.step(heartbeat(1, { leaderCommit: 2, caughtUpIndex: 2 }));
    expect(node.raft.reportedTerm()).toBe(1);
  });

  it('commits no stale entry that stands where it had acknowledged another', () => {
    const node = replica([1, 1, 1, 1], { commitIndex: 1 });
    node.step(heartbeat(2, { leaderCommit: 3 }));
    expect(node.raft.status().commitIndex).toBe(1);
    const responses = node.step(appendRequest(3, 2, []));
    expect(responses).toMatchObject([{ success: false, rolledBack: true }]);
  });

  it('recovers only when the leader names the index that it must reach', () => {
    const node = replica([1]);
    node.step(heartbeat(1, { leaderCommit: 2 }));
    node.step(appendRequest(1, 1, [entry(2, 1), entry(3, 2)], { from: 3 }));
    expect(node.raft.status().lostIndex).toBe(2);
    node.step(heartbeat(2, { from: 3, leaderCommit: 3 }));
    expect(node.raft.status().lostIndex).toBe(2);
    node.step(heartbeat(2, { from: 3, leaderCommit: 3, caughtUpIndex: 3 }));
    expect(node.raft.status().lostIndex).toBe(0);
  });

  it('gets no vote from a witness, even with the longer log', () => {
    const node = replica([1]);
    node.step(heartbeat(1, { heldIndexes: [{ replicaId: 3, index: 9 }] }));
    node.tick(17);
    const request = (lastLogIndex) =>
      voteRequest(2, { preVote: true, from: 3, lastLogIndex, lastLogTerm: 1 });
    expect(node.step(request(8))).toMatchObject([{ voteGranted: false }]);
    expect(node.step(request(9))).toMatchObject([{ voteGranted: true }]);
  });
});

describe('the leader of a rolled-back follower', () => {
  /** Leads term 2; follower 2 has just reported its rollback. */
  function leader() {
    const node = replica([1]);
    node.elect([2, 3]);
    node.raft.allowLeases(1);
    node.step(appendSuccess(2, 2, 2));
    node.step(flagged(heartbeatResponse(2, 2)));
    return node;
  }
  const heartbeatTo2 = (node) =>
    ofKind(node.tick(4), 'heartbeatRequest').findLast(({ to }) => to === 2);

  it('counts for no commit, read or lease until a quorum has confirmed the leader', () => {
    const node = leader();
    node.raft.propose([bytes('x')]);
    node.settle();
    node.step(flagged(appendSuccess(2, 2, 3)));
    node.step(flagged(heartbeatResponse(2, 2, heartbeatTo2(node).readRound, 3, 100)));
    node.raft.readIndex(7, 0);
    const { readRound, caughtUpIndex } = heartbeatTo2(node);
    node.step(flagged(heartbeatResponse(2, 2, readRound, 3, 100)));
    expect(caughtUpIndex).toBe(0);
    expect(node.raft.status().commitIndex).toBe(2);
    expect(node.readys.flatMap(({ readStates }) => readStates)).toEqual([]);

    node.step(heartbeatResponse(3, 2, readRound));
    expect(heartbeatTo2(node).caughtUpIndex).toBe(2);
    node.step(heartbeatResponse(2, 2));
    expect(node.raft.status().commitIndex).toBe(3);
  });

  it('steps down if only that follower responds', () => {
    const node = leader();
    for (let beat = 0; beat < 9; beat += 1) {
      node.step(flagged(heartbeatResponse(2, 2, heartbeatTo2(node)?.readRound)));
    }
    expect(node.raft.status().role).not.toBe('leader');
  });

  it('begins again when the follower is rolled back during the repair', () => {
    const node = leader();
    node.step(flagged(appendSuccess(2, 2, 2)));
    node.step(flagged(appendRejection(2, 2, 2, 1, 1)));
    expect(node.raft.status().progress[0]).toMatchObject({ matchIndex: 0, rolledBack: true });
  });
});

describe('histories that diverged after an unwitnessed rollback', () => {
  it('are not mixed by a follower', () => {
    const node = replica([1, 1, 1], { commitIndex: 3 });
    expect(node.step(appendRequest(1, 1, [entry(2, 2), entry(3, 2), entry(4, 2)]))).toEqual([]);
    expect(node.raft.status()).toMatchObject({ conflictIndex: 2, lastIndex: 3 });
  });

  it('are reported by the leader that lacks committed entries', () => {
    const node = replica([1]);
    node.elect([2, 3]);
    node.step(appendSuccess(2, 2, 9));
    expect(node.raft.status().progress[0]).toMatchObject({ ahead: true, matchIndex: 0 });
  });
});
