// Table-driven tests of the membership planner.
import { describe, expect, it } from '@jest/globals';
import { targetVoters } from '../../src/context/redundancy.js';
import { nodeToDrop, planMembership } from '../../src/membership/membership-plan.js';

interface Given {
  readonly nodes: readonly number[];
  readonly leaving?: readonly number[];
  readonly cordoned?: readonly number[];
  /** The zone of each replica, by replica id. */
  readonly zones?: Readonly<Record<number, string>>;
  readonly voters: readonly number[];
  readonly outgoing?: readonly number[];
  readonly learners?: readonly number[];
  readonly caughtUp?: readonly number[];
  readonly factor?: number;
  readonly idMax?: number;
  readonly demotes?: boolean;
  readonly held?: readonly number[];
  readonly colocated?: readonly number[];
}

function plan(given: Given): ReturnType<typeof planMembership> {
  const { nodes, voters, outgoing = [], learners = [], caughtUp, factor = 3 } = given;
  const { leaving = [], cordoned = [], zones = {} } = given;
  const { demotes = true, idMax = Math.max(...voters, ...learners) } = given;
  return planMembership({
    self: 1,
    nodes: nodes.map((replicaId) => ({
      replicaId,
      leaving: leaving.includes(replicaId),
      cordoned: cordoned.includes(replicaId),
      zone: zones[replicaId] ?? '',
    })),
    configuration: { voters, votersOutgoing: outgoing, learners, replicaIdMax: idMax },
    replicationFactor: factor,
    demotes,
    held: new Set(given.held ?? []),
    colocated: given.colocated,
    caughtUp: new Set(caughtUp ?? nodes),
  });
}

function joint(voters: readonly number[], learners: readonly number[] = []): unknown {
  return { kind: 'change', change: { kind: 'joint', voters, learners } };
}

describe('the target number of voters', () => {
  it.each([
    [3, 1, 1],
    [3, 2, 1],
    [3, 3, 3],
    [3, 4, 3],
    [5, 4, 3],
    [5, 5, 5],
    [4, 9, 3],
    [1, 9, 1],
  ])('with factor %i and %i nodes is %i', (factor, nodes, target) => {
    expect(targetVoters(factor, nodes)).toBe(target);
  });
});

describe('the next membership step', () => {
  it('is none if membership is correct or a joint change is in progress', () => {
    expect(plan({ nodes: [1, 2, 3], voters: [1, 2, 3] })).toBeUndefined();
    const half = { nodes: [1, 2, 3, 4], voters: [1, 2, 4], outgoing: [1, 2, 3] };
    expect(plan(half)).toBeUndefined();
  });

  it('admits a node as a learner', () => {
    expect(plan({ nodes: [1, 4], voters: [1] })).toEqual({
      kind: 'change',
      change: { kind: 'addLearner', replicaId: 4 },
    });
  });

  it('keeps a lone second node a learner', () => {
    expect(plan({ nodes: [1, 4], voters: [1], learners: [4] })).toBeUndefined();
  });

  it('promotes two learners together, 1 to 3', () => {
    const given = { nodes: [1, 4, 5], voters: [1], learners: [4, 5] };
    expect(plan(given)).toEqual(joint([1, 4, 5]));
    expect(plan({ ...given, caughtUp: [1, 4] })).toBeUndefined();
  });

  it('promotes one learner, 2 to 3', () => {
    const given = { nodes: [1, 2, 5], voters: [1, 2], learners: [5] };
    expect(plan(given)).toEqual(joint([1, 2, 5]));
  });

  it('promotes to 5 only if the replication factor allows it', () => {
    const given = { nodes: [1, 2, 3, 4, 5], voters: [1, 2, 3], learners: [4, 5] };
    expect(plan(given)).toBeUndefined();
    expect(plan({ ...given, factor: 5 })).toEqual(joint([1, 2, 3, 4, 5]));
  });

  it('keeps a node beyond the replication factor as a learner', () => {
    expect(plan({ nodes: [1, 2, 3, 4], voters: [1, 2, 3], learners: [4] })).toBeUndefined();
  });

  it('demotes voters after the factor is lowered, but never the leader', () => {
    const given = { nodes: [1, 2, 3, 4, 5], voters: [5, 4, 3, 2, 1], learners: [] };
    expect(plan(given)).toEqual(joint([3, 2, 1], [5, 4]));
    expect(plan({ ...given, factor: 4 })).toEqual(joint([3, 2, 1], [5, 4]));
    expect(plan({ ...given, factor: 1 })).toEqual(joint([1], [5, 4, 3, 2]));
    expect(plan({ ...given, factor: 5 })).toBeUndefined();
    expect(plan({ ...given, demotes: false })).toBeUndefined();
  });

  it('demotes unresponsive voters first, and keeps a responsive quorum', () => {
    const given = { nodes: [1, 2, 3, 4, 5], voters: [1, 2, 3, 4, 5] };
    expect(plan({ ...given, caughtUp: [1, 4, 5] })).toEqual(joint([1, 4, 5], [2, 3]));
    expect(plan({ ...given, caughtUp: [1, 4] })).toEqual(joint([1, 2, 4], [3, 5]));
    expect(plan({ ...given, caughtUp: [1] })).toBeUndefined();
  });

  it('removes a leaving voter directly if there is no replacement', () => {
    expect(plan({ nodes: [1, 2, 3], leaving: [3], voters: [1, 2, 3] })).toEqual({
      kind: 'change',
      change: { kind: 'removeVoter', replicaId: 3 },
    });
  });

  it('never removes a responsive voter that the quorum needs', () => {
    const given = { nodes: [1, 2, 3], leaving: [2], voters: [1, 2, 3], caughtUp: [1, 2] };
    expect(plan(given)).toBeUndefined();
    const remove = { kind: 'change', change: { kind: 'removeVoter', replicaId: 3 } };
    expect(plan({ ...given, leaving: [2, 3] })).toEqual(remove);
    expect(plan({ ...given, leaving: [3] })).toEqual(remove);
  });

  it('only demotes a leaving node while other groups need it', () => {
    const given = { nodes: [1, 2, 3, 4], leaving: [3], voters: [1, 2, 3], held: [3] };
    expect(plan({ ...given, nodes: [1, 2, 3] })).toEqual(joint([1, 2], [3]));
    expect(plan({ ...given, learners: [4] })).toEqual(joint([1, 2, 4], [3]));
    const learner = { nodes: [1, 2, 3], leaving: [3], voters: [1], learners: [2, 3], idMax: 3 };
    expect(plan({ ...learner, held: [3], caughtUp: [1, 3] })).toBeUndefined();
    expect(plan(learner)).toEqual({
      kind: 'change',
      change: { kind: 'removeLearner', replicaId: 3 },
    });
  });

  it('swaps a leaving voter with a learner once the learner has caught up', () => {
    const given = { nodes: [1, 2, 3, 4], leaving: [3], voters: [1, 2, 3], learners: [4] };
    expect(plan(given)).toEqual(joint([1, 2, 4]));
    expect(plan({ ...given, caughtUp: [1, 2, 3] })).toBeUndefined();
    // A failed voter does not block the swap: with the replacement, two of three voters respond.
    expect(plan({ ...given, caughtUp: [1, 3, 4] })).toEqual(joint([1, 2, 4]));
  });

  it('transfers leadership if the leader leaves, never to a leaving node', () => {
    const given = { nodes: [1, 2, 3], leaving: [1], voters: [1, 2, 3] };
    expect(plan({ ...given, caughtUp: [1, 3] })).toEqual({ kind: 'transfer', to: 3 });
    expect(plan({ ...given, caughtUp: [1] })).toBeUndefined();
    expect(plan({ ...given, leaving: [1, 2] })).toEqual({
      kind: 'change',
      change: { kind: 'removeVoter', replicaId: 2 },
    });
  });

  it('swaps a lone voter with a learner, and never removes the last one', () => {
    const given = { nodes: [1, 4], leaving: [1], voters: [1], learners: [4] };
    expect(plan(given)).toEqual(joint([4]));
    expect(plan({ nodes: [1], leaving: [1], voters: [1] })).toBeUndefined();
  });

  it('removes a leaving learner', () => {
    const given = { nodes: [1, 2, 3, 4], leaving: [4], voters: [1, 2, 3], learners: [4] };
    expect(plan(given)).toEqual({
      kind: 'change',
      change: { kind: 'removeLearner', replicaId: 4 },
    });
    expect(plan({ ...given, learners: [], idMax: 4 })).toBeUndefined();
  });

  it('adds nodes in id order, even leaving ones, so each removal is recorded', () => {
    const add = { kind: 'change', change: { kind: 'addLearner', replicaId: 4 } };
    expect(plan({ nodes: [1, 5, 4], voters: [1] })).toEqual(add);
    expect(plan({ nodes: [1, 5, 4], leaving: [4], voters: [1] })).toEqual(add);
  });
});

describe('a cordoned node', () => {
  const four = { nodes: [1, 2, 3, 4], voters: [1, 2, 3], learners: [4] };

  it('swaps roles with a caught-up spare, so the voter count never drops', () => {
    expect(plan({ ...four, cordoned: [2] })).toEqual(joint([1, 3, 4], [2]));
    expect(plan({ ...four, cordoned: [2], caughtUp: [1, 2, 3] })).toBeUndefined();
    expect(plan({ ...four, cordoned: [2, 4] })).toBeUndefined();
    expect(plan({ ...four, nodes: [1, 2, 3], learners: [], cordoned: [2] })).toBeUndefined();
    const swapped = { ...four, voters: [1, 3, 4], learners: [2] };
    expect(plan({ ...swapped, cordoned: [2] })).toBeUndefined();
    expect(plan(swapped)).toBeUndefined();
  });

  it('transfers leadership first, unless it is the only voter', () => {
    expect(plan({ ...four, cordoned: [1] })).toBeUndefined();
    const two = { nodes: [1, 4], voters: [1], learners: [4], cordoned: [1] };
    expect(plan(two)).toEqual(joint([4], [1]));
  });

  it('is promoted only if there would otherwise be fewer voters', () => {
    const given = { nodes: [1, 4, 5], voters: [1], learners: [4, 5] };
    expect(plan({ ...given, cordoned: [5] })).toEqual(joint([1, 4, 5], []));
    expect(plan({ ...given, cordoned: [1, 4] })).toEqual(joint([1, 5, 4], []));
    const four = { nodes: [1, 4, 5, 6], voters: [1], learners: [4, 5, 6] };
    expect(plan({ ...four, cordoned: [4] })).toEqual(joint([1, 5, 6], [4]));
    expect(plan({ ...four, cordoned: [4], caughtUp: [1, 4, 5] })).toBeUndefined();
  });

  it('does not delay the promotion of others', () => {
    const five = { nodes: [1, 4, 5, 6, 7], voters: [1], learners: [4, 5, 6, 7], factor: 5 };
    expect(plan({ ...five, cordoned: [4] })).toEqual(joint([1, 5, 6, 7, 4], []));
    const silent = { ...five, cordoned: [4], caughtUp: [1, 5, 6, 7] };
    expect(plan(silent)).toEqual(joint([1, 5, 6], [4, 7]));
  });

  it('replaces a leaving voter only if no other node can', () => {
    const given = { nodes: [1, 2, 3, 4, 5], leaving: [3], voters: [1, 2, 3], learners: [4, 5] };
    expect(plan({ ...given, cordoned: [4] })).toEqual(joint([1, 2, 5], [4]));
    expect(plan({ ...given, cordoned: [4, 5] })).toEqual(joint([1, 2, 4], [5]));
    expect(plan({ ...given, cordoned: [4], caughtUp: [1, 2, 4] })).toEqual(joint([1, 2, 4], [5]));
  });

  it('gets leadership from a leaving leader only if no other node can', () => {
    const given = { nodes: [1, 2, 3], leaving: [1], voters: [1, 2, 3], cordoned: [2] };
    expect(plan(given)).toEqual({ kind: 'transfer', to: 3 });
    expect(plan({ ...given, caughtUp: [1, 2] })).toEqual({ kind: 'transfer', to: 2 });
  });

  it('is demoted first if there are too many voters', () => {
    const given = { nodes: [1, 2, 3, 4, 5], voters: [1, 2, 3, 4, 5], cordoned: [2, 3] };
    expect(plan(given)).toEqual(joint([1, 4, 5], [2, 3]));
  });
});

describe("a node's zone", () => {
  it('decides promotion: a zone without a voter comes first', () => {
    const given = { nodes: [1, 2, 3, 4, 5], voters: [1, 2, 3], learners: [4, 5] };
    const zones = { 1: 'a', 2: 'b', 3: 'c', 4: 'a', 5: 'c' };
    expect(plan({ ...given, zones, leaving: [3] })).toEqual(joint([1, 2, 5], [4]));
    expect(plan({ ...given, zones, cordoned: [3] })).toEqual(joint([1, 2, 5], [4, 3]));
    expect(plan({ ...given, leaving: [3] })).toEqual(joint([1, 2, 4], [5]));
  });

  it('also counts among learners that are promoted together', () => {
    const given = { nodes: [1, 4, 5, 6], voters: [1], learners: [4, 5, 6] };
    const zones = { 1: 'a', 4: 'b', 5: 'b', 6: 'c' };
    expect(plan({ ...given, zones })).toEqual(joint([1, 4, 6], [5]));
  });
});

describe('a node table that lacks some members', () => {
  it('removes none of them', () => {
    expect(plan({ nodes: [1, 2], voters: [1, 2, 9] })).toBeUndefined();
    expect(plan({ nodes: [1], voters: [1], learners: [9] })).toBeUndefined();
  });

  it('still counts them for promotion and demotion', () => {
    const learner = { nodes: [1, 2], voters: [1, 2], learners: [9], caughtUp: [1, 2, 9] };
    expect(plan(learner)).toEqual(joint([1, 2, 9]));
    const five = { nodes: [1], voters: [1, 6, 7, 8, 9], caughtUp: [1, 6, 7, 8, 9], factor: 4 };
    expect(plan(five)).toEqual(joint([1, 6, 7], [8, 9]));
  });
});

describe("a node's record", () => {
  const nodes = [1, 2, 4].map((replicaId) => ({ replicaId }));
  const group = { voters: [1, 2], votersOutgoing: [], learners: [] };

  it("is dropped once the node's removal is committed", () => {
    expect(nodeToDrop(nodes, { ...group, replicaIdMax: 4 })?.replicaId).toBe(4);
  });

  it('stays while the node has not been added to the group yet', () => {
    expect(nodeToDrop(nodes, { ...group, replicaIdMax: 2 })).toBeUndefined();
  });
});

describe('the target of a split or merge', () => {
  const two = { nodes: [1, 2], voters: [1], learners: [2], colocated: [2] };
  const four = { nodes: [1, 2, 3, 4], voters: [1, 2, 3], learners: [4], colocated: [4] };

  it("swaps a voter with its learner on the source's node", () => {
    expect(plan(two)).toEqual(joint([2], [1]));
    expect(plan(four)).toEqual(joint([1, 3, 4], [2]));
  });

  it.each([
    ['a voter is there too', { colocated: [1, 2] }],
    ['that learner lags', { caughtUp: [1] }],
    ['that learner is cordoned', { cordoned: [2] }],
  ])('keeps its voters if %s', (_, changes) => {
    expect(plan({ ...two, ...changes })).toBeUndefined();
  });
});
