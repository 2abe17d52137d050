// Leader transfers must not interfere with replica moves. Node a leads two groups whose other voter
// is on node b, and runs one rebalance check.
import { describe, expect, it } from '@jest/globals';
import { LeaderRebalancer } from '../../src/placement/leader-rebalancer.js';

type Parts = ConstructorParameters<typeof LeaderRebalancer>[0];
type Meta = Parameters<LeaderRebalancer['evaluate']>[0];

interface World {
  readonly isCordoned?: boolean;
  /** The node to which a replica of group 1 is moving from node c. */
  readonly movesTo?: string;
  readonly isSending?: boolean;
  readonly nextKeyGroups?: string;
}

/** Returns the groups whose leadership is transferred. */
function transferred(world: World): number[] {
  const { isCordoned = false, isSending = false, movesTo, nextKeyGroups = '' } = world;
  const handed: number[] = [];
  const [a, b] = [{ nodeUid: 'a', cordoned: isCordoned }, { nodeUid: 'b' }];
  const peers = {
    byReplica: ({ replicaId }: { replicaId: number }) => (replicaId === 1 ? a : b),
    others: () => [{ ...b, replicas: [1, 2].map((group) => ({ group, replicaId: 2 })) }],
  };
  const replicaOf = (group: number) => ({
    isSettled: group > 0,
    raft: {
      status: () => ({ progress: [{ state: isSending ? 'snapshot' : 'replicate' }] }),
      ablePeers: () => [{ replicaId: 2, learner: false }],
      transferLeadership: () => handed.push(group),
    },
  });
  const parts = { self: 1, peers, replicaOf, leaderOf: () => a };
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
  new LeaderRebalancer(parts as unknown as Parts).evaluate(meta as unknown as Meta);
  return handed;
}

describe('a node that leads more groups than others', () => {
  it('transfers one, even while a replica moves to a third node', () => {
    expect([transferred({}), transferred({ movesTo: 'd' })]).toEqual([[1], [1]]);
  });

  it.each([{ movesTo: 'b' }, { isSending: true }, { nextKeyGroups: 'a*' }])(
    'waits with %j, unless cordoned',
    (world) => {
      expect([transferred(world), transferred({ ...world, isCordoned: true })]).toEqual([[], [1]]);
    },
  );
});
