// Leader transfers must not interfere with replica moves. Node a leads two groups whose other voter
// is on node b, and runs two rebalance checks. Node b is down at the first.
import { describe, expect, it } from '@jest/globals';
import { LeaderRebalancer } from '../../src/placement/leader-rebalancer.js';

interface World {
  readonly isCordoned?: boolean;
  /** The node to which a replica of group 1 is moving from node c. */
  readonly movesTo?: string;
  readonly isSending?: boolean;
  /** Node b's, at the second check. The commit index is 100 at the first, and then 200. */
  readonly appliedIndex?: number;
  readonly nextKeyGroups?: string;
  /** How long node b and a learner take to acknowledge entries. */
  readonly ackTicks?: number;
  readonly learnerAckTicks?: number;
}

/** Returns the groups whose leadership is transferred. */
function transferred(world: World): number[] {
  const { isCordoned = false, isSending = false, movesTo, nextKeyGroups = '' } = world;
  const { appliedIndex = 100, learnerAckTicks = 1 } = world;
  let commitIndex = 100;
  const handed: number[] = [];
  const [a, b] = [{ nodeUid: 'a', cordoned: isCordoned }, { nodeUid: 'b' }];
  const peers = {
    byReplica: ({ replicaId }: { replicaId: number }) => (replicaId === 1 ? a : b),
    others: () => [{ ...b, replicas: [1, 2].map((group) => ({ group, replicaId: 2 })) }],
  };
  const voter = { replicaId: 2, learner: false, appliedIndex, ackTicks: world.ackTicks ?? 1 };
  const learner = { replicaId: 9, learner: true, appliedIndex, ackTicks: learnerAckTicks };
  const replicaOf = (group: number) => ({
    isSettled: group > 0,
    raft: {
      status: () => ({ commitIndex, progress: [{ state: isSending ? 'snapshot' : 'replicate' }] }),
      ablePeers: () => (commitIndex > 100 ? [voter, learner] : []),
      transferLeadership: () => handed.push(group),
    },
  });
  const parts = { self: 1, slowSyncTicks: 100, peers, replicaOf, leaderOf: () => a };
  const placement = [
    { group: 1, replicaId: 2, nodeUid: 'b', leaving: false },
    { group: 1, replicaId: 3, nodeUid: 'c', leaving: movesTo !== undefined },
    ...(movesTo === undefined ? [] : [{ group: 1, replicaId: 9, nodeUid: movesTo }]),
  ];
  const meta = {
    groups: () => ({ count: 3, later: [] }),
    placement: () => placement,
    settings: () => ({ nextKeyGroups }),
  };
  const rebalancer = new LeaderRebalancer(parts);
  for (commitIndex of [100, 200]) rebalancer.evaluate(meta);
  return handed;
}

describe('a node that leads more groups than others', () => {
  it('transfers one, even while a replica moves to a third node', () => {
    expect([transferred({}), transferred({ movesTo: 'd' })]).toEqual([[1], [1]]);
  });

  it.each([
    { movesTo: 'b' },
    { isSending: true },
    { nextKeyGroups: 'a*' },
    { appliedIndex: 99 },
    { ackTicks: 80 },
    { ackTicks: 150, learnerAckTicks: 150 },
  ])('waits with %j, unless cordoned', (world) => {
    expect([transferred(world), transferred({ ...world, isCordoned: true })]).toEqual([[], [1]]);
  });
});
