// When a replica accepts messages from peers that are not in its log.
import { describe, expect, it } from '@jest/globals';
import { configuration, entry, raftConfig, restored, Single } from './support/fixtures.js';
import { appendRequest, heartbeat, voteRequest } from './support/messages.js';

const outsider = 9;
/** Two of the longest election timeouts. */
const waitTicks = 64;

function follower(): Single {
  const node = new Single(raftConfig(1), restored(configuration([1, 2, 3]), [1]));
  node.raft.setMayCampaign(false);
  node.step(heartbeat(1, { from: 2 }));
  return node;
}

describe('an unknown peer', () => {
  it('is accepted after two election timeouts without a leader', () => {
    const node = follower();
    const claim = heartbeat(7, { from: outsider });
    node.tick(waitTicks - 1);
    expect(node.step(claim)).toEqual([]);
    expect(node.raft.status()).toMatchObject({ currentTerm: 1 });
    node.tick();
    expect(node.step(claim)).toHaveLength(1);
    expect(node.raft.status()).toMatchObject({ currentTerm: 7, leaderId: outsider });
  });

  it('gets no vote before that, even if it claims a leader transfer', () => {
    const node = follower();
    const wish = { from: outsider, leadershipTransfer: true, lastLogIndex: 9, lastLogTerm: 9 };
    expect(node.step(voteRequest(7, wish))).toEqual([]);
    expect(node.raft.status()).toMatchObject({ currentTerm: 1, votedFor: 0 });
  });

  it('that has become leader stays accepted, whichever peers appear', () => {
    const node = follower();
    node.tick(waitTicks);
    node.step(heartbeat(7, { from: outsider }));
    node.step(appendRequest(1, 1, [entry(2, 7)], { from: outsider }));
    node.step(heartbeat(8, { from: outsider + 1 }));
    expect(node.raft.status()).toMatchObject({ lastIndex: 2, currentTerm: 7, leaderId: outsider });
  });

  it('cannot depose a leader that has a quorum', () => {
    const node = new Single(raftConfig(1), restored(configuration([1, 2, 3]), [1]));
    node.elect([2, 3]);
    node.step(heartbeat(7, { from: outsider }));
    expect(node.raft.status()).toMatchObject({ role: 'leader', currentTerm: 2 });
  });

  it('is accepted immediately by a replica with an empty log', () => {
    const node = new Single(raftConfig(7), restored(configuration([1, 2, 3])));
    node.step({ ...heartbeat(3, { from: outsider }), to: 7 });
    expect(node.raft.status()).toMatchObject({ currentTerm: 3, leaderId: outsider });
  });
});
