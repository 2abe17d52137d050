// Election timeouts grow while messages from live replicas arrive late.
import { describe, expect, it } from '@jest/globals';
import { configuration, ofKind, raftConfig, restored, Single } from './support/fixtures.js';
import { heartbeat, heartbeatResponse, voteRequest } from './support/messages.js';

const members = configuration([1, 2, 3]);
const replica = (): Single => new Single(raftConfig(1), restored(members));
const patience = (node: Single): number => node.raft.status().patienceTicks;
/** The most that the election timeout can be extended by: from 32 ticks to the limit of 200. */
const timeoutTicksMax = 168;

/** A follower that hears from its leader after each of these silences, in ticks. */
function followerOf(silences: readonly number[], term = 1): Single {
  const node = replica();
  node.step(heartbeat(term));
  for (const ticks of silences) {
    node.tick(ticks);
    node.step(heartbeat(term));
  }
  return node;
}
const late = (times: number): number[] => Array.from({ length: times }, () => 16);

describe('a follower', () => {
  it('keeps its configured timeout if its leader is on time or late once', () => {
    expect(patience(followerOf(Array.from({ length: 500 }, () => 6)))).toBe(0);
    expect(patience(followerOf([4, 4, 18, 4, 4]))).toBe(0);
  });

  it('extends its timeout up to the limit if its leader is often late', () => {
    const some = patience(followerOf(late(3)));
    expect(some).toBeGreaterThan(32);
    expect(some).toBeLessThan(timeoutTicksMax);
    const node = followerOf(late(50));
    expect(patience(node)).toBe(timeoutTicksMax);
    node.tick(20 + timeoutTicksMax - 5);
    expect(node.raft.status().role).toBe('follower');
    node.tick(12 + 5);
    expect(node.raft.status().role).toBe('preCandidate');
  });

  it('counts all of its stalls but the last, and only against the extension', () => {
    const node = followerOf(late(50));
    const isGrantedAfter = (stalls: readonly number[], ticks: number): unknown => {
      node.step(heartbeat(1));
      // This stall preceded the heartbeat.
      node.raft.reportStall(1_000);
      node.tick(1);
      for (const dropped of stalls) node.raft.reportStall(dropped);
      node.tick(ticks);
      const request = voteRequest(2, { from: 3, preVote: true });
      return ofKind(node.step(request), 'requestVoteResponse')[0]?.voteGranted;
    };
    expect(isGrantedAfter([1_000], 17)).toBe(false);
    expect(isGrantedAfter([1_000], 17)).toBe(false);
    expect(isGrantedAfter([1_000, 1_000, 1_000], 10)).toBe(false);
    expect(isGrantedAfter([1_000, 1_000], 17)).toBe(true);
  });

  it('extends stickiness equally, so a follower that times out cannot win', () => {
    const node = followerOf(late(50));
    const query = (): unknown => {
      const request = voteRequest(2, { from: 3, preVote: true });
      return ofKind(node.step(request), 'requestVoteResponse')[0]?.voteGranted;
    };
    // The extension decays while the follower waits.
    node.tick(150);
    expect(query()).toBe(false);
    node.tick(16 + timeoutTicksMax - 150);
    expect(query()).toBe(true);
  });

  it("does not adapt to a leader's failure or to an outage", () => {
    const node = followerOf([]);
    for (let term = 2; term < 20; term += 1) {
      node.tick(19);
      node.step(heartbeat(term));
    }
    expect(patience(node)).toBe(0);
    expect(patience(followerOf([3_000, 3_000]))).toBe(0);
  });

  it('returns to its configured timeout within 30 s', () => {
    const node = followerOf(late(50));
    for (let ticks = 0; ticks < 3_000; ticks += 4) {
      node.tick(4);
      node.step(heartbeat(1));
    }
    expect(patience(node)).toBe(0);
  });
});

describe('a leader', () => {
  const leaderOf = (silences: readonly number[], responding: readonly number[]): Single => {
    const node = replica();
    node.elect([2, 3]);
    for (const ticks of silences) {
      node.tick(ticks);
      for (const from of responding) node.step(heartbeatResponse(from, 1));
    }
    return node;
  };

  it('whose quorum is often late waits longer before stepping down', () => {
    const node = leaderOf(late(50), [2, 3]);
    node.tick(150);
    expect(node.raft.status().role).toBe('leader');
    node.tick(32 + timeoutTicksMax - 150);
    expect(node.raft.status().role).not.toBe('leader');
  });

  it('ignores one slow follower while the others are on time', () => {
    const node = replica();
    node.elect([2, 3]);
    for (let turn = 1; turn < 500; turn += 1) {
      node.tick(4);
      node.step(heartbeatResponse(2, 1));
      if (turn % 5 === 0) node.step(heartbeatResponse(3, 1));
    }
    expect(patience(node)).toBe(0);
  });
});
