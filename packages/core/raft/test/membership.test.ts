import { describe, expect, it } from '@jest/globals';
import type { Configuration, MembershipChange, Message } from '../src/types.js';
import {
  changeMembers as change,
  configuration,
  entry,
  jsonCodec,
  ofKind,
  raftConfig,
  restored,
  Single,
} from './support/fixtures.js';
import {
  appendRequest,
  appendSuccess,
  heartbeat,
  heartbeatResponse,
  voteRequest,
  voteResponse,
} from './support/messages.js';

const withLearners = configuration([1, 2, 3], { learners: [4, 5] });
const replica = (members: Configuration): Single => new Single(raftConfig(1), restored(members));
const leader = (members: Configuration = withLearners): Single => {
  const node = replica(members);
  node.elect(members.voters.slice(1));
  acknowledge(node, ...members.voters.slice(1), ...members.learners);
  return node;
};
const acknowledge = (node: Single, ...ids: number[]): void => {
  for (const id of ids) {
    const { currentTerm, lastIndex } = node.raft.status();
    node.step(appendSuccess(id, currentTerm, lastIndex));
  }
};

describe('a membership change', () => {
  it('takes effect as soon as it is appended (section 6)', () => {
    const node = leader();
    expect(change(node, { kind: 'addLearner', replicaId: 6 })).toBe('appended');
    expect(node.raft.status()).toMatchObject({
      configuration: { learners: [4, 5, 6], replicaIdMax: 6 },
      configurationCommitted: { learners: [4, 5], replicaIdMax: 5 },
    });
    expect(node.raft.status().progress.map(({ replicaId }) => replicaId)).toContain(6);
  });

  it("is rejected until an entry of the leader's term commits (thesis 4.1)", () => {
    const node = replica(withLearners);
    node.elect([2, 3]);
    expect(change(node, { kind: 'removeVoter', replicaId: 2 })).toBe('noOwnTermCommit');
    acknowledge(node, 2);
    expect(change(node, { kind: 'removeVoter', replicaId: 2 })).toBe('appended');
  });

  it('is rejected during an uncommitted or joint change (thesis 4.1)', () => {
    const node = leader();
    change(node, { kind: 'joint', voters: [1, 2, 4], learners: [] });
    expect(change(node, { kind: 'removeVoter', replicaId: 2 })).toBe('changePending');
    acknowledge(node, 2);
    // The joint entry is committed. The entry that leaves it is appended but not committed.
    expect(change(node, { kind: 'removeVoter', replicaId: 2 })).toBe('changePending');
    acknowledge(node, 2);
    expect(change(node, { kind: 'removeVoter', replicaId: 2 })).toBe('appended');
  });

  it('is rejected if it is based on another configuration', () => {
    const node = leader();
    expect(node.raft.changeMembership({ kind: 'addLearner', replicaId: 6 }, 99)).toEqual({
      kind: 'refused',
      reason: 'versionMismatch',
    });
  });

  it('is rejected by a follower', () => {
    expect(change(replica(withLearners), { kind: 'addLearner', replicaId: 6 })).toBe('notLeader');
  });

  it('is reverted with its entry (thesis 4.1)', () => {
    const node = replica(configuration([1, 2, 3]));
    const added = entry(1, 1, 'configuration', jsonCodec.encode(configuration([1, 2])));
    node.step(appendRequest(0, 0, [added]));
    expect(node.raft.status().configuration.voters).toEqual([1, 2]);
    node.step(appendRequest(0, 0, [entry(1, 2)], { from: 3 }));
    expect(node.raft.status().configuration.voters).toEqual([1, 2, 3]);
  });
});

describe('a change of voters', () => {
  const remove: MembershipChange = { kind: 'removeVoter', replicaId: 3 };
  const promote: MembershipChange = { kind: 'joint', voters: [1, 4, 5], learners: [] };

  it('waits until a quorum of the new voters has proved to be alive', () => {
    const node = leader();
    expect(change(node, remove, [3, 4, 5])).toBe('asking');
    expect(node.raft.status().configuration.voters).toEqual([1, 2, 3]);
    node.step(heartbeatResponse(2, 1, 1));
    expect(node.raft.status().configuration.voters).toEqual([1, 2]);
  });

  it('ignores responses to heartbeats sent before it was requested', () => {
    const node = leader();
    node.raft.readIndex(1, 0);
    node.settle();
    expect(change(node, remove, [])).toBe('asking');
    node.step(heartbeatResponse(2, 1, 1));
    expect(node.raft.status().configuration.voters).toEqual([1, 2, 3]);
    node.step(heartbeatResponse(2, 1, 2));
    expect(node.raft.status().configuration.voters).toEqual([1, 2]);
  });

  it('needs both quorums when it is joint', () => {
    expect(change(leader(), promote, [2, 3])).toBe('asking');
    expect(change(leader(), promote, [4, 5])).toBe('asking');
    expect(change(leader(), promote, [2, 4])).toBe('appended');
  });

  it('repeats its liveness check with every heartbeat, in case of loss', () => {
    const node = leader();
    change(node, remove, []);
    const again = ofKind(node.tick(raftConfig(1).heartbeatTicks), 'heartbeatRequest');
    expect(again.map(({ readRound }) => readRound)).toEqual([2, 2, 2, 2]);
    node.step(heartbeatResponse(2, 1, 2));
    expect(node.raft.status().configuration.voters).toEqual([1, 2]);
  });

  it('is abandoned after an election timeout, which allows another', () => {
    const node = leader();
    change(node, remove, []);
    expect(change(node, promote)).toBe('changePending');
    for (let ticks = 0; ticks < raftConfig(1).electionTicksMax; ticks += 1) {
      node.tick();
      acknowledge(node, 3, 4, 5);
    }
    node.step(heartbeatResponse(2, 1, 1));
    expect(node.raft.status().configuration.voters).toEqual([1, 2, 3]);
    expect(change(node, promote)).toBe('appended');
  });

  it('is abandoned if it becomes invalid while it waits', () => {
    const node = leader();
    change(node, remove, []);
    expect(node.raft.transferLeadership(2)).toBe('started');
    node.step(heartbeatResponse(2, 1, 1));
    expect(node.raft.status().configuration.voters).toEqual([1, 2, 3]);
  });

  it('needs no liveness check if the leader will be the only voter', () => {
    const node = leader(configuration([1, 2]));
    expect(change(node, { kind: 'removeVoter', replicaId: 2 }, [])).toBe('appended');
  });
});

describe('a learner (thesis 4.2.1)', () => {
  it('does not count when entries commit', () => {
    const node = replica(withLearners);
    node.elect([2, 3]);
    acknowledge(node, 4, 5);
    expect(node.raft.status().commitIndex).toBe(0);
    acknowledge(node, 2);
    expect(node.raft.status().commitIndex).toBe(1);
  });

  it('is not asked for its vote, and would not count', () => {
    const node = replica(withLearners);
    const requested = ofKind(node.tickToPreVote(), 'requestVoteRequest');
    expect(requested.map(({ to }) => to)).toEqual([2, 3]);
    node.elect([4, 5]);
    expect(node.raft.status().role).not.toBe('leader');
    node.elect([2]);
    expect(node.raft.status().role).toBe('leader');
  });

  it('grants a vote on request, since it may not know of its promotion yet', () => {
    const node = new Single(raftConfig(4), restored(withLearners));
    const [response] = ofKind(node.step(voteRequest(1, { to: 4 })), 'requestVoteResponse');
    expect(response).toMatchObject({ to: 2, voteGranted: true });
  });
});

describe('promotion (thesis 4.2.1)', () => {
  const promote: MembershipChange = { kind: 'joint', voters: [1, 2, 3, 4, 5], learners: [] };

  it('needs learners that replicate', () => {
    const node = replica(withLearners);
    node.elect([2, 3]);
    acknowledge(node, 2, 3, 4);
    expect(change(node, promote)).toBe('notCaughtUp');
    acknowledge(node, 5);
    expect(change(node, promote)).toBe('appended');
  });

  it('needs learners with a small backlog, measured in bytes', () => {
    const node = leader();
    node.raft.propose([new Uint8Array(raftConfig(1).applyLagBytesMax)]);
    node.settle();
    acknowledge(node, 2, 3, 4);
    expect(change(node, promote)).toBe('notCaughtUp');
    acknowledge(node, 5);
    expect(change(node, promote)).toBe('appended');
  });

  it('needs learners that have nearly caught up, or have tried for long', () => {
    const node = leader();
    const { lastIndex } = node.raft.status();
    const wait = (ticks: number): void => {
      for (let tick = 0; tick < ticks; tick += 1) {
        node.tick();
        for (const id of [4, 5]) node.step(heartbeatResponse(id, 1));
        acknowledge(node, 2, 3);
      }
    };
    node.raft.propose([new Uint8Array(8)]);
    node.settle();
    acknowledge(node, 2, 3, 4);
    node.step(appendSuccess(5, 1, lastIndex));
    node.raft.propose([new Uint8Array(8)]);
    node.settle();
    wait(21);
    expect(change(node, promote)).toBe('notCaughtUp');
    // The learner stays behind, but after `learnerTicksMax` it may be promoted anyway.
    wait(raftConfig(1).learnerTicksMax - 21);
    expect(change(node, promote)).toBe('appended');
  });

  it('needs responsive learners', () => {
    const node = leader();
    for (let i = 0; i < 10; i += 1) {
      node.tick(3);
      acknowledge(node, 2, 3, 4);
    }
    expect(change(node, promote)).toBe('notCaughtUp');
  });
});

describe('a joint configuration (thesis 4.3)', () => {
  it('commits only with both majorities', () => {
    const node = leader();
    change(node, { kind: 'joint', voters: [1, 4, 5], learners: [] });
    const { lastIndex } = node.raft.status();
    acknowledge(node, 4, 5);
    expect(node.raft.status().commitIndex).toBe(lastIndex - 1);
    acknowledge(node, 2);
    expect(node.raft.status().commitIndex).toBe(lastIndex);
  });

  it('is left automatically once committed', () => {
    const node = leader();
    change(node, { kind: 'joint', voters: [1, 2, 4], learners: [] });
    acknowledge(node, 2, 4);
    expect(node.raft.status().configuration).toEqual(configuration([1, 2, 4], { replicaIdMax: 5 }));
    acknowledge(node, 4);
    expect(node.raft.status().configurationCommitted.voters).toEqual([1, 2, 4]);
  });

  it('is left by any new leader, after its own no-op has committed', () => {
    const joint = configuration([1, 2, 3], { votersOutgoing: [1, 2], replicaIdMax: 3 });
    const node = replica(joint);
    node.elect([2, 3]);
    expect(node.raft.status().configuration.votersOutgoing).toEqual([1, 2]);
    acknowledge(node, 2);
    expect(node.raft.status().configuration.votersOutgoing).toEqual([]);
  });

  it('elects only with both majorities', () => {
    const joint = configuration([1, 2, 3], { votersOutgoing: [1, 4, 5], replicaIdMax: 5 });
    const node = replica(joint);
    node.elect([2, 3]);
    expect(node.raft.status().role).not.toBe('leader');
    node.elect([2, 4]);
    expect(node.raft.status().role).toBe('leader');
  });
});

describe('a leader that is removed (thesis 4.2.2)', () => {
  const removed = (): [Single, Message[]] => {
    const node = leader(configuration([1, 2, 3]));
    change(node, { kind: 'removeVoter', replicaId: 1 });
    const { lastIndex } = node.raft.status();
    acknowledge(node, 2);
    // The removed leader does not count itself, so both remaining voters must acknowledge (thesis
    // section 4.2.2).
    expect(node.raft.status()).toMatchObject({ role: 'leader', commitIndex: lastIndex - 1 });
    node.raft.step(appendSuccess(3, 1, lastIndex));
    return [node, node.settle()];
  };

  it('leads until that is committed, then steps down and names a successor', () => {
    const [node, sent] = removed();
    expect(node.raft.status()).toMatchObject({ role: 'follower', removed: true });
    expect(ofKind(sent, 'timeoutNowRequest')).toHaveLength(1);
  });

  it('still campaigns while its removal may not have committed', () => {
    const leaving = entry(1, 1, 'configuration', jsonCodec.encode(configuration([2, 3])));
    const node = replica(configuration([1, 2, 3]));
    node.step(appendRequest(0, 0, [leaving]));
    node.tickToPreVote();
    node.step(voteResponse(2, 1, { preVote: true, requestTerm: 2 }));
    // The removed replica's own vote does not count, and one of the two voters is not a majority.
    expect(node.raft.status().role).toBe('preCandidate');
    node.step(voteResponse(3, 1, { preVote: true, requestTerm: 2 }));
    expect(node.raft.status().role).toBe('candidate');
  });
});

describe('GONE', () => {
  const members = configuration([1, 2, 3], { replicaIdMax: 6 });

  it('is sent to a sender that the committed configuration has removed', () => {
    const sent = replica(members).step(voteRequest(9, { from: 5 }));
    expect(sent).toEqual([{ kind: 'goneNotice', from: 1, to: 5, term: 0 }]);
  });

  it('reaches a removed learner, which probes for it once it has no leader', () => {
    const node = replica(configuration([2, 3], { learners: [1] }));
    node.step(heartbeat(1));
    const requested = ofKind(node.tick(200), 'requestVoteRequest');
    expect(new Set(requested.map(({ to }) => to))).toEqual(new Set([2, 3]));
    const [query] = requested;
    if (query === undefined) throw new Error('nothing was asked');
    expect(query).toMatchObject({ preVote: true, term: 0 });
    const removedIt = new Single(
      raftConfig(2),
      restored(configuration([2, 3], { replicaIdMax: 6 })),
    );
    for (const response of removedIt.step(query)) node.step(response);
    expect(node.raft.status()).toMatchObject({ removed: true });
    expect(node.tick(200)).toEqual([]);
  });

  it('is also probed for at learners, which may have replaced all voters', () => {
    const node = replica(configuration([2], { learners: [1, 3] }));
    node.step(heartbeat(1));
    const requested = ofKind(node.tick(200), 'requestVoteRequest');
    expect(new Set(requested.map(({ to }) => to))).toEqual(new Set([2, 3]));
    const inItsPlace = configuration([3], { replicaIdMax: 6 });
    const promoted = new Single(raftConfig(3), restored(inItsPlace));
    const query = requested.find(({ to }) => to === 3);
    if (query === undefined) throw new Error('the learner was not asked');
    for (const response of promoted.step(query)) node.step(response);
    expect(node.raft.status()).toMatchObject({ removed: true });
  });

  it('is probed for at learners by a voter whose pre-vote is undecided', () => {
    const node = replica(configuration([1, 2], { learners: [3] }));
    node.step(heartbeat(1));
    const requested = ofKind(node.tick(200), 'requestVoteRequest').filter(({ to }) => to === 3);
    expect(requested[0]).toMatchObject({ preVote: true, term: 0 });
    node.step({ kind: 'goneNotice', from: 3, to: 1, term: 4 });
    expect(node.raft.status()).toMatchObject({ removed: true });
  });

  it('is sent even if the removed sender addresses an earlier replica id', () => {
    const rejoined = replica(members);
    const notice = { kind: 'goneNotice', from: 1, to: 5, term: 0 };
    expect(rejoined.step(voteRequest(9, { from: 5, to: 4 }))).toEqual([notice]);
    expect(rejoined.step(voteRequest(9, { from: 2, to: 4 }))).toEqual([]);
    rejoined.step({ kind: 'goneNotice', from: 2, to: 4, term: 9 });
    expect(rejoined.raft.status()).toMatchObject({ removed: false, currentTerm: 0 });
  });

  it('is probed for with a pre-vote that cannot be granted', () => {
    const learner = replica(configuration([2, 3], { learners: [1] }));
    learner.step(heartbeat(1));
    const [query] = ofKind(learner.tick(200), 'requestVoteRequest');
    const voter = new Single(raftConfig(2), restored(configuration([2, 3], { learners: [1] })));
    voter.step(heartbeat(1, { from: 3, to: 2 }));
    voter.raft.forgetLeader(3);
    if (query === undefined) throw new Error('nothing was asked');
    const responses = ofKind(voter.step({ ...query, to: 2 }), 'requestVoteResponse');
    expect(responses).toMatchObject([{ voteGranted: false }]);
    expect(learner.raft.status()).toMatchObject({ role: 'follower', removed: false });
  });

  it('is not sent to an unknown id above the maximum, which may be joining', () => {
    const sent = replica(members).step(voteRequest(9, { from: 7 }));
    expect(ofKind(sent, 'goneNotice')).toEqual([]);
  });

  it('is not sent to a member whose removal is not committed', () => {
    const node = leader(configuration([1, 2, 3]));
    change(node, { kind: 'removeVoter', replicaId: 3 });
    expect(ofKind(node.step(heartbeat(1, { from: 3 })), 'goneNotice')).toEqual([]);
    acknowledge(node, 2);
    expect(ofKind(node.step(heartbeat(1, { from: 3 })), 'goneNotice')).toHaveLength(1);
  });

  it('is not sent to a joining replica whose addition is not committed', () => {
    const node = leader(configuration([1, 2, 3]));
    change(node, { kind: 'addLearner', replicaId: 4 });
    expect(ofKind(node.step(appendSuccess(4, 1, 0)), 'goneNotice')).toEqual([]);
  });

  it('is not sent by an empty replica, which has no configuration', () => {
    const sent = replica(configuration([])).step(heartbeat(1, { from: 2 }));
    expect(ofKind(sent, 'goneNotice')).toEqual([]);
  });
});
