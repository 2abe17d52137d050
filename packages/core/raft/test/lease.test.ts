// Leader leases: what a voter grants, what a grant forbids, and when a leader may serve reads on
// it.
import { describe, expect, it } from '@jest/globals';
import type { RequestVoteRequest } from '../src/types.js';
import {
  changeMembers,
  configuration,
  ofKind,
  raftConfig,
  restored,
  Single,
} from './support/fixtures.js';
import {
  appendSuccess,
  heartbeat,
  heartbeatResponse,
  timeoutNow,
  voteRequest,
} from './support/messages.js';

const three = configuration([1, 2, 3]);
/**
 * The length of a lease grant: 16 ticks of leader stickiness, minus 4 that may fire in a burst, at
 * 10 ms per tick.
 */
const promisedMs = 120;

describe('a lease grant', () => {
  const voter = (members = three, mayHavePromised = false): Single => {
    const node = new Single(raftConfig(1), { ...restored(members), mayHavePromised });
    node.raft.allowLeases(0);
    return node;
  };
  const promised = (): Single => {
    const node = voter();
    const beat = { ...heartbeat(1), readRound: 1 };
    expect(ofKind(node.step(beat), 'heartbeatResponse')).toMatchObject([{ promisedMs }]);
    return node;
  };
  const grants = (node: Single, request: Partial<RequestVoteRequest> = {}): boolean => {
    const term = node.raft.status().currentTerm + 1;
    const responses = node.step(voteRequest(term, { from: 3, ...request }));
    return ofKind(responses, 'requestVoteResponse').some(({ voteGranted }) => voteGranted);
  };

  it('is made for a numbered heartbeat, and only while leases are allowed', () => {
    const node = promised();
    const [unnumbered] = ofKind(node.step(heartbeat(1)), 'heartbeatResponse');
    expect(unnumbered).toMatchObject({ promisedMs: 0 });
    node.raft.allowLeases(undefined);
    const [response] = ofKind(node.step({ ...heartbeat(1), readRound: 2 }), 'heartbeatResponse');
    expect(response).toMatchObject({ promisedMs: 0, readRound: 2 });
  });

  it('survives a newer term, in which the vote would be unused', () => {
    const node = promised();
    node.step(appendSuccess(3, 5, 0));
    expect(node.raft.status()).toMatchObject({ currentTerm: 5, votedFor: 0, leaderId: 0 });
    for (let ticks = 0; ticks < 16; ticks += 1) {
      expect(grants(node, { term: 5 })).toBe(false);
      expect(grants(node, { preVote: true })).toBe(false);
      node.tick();
    }
    expect(grants(node, { term: 5 })).toBe(true);
  });

  it("survives the leader's death: the voter neither votes nor campaigns", () => {
    const node = promised();
    node.raft.forgetLeader(2);
    for (let ticks = 0; ticks < 16; ticks += 1) {
      expect(grants(node)).toBe(false);
      expect(node.raft.status().role).toBe('follower');
      node.tick();
    }
    // After the grant expires, it campaigns within two heartbeats as usual.
    node.tick(8);
    expect(node.raft.status().role).toBe('preCandidate');
  });

  it('does not delay the only member that a group has ever had', () => {
    const node = voter(configuration([1]), true);
    node.tick();
    expect(node.raft.status().role).toBe('leader');
  });

  it('also binds a replica that has become the only voter', () => {
    const node = voter({ ...configuration([1]), replicaIdMax: 2 }, true);
    node.tick(15);
    expect(node.raft.status().role).toBe('follower');
    node.tick();
    expect(node.raft.status().role).toBe('leader');
  });

  it('is overridden only by a leader transfer, to this replica or another', () => {
    expect(grants(promised(), { leadershipTransfer: true })).toBe(true);
    const called = promised();
    called.step(timeoutNow(1));
    expect(called.raft.status()).toMatchObject({ role: 'candidate', currentTerm: 2 });
  });

  it('that may predate a restart is waited out', () => {
    const node = voter(three, true);
    for (let ticks = 0; ticks < 16; ticks += 1) {
      expect(grants(node)).toBe(false);
      node.tick();
    }
    expect(grants(node)).toBe(true);
    expect(grants(voter())).toBe(true);
  });
});

describe('a lease (thesis 6.4.1)', () => {
  const leader = (members = three): Single => {
    const node = new Single(raftConfig(1), restored(members));
    node.nowMs = 10000;
    node.raft.allowLeases(0);
    const others = [...members.voters, ...members.learners].slice(1);
    node.elect(members.voters.slice(1));
    for (const from of others) node.step(appendSuccess(from, 1, 1));
    return node;
  };
  /** Sends a heartbeat round at `nowMs`, and returns its number. */
  const round = (node: Single, nowMs: number): number => {
    node.nowMs = nowMs;
    const [beat] = ofKind(node.tick(4), 'heartbeatRequest');
    return beat?.readRound ?? 0;
  };
  const response = (node: Single, from: number, number: number): void => {
    node.step(heartbeatResponse(from, 1, number, 1, promisedMs));
  };
  /** Whether a read at `nowMs` is served by lease. */
  const holds = (node: Single, nowMs: number): boolean => {
    node.nowMs = nowMs;
    node.raft.readIndex(1, nowMs);
    const before = node.readys.length;
    node.settle();
    const states = node.readys.slice(before).flatMap(({ readStates }) => readStates);
    return states.some(({ by }) => by === 'lease');
  };

  it('runs from when the acknowledged round was sent, allowing for drift', () => {
    const node = leader();
    const number = round(node, 11000);
    node.nowMs = 11050;
    expect(holds(node, 11050)).toBe(false);
    response(node, 2, number);
    expect(holds(node, 11050)).toBe(true);
    expect(holds(node, 11000 + promisedMs * 0.79)).toBe(true);
    expect(holds(node, 11000 + promisedMs * 0.81)).toBe(false);
  });

  it("counts closely spaced rounds from the first one's send time", () => {
    const node = leader();
    expect(holds(node, 11000)).toBe(false);
    expect(holds(node, 11005)).toBe(false);
    const number = round(node, 11009);
    response(node, 3, number);
    expect(holds(node, 11000 + promisedMs * 0.79)).toBe(true);
    expect(holds(node, 11000 + promisedMs * 0.81)).toBe(false);
  });

  it('needs a quorum of both halves of a joint configuration', () => {
    const node = leader(configuration([1, 2, 3], { learners: [4, 5] }));
    const change = { kind: 'joint', voters: [1, 4, 5], learners: [] } as const;
    expect(changeMembers(node, change)).toBe('appended');
    expect(node.raft.status().configuration.votersOutgoing).toEqual([1, 2, 3]);
    const number = round(node, 11000);
    response(node, 5, number);
    expect(holds(node, 11010)).toBe(false);
    response(node, 2, number);
    expect(holds(node, 11010)).toBe(true);
    const next = round(node, 12000);
    response(node, 2, next);
    response(node, 3, next);
    expect(holds(node, 12010)).toBe(false);
  });

  it("is not valid before an entry of the leader's term is applied", () => {
    const node = new Single(raftConfig(1), restored(three));
    node.raft.allowLeases(0);
    node.elect([2, 3]);
    const number = round(node, 11000);
    response(node, 2, number);
    node.raft.step(appendSuccess(2, 1, 1));
    expect(node.raft.status()).toMatchObject({ ownTermCommitted: true, appliedIndex: 0 });
    expect(holds(node, 11010)).toBe(false);
    expect(holds(node, 11010)).toBe(true);
  });

  it('is abandoned for the rest of the term before TimeoutNow is sent', () => {
    const node = leader();
    response(node, 2, round(node, 11000));
    expect(holds(node, 11010)).toBe(true);
    node.raft.transferLeadership(3);
    expect(holds(node, 11010)).toBe(false);
    for (let beats = 0; beats < 10; beats += 1) response(node, 2, round(node, 11040 + beats * 40));
    expect(node.raft.status()).toMatchObject({ role: 'leader', transferTarget: 0 });
    expect(holds(node, 11410)).toBe(false);
  });

  it('counts no voter whose log lacks the entry that enabled leases', () => {
    const node = leader();
    node.raft.propose([new Uint8Array(1)]);
    node.step(appendSuccess(2, 1, 2));
    node.raft.allowLeases(2);
    const number = round(node, 11000);
    response(node, 3, number);
    expect(holds(node, 11010)).toBe(false);
    response(node, 2, number);
    expect(holds(node, 11010)).toBe(true);
    node.raft.allowLeases(undefined);
    expect(holds(node, 11010)).toBe(false);
  });
});
