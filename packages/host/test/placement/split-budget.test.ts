import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { planPlacement } from '../../src/placement/placement-plan.js';
import { finalBudget } from '../../src/placement/split-budget.js';

describe('the final budget of a new shard', () => {
  const half = (used: number) => ({ slots: 512, used });

  it.each([
    ['follows the slots if both shards fit', 100, 300, 512],
    ['is most of the free memory if the shard is large', 700, 100, 868],
    ['is little more than it uses if the rest is large', 100, 700, 156],
    ['follows the slots in an evenly filled cache', 520, 504, 512],
    ['follows the data in an unevenly filled cache', 800, 224, 800],
  ])('%s', (_, used, usedByRest, budget) => {
    expect(finalBudget(1024, half(used), half(usedByRest), true)).toBe(budget);
  });

  it('lets the data of both shards fit whenever a few slots of memory are free', () => {
    const demand = fc.record({
      slots: fc.integer({ min: 1, max: 512 }),
      used: fc.double({ min: 0, max: 500, noNaN: true }),
    });
    fc.assert(
      fc.property(demand, demand, fc.integer({ min: 4, max: 500 }), (part, rest, free) => {
        const pool = Math.ceil(part.used + rest.used) + free;
        const budget = finalBudget(pool, part, rest, false);
        return budget >= part.used && pool - budget >= rest.used;
      }),
    );
  });
});

it('lowers all limits at once if a returned loan overbooks a node', () => {
  const node = { nodeId: 'a', nodeUid: 'a', zone: '', leaving: false, cordoned: false };
  const { step } = planPlacement({
    hosts: [{ ...node, isAble: true }],
    replicas: [1, 2].map((group) => ({ group, nodeUid: 'a', replicaId: 1, leaving: false })),
    groups: new Map(),
    groupCount: 3,
    replicationFactor: 1,
    groupsPerNode: 700,
    slots: new Map([1, 2].map((group) => [group, 512])),
  });
  expect(step).toEqual({ kind: 'share', groupsPerNode: 1024 });
});
