// R26, R45: whom a leader chooses to vote. Method: what the core tells of its peers is written by
// the test; which step follows from whom is in membership-plan.test.ts.
import { expect, it } from '@jest/globals';
import { nextMembershipStep } from '../../src/membership/membership.js';

type View = Parameters<typeof nextMembershipStep>[0];

const node = (replicaId: number, leaving = false) => ({
  replicaId,
  leaving,
  nodeId: `n${replicaId}`,
  nodeUid: `u${replicaId}`,
  clientAddress: '',
  raftAddress: '',
  cordoned: false,
  zone: '',
  formatVersionMax: 1,
});

it('a learner that the core would refuse is not chosen while another may vote', () => {
  const configuration = {
    voters: [1, 2, 3],
    votersOutgoing: [],
    learners: [4, 5],
    replicaIdMax: 5,
  };
  const peers = [2, 3, 4, 5].map((replicaId) => ({ replicaId, state: 'replicate' }));
  const raft = {
    status: () => ({ configuration, configurationIndex: 1, commitIndex: 1, transferTarget: 0 }),
    ablePeers: () => peers,
    // Replica 4 is able to serve, and steadily behind the log.
    mayVote: (replicaId: number) => replicaId !== 4,
  };
  const store = { settings: () => ({ replicationFactor: 3 }) };
  const leader = { isSettled: true, replicaId: 1, raft, store } as unknown as View;
  const nodes = [node(1), node(2), node(3, true), node(4), node(5)];
  const step = nextMembershipStep(leader, nodes, { foundingFactor: 3, held: new Set() });
  expect(step).toMatchObject({ change: { kind: 'joint', voters: [1, 2, 5] } });
});
