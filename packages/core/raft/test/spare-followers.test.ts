import { describe, expect, it } from '@jest/globals';
import type { Message } from '../src/types.js';
import { configuration, ofKind, raftConfig, restored, Single } from './support/fixtures.js';
import { appendSuccess, heartbeat, heartbeatResponse } from './support/messages.js';

function leader(voters = [1, 2, 3]): Single {
  const room = { inflightAppendsMax: 99, inflightBytesMax: 1e6, tailBytesMax: 1e6 };
  const config = raftConfig(1, { ...room, heartbeatTicks: 4, spareMessagesMax: 2 });
  const node = new Single(config, restored(configuration(voters)));
  node.elect(voters.slice(1));
  for (const from of voters.slice(1)) node.step(appendSuccess(from, 1, 1));
  return node;
}

const receivers = (messages: readonly Message[]): string => messages.map(({ to }) => to).join('');

/**
 * Proposes one entry, which the given followers acknowledge. Returns the followers it was sent to.
 */
function write(node: Single, responding: readonly number[], bytes = 1): string {
  node.raft.propose([new Uint8Array(bytes)]);
  const sent = receivers(node.settle());
  for (const from of responding) node.step(appendSuccess(from, 1, node.raft.status().lastIndex));
  return sent;
}

function read(node: Single, responding: readonly number[]): string {
  node.raft.readIndex(7, 0);
  const requested = ofKind(node.settle(), 'heartbeatRequest');
  for (const from of responding) node.step(heartbeatResponse(from, 1, requested[0]?.readRound));
  return receivers(requested);
}

const four = (step: () => string): string[] => Array.from({ length: 4 }, step);

describe('a follower that the quorum does not need', () => {
  it("gets a tick's first entries immediately, and the rest at the next tick", () => {
    const node = leader();
    expect(four(() => write(node, [2]))).toEqual(['23', '23', '2', '2']);
    expect(node.tick()).toMatchObject([{ to: 3, entries: [{ index: 4 }, { index: 5 }] }]);
    expect(node.tick()).toEqual([]);
  });

  it('replaces a follower that stops responding, after one tick', () => {
    const node = leader();
    four(() => write(node, [2]));
    write(node, []);
    expect(receivers(node.tick())).toBe('3');
    node.step(appendSuccess(3, 1, 6));
    expect(node.raft.status().commitIndex).toBe(6);
    expect(four(() => write(node, [3]))).toEqual(['23', '23', '3', '3']);
  });

  it('is one of two among five voters', () => {
    const node = leader([1, 2, 3, 4, 5]);
    expect(four(() => write(node, [3, 5])).at(-1)).toBe('35');
  });

  it('is not made to wait once many bytes are pending', () => {
    const node = leader();
    four(() => write(node, [2]));
    write(node, [2], 70_000);
    expect(write(node, [])).toContain('3');
  });

  it('is not made to wait during a membership change', () => {
    const node = leader();
    four(() => write(node, [2]));
    const { configurationIndex } = node.raft.status();
    node.raft.changeMembership({ kind: 'addLearner', replicaId: 4 }, configurationIndex);
    expect(receivers(node.settle())).toContain('3');
  });

  it('gets its pending entries immediately if it is the transfer target', () => {
    const node = leader();
    four(() => write(node, [2]));
    expect(node.raft.transferLeadership(3)).toBe('started');
    expect(receivers(node.settle())).toBe('3');
  });

  it('gets its pending entries immediately if their commit is announced', () => {
    const node = leader();
    four(() => write(node, [2]));
    node.raft.announceCommit();
    expect(node.settle()).toMatchObject([
      { to: 2, prevLogIndex: 5, leaderCommit: 5, entries: [] },
      { to: 3, prevLogIndex: 3, leaderCommit: 5, entries: [{ index: 4 }, { index: 5 }] },
    ]);
    expect(write(node, [2])).toBe('2');
  });

  it('is told of an announced commit once, and before it has acknowledged the entry', () => {
    const node = leader();
    write(node, [2]);
    node.raft.announceCommit();
    expect(node.settle().at(-1)).toMatchObject({ to: 3, prevLogIndex: 2, leaderCommit: 2 });
    node.raft.announceCommit();
    expect(node.settle()).toEqual([]);
  });

  it('gets no message of its own for an announced commit that new entries carry', () => {
    const node = leader();
    write(node, [2]);
    node.raft.announceCommit();
    expect(write(node, [])).toBe('23');
  });

  it("gets a tick's first read rounds, and the last round at the next tick", () => {
    const node = leader();
    expect(four(() => read(node, [3]))).toEqual(['23', '23', '3', '3']);
    expect(node.tick()).toMatchObject([{ to: 2, readRound: 4 }]);
    expect(node.tick()).toEqual([]);
  });

  it('is sent a still unconfirmed read round at the next tick', () => {
    const node = leader();
    four(() => read(node, [3]));
    read(node, []);
    expect(node.tick()).toMatchObject([{ to: 2, readRound: 5 }]);
    node.step(heartbeatResponse(2, 1, 5));
    expect(node.readys.flatMap(({ readStates }) => readStates)).toHaveLength(5);
  });

  it.each([1, 2, 3, 4, 5])('makes the other one campaign when it cannot win (seed %i)', (seed) => {
    const entries = [{ term: 1, index: 1, kind: 'noop', data: new Uint8Array(0) } as const];
    const blank = restored(configuration([1, 2, 3]));
    const state = { ...blank, entries, hardState: { ...blank.hardState, currentTerm: 1 } };
    const other = new Single(raftConfig(1, { heartbeatTicks: 4, seed }), state);
    other.step(heartbeat(1, { from: 2 }));
    other.raft.forgetLeader(2);
    const requested = { from: 3, to: 1, term: 2, lastLogIndex: 0, lastLogTerm: 0 };
    const campaigns = four(() => {
      other.step({
        kind: 'requestVoteRequest',
        preVote: true,
        leadershipTransfer: false,
        ...requested,
      });
      return receivers(other.tick());
    });
    expect(campaigns).toEqual(['23', '', '', '']);
  });
});
