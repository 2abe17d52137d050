// A replica that could not serve immediately is not promoted, is not a transfer target, and
// campaigns last.
import { describe, expect, it } from '@jest/globals';
import type { Configuration, MembershipChange } from '../src/types.js';
import {
  bytes,
  changeMembers,
  configuration,
  entry,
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
  snapshotRequest,
  timeoutNow,
  voteRequest,
} from './support/messages.js';

const { applyLagBytesMax, electionTicksMax, electionTicksMin } = raftConfig(1);
const members = configuration([1, 2, 3], { learners: [4, 5] });
const large = new Uint8Array(applyLagBytesMax);

/**
 * A leader with one large entry that all its peers have stored. `applied` gives each peer's applied
 * index.
 */
function leading(applied: Readonly<Record<number, number | undefined>>): Single {
  const node = new Single(raftConfig(1), restored(members));
  node.elect([2, 3]);
  node.raft.propose([large]);
  node.settle();
  for (const id of [2, 3, 4, 5]) node.step(appendSuccess(id, 1, 2, applied[id]));
  return node;
}

describe('a peer with an apply backlog', () => {
  it('is not promoted, however much of the log it holds', () => {
    const promote: MembershipChange = { kind: 'joint', voters: [1, 2, 3, 4, 5], learners: [] };
    const node = leading({ 4: 2, 5: 1 });
    expect(changeMembers(node, promote)).toBe('notCaughtUp');
    node.step(heartbeatResponse(5, 1, 0, 2));
    expect(changeMembers(node, promote)).toBe('appended');
  });

  it('is not a transfer target, and does not block proposals', () => {
    const node = leading({ 2: 1, 3: 2 });
    expect(node.raft.transferLeadership(2)).toBe('behind');
    expect(node.raft.propose([bytes('a')]).kind).toBe('appended');
    expect(node.raft.ablePeers().map(({ replicaId }) => replicaId)).toEqual([3, 4, 5]);
    expect(node.raft.transferLeadership(3)).toBe('started');
  });

  it('is not asked to campaign by a leader that leaves', () => {
    const node = leading({ 2: 1, 3: 2 });
    expect(changeMembers(node, { kind: 'removeVoter', replicaId: 1 })).toBe('appended');
    node.step(appendSuccess(2, 1, 3, 1));
    const sent = node.step(appendSuccess(3, 1, 3, 2));
    expect(ofKind(sent, 'timeoutNowRequest')).toMatchObject([{ to: 3 }]);
  });

  it('is judged by its log if its release does not report an applied index', () => {
    const node = leading({});
    expect(node.raft.ablePeers()).toHaveLength(4);
    expect(node.raft.transferLeadership(2)).toBe('started');
  });
});

describe('an unresponsive peer', () => {
  it('is not a transfer target', () => {
    const node = leading({});
    for (let tick = 0; tick < electionTicksMin; tick += 1) {
      node.tick();
      node.step(heartbeatResponse(3, 1));
    }
    expect(node.raft.transferLeadership(2)).toBe('silent');
    expect(node.raft.transferLeadership(3)).toBe('started');
  });

  it('includes a peer that has not responded to this leader yet', () => {
    const node = new Single(raftConfig(1), restored(members));
    node.elect([2]);
    expect(node.raft.transferLeadership(3)).toBe('silent');
  });
});

/** A follower of replica 2 with an apply backlog. */
function behind(voters: Configuration = members): Single {
  const node = new Single(raftConfig(1), restored(voters));
  const entries = [entry(1, 1), entry(2, 1, 'normal', large)];
  node.raft.step(appendRequest(0, 0, entries, { leaderCommit: 2 }));
  node.raft.persisted(node.raft.ready(0).number);
  return node;
}

/** Ticks without applying anything until a campaign starts. */
function ticksToCampaign(node: Single): number {
  for (let tick = 1; tick <= 4 * electionTicksMax; tick += 1) {
    node.raft.tick();
    if (node.raft.status().role !== 'follower') return tick;
  }
  throw new Error('it never campaigns');
}

describe('a replica with an apply backlog', () => {
  it('reports its applied index to the leader', () => {
    const node = behind();
    node.raft.step(heartbeat(1));
    const { messages } = node.raft.ready(0);
    expect(ofKind(messages, 'heartbeatResponse')).toMatchObject([{ appliedIndex: 0 }]);
    node.raft.applied(2);
    node.raft.step(heartbeat(1));
    const later = node.raft.ready(0);
    expect(ofKind(later.messages, 'heartbeatResponse')).toMatchObject([{ appliedIndex: 2 }]);
  });

  it('campaigns only after the others have had time to', () => {
    const ticks = ticksToCampaign(behind());
    expect(ticks).toBeGreaterThanOrEqual(electionTicksMin + electionTicksMax);
    expect(ticks).toBeLessThanOrEqual(2 * electionTicksMax);
    const able = behind();
    able.settle();
    able.raft.applied(2);
    expect(ticksToCampaign(able)).toBeLessThanOrEqual(electionTicksMax);
  });

  it('votes for others meanwhile', () => {
    const node = behind();
    for (let tick = 0; tick < electionTicksMax; tick += 1) node.raft.tick();
    const requested = voteRequest(2, { from: 3, preVote: true, lastLogIndex: 2, lastLogTerm: 1 });
    node.raft.step(requested);
    const { messages, messagesAfterPersist } = node.raft.ready(0);
    const responses = ofKind([...messages, ...messagesAfterPersist], 'requestVoteResponse');
    expect(responses).toMatchObject([{ voteGranted: true }]);
  });

  it('ignores TimeoutNow', () => {
    const node = behind();
    node.raft.step(timeoutNow(1));
    expect(node.raft.status().role).toBe('follower');
  });

  it('leads immediately if it is the only voter', () => {
    expect(ticksToCampaign(behind(configuration([1])))).toBe(1);
  });
});

describe('a cordoned replica', () => {
  it('is the last choice of transfer target, whatever its log', () => {
    const node = leading({});
    node.raft.setCordoned(new Set([2]));
    expect(node.raft.ablePeers().map(({ replicaId }) => replicaId)).toEqual([3, 4, 5, 2]);
  });

  it('campaigns only after the others have had time to', () => {
    const node = behind();
    node.settle();
    node.raft.applied(2);
    node.raft.setCordoned(new Set([1]));
    expect(ticksToCampaign(node)).toBeGreaterThanOrEqual(electionTicksMin + electionTicksMax);
  });
});

describe('a replica that is restoring a snapshot', () => {
  it('reports an applied index of 0', () => {
    const node = new Single(raftConfig(1), restored(members, [1, 1], { commitIndex: 2 }));
    node.settle();
    const meta = { lastIncludedIndex: 9, lastIncludedTerm: 1, configuration: members };
    node.raft.step(snapshotRequest(1, meta));
    node.raft.persisted(node.raft.ready(0).number);
    node.raft.step(heartbeat(1));
    const { messages } = node.raft.ready(0);
    expect(ofKind(messages, 'heartbeatResponse')).toMatchObject([{ appliedIndex: 0 }]);
    expect(ticksToCampaign(node)).toBeGreaterThan(electionTicksMax);
  });
});
