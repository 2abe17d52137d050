// Which learner a leader promotes, given a stubbed Raft status. The planning rules themselves are
// tested in membership-plan.test.ts.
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

it('skips a learner that the core would not promote if another qualifies', () => {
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
    // Replica 4 is responsive, but its log lags too much for the Raft core to promote it.
    mayVote: (replicaId: number) => replicaId !== 4,
  };
  const store = { settings: () => ({ replicationFactor: 3 }) };
  const leader = { isSettled: true, replicaId: 1, raft, store } as unknown as View;
  const nodes = [node(1), node(2), node(3, true), node(4), node(5)];
  const step = nextMembershipStep(leader, nodes, { initialFactor: 3, held: new Set() });
  expect(step).toMatchObject({ change: { kind: 'joint', voters: [1, 2, 5] } });
});
