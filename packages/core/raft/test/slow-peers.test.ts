// Peers that are slow all the time delay elections and transfers, but never prevent them.
import { describe, expect, it } from '@jest/globals';
import { Random } from '../src/random.js';
import { configuration, grant, ofKind, raftConfig, restored, Single } from './support/fixtures.js';
import {
  appendSuccess,
  heartbeat,
  heartbeatResponse,
  voteRequest,
  voteResponse,
} from './support/messages.js';

const TICKS_MAX = 5_000;

/** The adaptive timeout is off, so that it hides nothing. */
const replica = (voters = [1, 2, 3], id = 1): Single =>
  new Single(raftConfig(id, { electionTicksLimit: 32 }), restored(configuration(voters)));
const roleOf = (node: Single): string => node.raft.status().role;

/** Wins a pre-vote with the grant of replica 2. */
function campaign(node: Single): Single {
  while (roleOf(node) !== 'preCandidate') ticksInRole(node);
  node.step(grant(2, 1, node.raft.status().currentTerm, true));
  return node;
}

/** Counts the ticks for which the replica keeps its role. */
function ticksInRole(node: Single): number {
  const role = roleOf(node);
  let ticks = 0;
  for (; roleOf(node) === role && ticks < TICKS_MAX; ticks += 1) node.tick();
  expect(ticks).toBeLessThan(TICKS_MAX);
  return ticks;
}

describe('a pre-candidate', () => {
  it('counts grants that arrive in different rounds', () => {
    const node = campaign(replica([1, 2, 3, 4, 5]));
    node.tick(50);
    node.step(grant(3, 1, 0, true));
    expect(roleOf(node)).toBe('candidate');
  });

  it('does not count a grant that its voter has withdrawn', () => {
    const node = campaign(replica([1, 2, 3, 4, 5]));
    node.step(voteResponse(2, 0, { preVote: true, requestTerm: 1, voteGranted: false }));
    node.step(grant(3, 1, 0, true));
    expect(roleOf(node)).toBe('preCandidate');
  });
});

it('after a split vote on slow links, the higher id denies its rival for a round trip', () => {
  const node = replica([1, 2, 3], 3);
  const grantsRival = (): unknown => {
    const messages = node.step(voteRequest(2, { from: 2, to: 3, preVote: true }));
    return ofKind(messages, 'requestVoteResponse')[0]?.voteGranted;
  };
  node.tickToPreVote();
  node.tick(100);
  node.step(grant(2, 3, 0, true));
  ticksInRole(node);
  node.tick(100);
  expect(grantsRival()).toBe(false);
  node.tick(110);
  expect(grantsRival()).toBe(true);
});

it('a voter grants no pre-vote that could overtake its vote', () => {
  const voter = replica([1, 2, 3], 2);
  const preVote = voteRequest(2, { from: 1, to: 2, preVote: true });
  voter.raft.step(voteRequest(1, { from: 1, to: 2 }));
  const responses = (): unknown[] =>
    ofKind(voter.step(preVote), 'requestVoteResponse').map((one) => [one.preVote, one.voteGranted]);
  expect(responses()).toEqual([[false, true]]);
  expect(responses()).toEqual([[true, true]]);
});

describe('a candidate', () => {
  it('is elected by a vote that arrives after its timeout', () => {
    const node = campaign(replica());
    node.tick(500);
    expect(roleOf(node)).toBe('preCandidate');
    node.step(grant(2, 1, 1, false));
    expect(node.raft.status()).toMatchObject({ role: 'leader', currentTerm: 1 });
  });

  it('does not add late votes to pre-votes', () => {
    const node = campaign(replica([1, 2, 3, 4, 5]));
    node.step(grant(3, 1, 0, true));
    node.tick(50);
    node.step(grant(2, 1, 1, true));
    node.step(grant(3, 1, 1, false));
    expect(node.raft.status()).toMatchObject({ role: 'preCandidate', currentTerm: 1 });
  });

  it('keeps its voter from campaigning while its own vote is synced', () => {
    const [node, voter] = [replica(), replica([1, 2, 3], 2)];
    node.tickToPreVote();
    node.raft.step(grant(2, 1, 0, true));
    for (let ticks = 0; ticks < 300; ticks += 1) {
      for (const message of node.take().messages) if (message.to === 2) voter.step(message);
      node.raft.tick();
      voter.tick();
      expect(roleOf(voter)).toBe('follower');
    }
  });

  it('releases its voters once its host forbids it to campaign', () => {
    const node = campaign(replica());
    node.raft.setMayCampaign(false);
    expect(ofKind(node.tick(16), 'requestVoteRequest')).toEqual([]);
  });

  it('doubles its timeout after each election that timed out, until it knows a leader', () => {
    const node = replica();
    for (const factor of [1, 2, 4, 8]) {
      const ticks = ticksInRole(campaign(node));
      expect(ticks).toBeGreaterThanOrEqual(20 * factor);
      expect(ticks).toBeLessThanOrEqual(32 * factor);
    }
    node.step(voteRequest(5, { from: 3 }));
    expect(ticksInRole(node)).toBeLessThanOrEqual(32);
    node.step(heartbeat(5, { from: 3 }));
    expect(ticksInRole(campaign(node))).toBeLessThanOrEqual(32);
  });
});

describe('a leader', () => {
  const elected = (node: Single, afterTicks = 0): Single => {
    campaign(node).tick(afterTicks);
    node.step(grant(2, 1, node.raft.status().currentTerm, false));
    return node;
  };

  it('waits for early responses twice as long as its election took', () => {
    expect(ticksInRole(elected(replica(), 300))).toBeGreaterThanOrEqual(600);
    const node = elected(replica(), 300);
    for (let left = 600; left > 0; left -= 1) {
      node.tick();
      node.step(heartbeatResponse(2, 1));
      node.step(heartbeatResponse(3, 1));
    }
    expect(ticksInRole(node)).toBe(32);
  });

  it('stays in office if its followers stall for no longer than its election took', () => {
    const random = new Random(1);
    let quickStarts = 0;
    for (let run = 0; run < 20; run += 1) {
      const [stallTicks, freeTicks] = [random.between(40, 400), random.between(1, 10)];
      const node = elected(replica(), random.between(stallTicks, 3 * stallTicks));
      // A follower votes while it runs, and may respond again before its next stall.
      const firstTick = random.between(0, freeTicks);
      if (firstTick < freeTicks) quickStarts += 1;
      for (let tick = firstTick; tick < 6 * stallTicks; tick += 1) {
        if (tick % (freeTicks + stallTicks) < freeTicks) node.step(heartbeatResponse(2, 1));
        node.tick();
      }
      expect({ stallTicks, role: roleOf(node) }).toEqual({ stallTicks, role: 'leader' });
    }
    expect(quickStarts).toBeGreaterThan(5);
  });

  it('remembers a late quorum for as long as it has no leader', () => {
    const node = replica();
    for (const ticksMin of [32, 64, 128]) {
      expect(ticksInRole(elected(node))).toBeGreaterThanOrEqual(ticksMin);
      node.step(heartbeatResponse(2, node.raft.status().currentTerm));
      node.tick(3_000);
    }
  });

  it('waits twice as long after stepping down for a quorum that was only late', () => {
    const node = replica();
    for (const ticksMin of [32, 64, 128, 256]) {
      expect(ticksInRole(elected(node))).toBeGreaterThanOrEqual(ticksMin);
      node.step(heartbeatResponse(2, node.raft.status().currentTerm));
    }
  });

  it('waits no longer after stepping down for a quorum that was gone', () => {
    const node = replica();
    for (let terms = 0; terms < 4; terms += 1) expect(ticksInRole(elected(node))).toBe(32);
  });

  it('learns that one follower is slow from its gaps, but not from one outage', () => {
    const node = elected(replica());
    const mayTransferAfter = (ticks: number): boolean => {
      node.step(heartbeatResponse(3, 1, 0, 1));
      for (let left = ticks; left > 0; left -= 1) {
        node.tick();
        node.step(heartbeatResponse(2, 1));
      }
      return node.raft.ablePeers().some(({ replicaId }) => replicaId === 3);
    };
    const answers = Array.from({ length: 8 }, () => mayTransferAfter(300));
    expect(answers.slice(0, 2)).toEqual([false, false]);
    expect(answers.at(-1)).toBe(true);
  });

  it('gives a slow target the time of its acknowledgements, unless it falls silent', () => {
    const transferTicks = (responding: number, appends = 1): number => {
      const node = elected(replica());
      const beat = (from: number): void => {
        node.tick();
        node.step(heartbeatResponse(from, 1));
      };
      node.step(appendSuccess(2, 1, 1));
      for (let last = 1; last < 9 * appends; last += appends) {
        for (let sent = 0; sent < appends; sent += 1) {
          node.raft.propose([new Uint8Array(1)]);
          node.step(heartbeatResponse(2, 1));
          for (let left = 100 / appends; left > 0; left -= 1) beat(2);
        }
        for (let at = 1; at <= appends; at += 1) node.step(appendSuccess(2, 1, last + at));
      }
      expect(node.raft.transferLeadership(2)).toBe('started');
      let ticks = 0;
      for (; node.raft.status().handingOver; ticks += 1) beat(responding);
      return ticks;
    };
    expect(transferTicks(2)).toBe(32 + 3 * 100);
    // One sync of the target releases the acknowledgements of several appends.
    expect(transferTicks(2, 2)).toBe(32 + 3 * 100);
    expect(transferTicks(3)).toBe(32);
  });

  it('keeps a change of voters pending while older responses still arrive', () => {
    const node = elected(replica());
    node.step(appendSuccess(2, 1, 1));
    const { configurationIndex } = node.raft.status();
    node.raft.changeMembership({ kind: 'removeVoter', replicaId: 3 }, configurationIndex);
    const [{ readRound = 0 } = {}] = ofKind(node.settle(), 'heartbeatRequest');
    for (let left = 100; left > 0; left -= 1) {
      node.tick();
      node.step(heartbeatResponse(2, 1));
    }
    node.step(heartbeatResponse(2, 1, readRound));
    expect(node.raft.status().configuration.voters).toEqual([1, 2]);
  });

  it('does not take an idle or absent follower for one with a slow disk', () => {
    const node = elected(replica());
    const pass = (ticks: number): void => {
      for (let left = ticks; left > 0; left -= 1) {
        node.tick();
        node.step(heartbeatResponse(2, 1));
      }
    };
    for (let index = 1; index < 9; index += 1) {
      node.step(appendSuccess(2, 1, index));
      pass(500);
      node.raft.propose([new Uint8Array(1)]);
      node.settle();
    }
    node.step(appendSuccess(3, 1, 9));
    const [idle, absent] = node.raft.status().progress.map(({ ackTicks }) => ackTicks);
    expect(idle).toBeLessThanOrEqual(1);
    expect(absent).toBe(8);
  });
});

it('a tick after which messages may be unread starts no campaign, and ends none', () => {
  const node = replica();
  for (let ticks = 0; ticks < 100; ticks += 1) node.raft.tick(false, true);
  expect(roleOf(node)).toBe('follower');
  node.tick();
  node.raft.tick(false, true);
  expect(roleOf(node)).toBe('preCandidate');
});
