// With shards of different sizes, the planner balances slots per node and terminates. The model
// rejects any step that does not lower the sum of squared slot counts.
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { PlacementWorld } from '../support/placement-world.js';

const ROUNDS_MAX = 2_000;

const eventRate = fc.integer({ min: 2, max: 10 }).map((tenths) => tenths / 10);
const halved = fc.constantFrom(42, 43, 85, 86, 170, 171);
const options = fc.record({
  nodes: fc.integer({ min: 3, max: 8 }),
  keyGroups: fc.integer({ min: 1, max: 16 }),
  slots: fc.oneof(
    fc.array(halved, { minLength: 2, maxLength: 8 }),
    fc.array(fc.integer({ min: 1, max: 200 }), { minLength: 2, maxLength: 8 }),
  ),
  eventRate,
  seed: fc.nat(),
});
const events = fc.array(fc.record({ leaves: fc.boolean(), node: fc.nat(20), rounds: fc.nat(40) }), {
  maxLength: 6,
});

type Events = typeof events extends fc.Arbitrary<infer Value> ? Value : never;

function liveThrough(world: PlacementWorld, happenings: Events): void {
  for (const { leaves, node, rounds } of happenings) {
    const staying = world.hosts.filter(({ leaving }) => !leaving);
    if (leaves && staying.length > 1) staying[node % staying.length]!.leaving = true;
    else world.join();
    for (let round = 0; round < rounds; round++) world.round();
  }
  world.settle(ROUNDS_MAX);
}

/**
 * Checks that no node has more slots than another by over 9/8 of the smallest replica that could
 * move between them.
 */
function expectEven(world: PlacementWorld): void {
  const { factor, groups, hosts, replicas } = world;
  const loads = world.loads();
  const held = hosts.map(({ nodeUid }) => {
    return replicas.filter((one) => one.nodeUid === nodeUid).map(({ group }) => group);
  });
  for (const [from, own] of held.entries()) {
    for (const [to, others] of held.entries()) {
      const free = own.filter((group) => !others.includes(group));
      const lightest = Math.min(...free.map((group) => world.weightOf(group)));
      expect(loads[from]! - loads[to]!).toBeLessThanOrEqual((lightest * 9) / 8);
    }
  }
  expect(replicas.length).toBe(groups.size * Math.min(factor, hosts.length));
  expect(world.limits.groupsPerNode).toBe(Math.max(...loads));
}

function places({ steps }: PlacementWorld) {
  return steps.filter((step) => step.kind === 'place');
}

/**
 * Starts with six equal shards on six nodes. For each node that joins, the largest shard is halved.
 */
function grown(joining: readonly number[], seed: number): PlacementWorld {
  const slots = [170, 171, 171];
  const world = new PlacementWorld({ nodes: 3, keyGroups: 6, slots, eventRate: 0.7, seed });
  for (const count of [3, ...joining]) {
    for (let node = 0; node < count; node++) world.join();
    world.settle(ROUNDS_MAX);
    while (world.groups.size < world.hosts.length) {
      const groups = [...world.groups.keys()];
      world.halve(groups.sort((a, b) => world.weightOf(b) - world.weightOf(a))[0]!);
      world.settle(ROUNDS_MAX);
    }
  }
  return world;
}

describe('shards of unequal size', () => {
  it('converge to where no move improves balance, after any joins and leaves', () => {
    fc.assert(
      fc.property(options, events, (given, happenings) => {
        const world = new PlacementWorld(given);
        liveThrough(world, happenings);
        expectEven(world);
      }),
      { numRuns: 60 },
    );
  });

  it('move to a joining node, and to other nodes only after those gave one', () => {
    fc.assert(
      fc.property(options, fc.integer({ min: 1, max: 4 }), (given, joining) => {
        const world = new PlacementWorld(given);
        world.settle(ROUNDS_MAX);
        world.steps.length = 0;
        const before = [...world.replicas];
        const most = Math.max(...world.loads());
        const joined = Array.from({ length: joining }, () => world.join().nodeUid);
        world.settle(ROUNDS_MAX);
        expectEven(world);
        // A node that gave away a large replica may then take a small one.
        const moves = places(world);
        const first = moves.findIndex(({ nodeUid }) => !joined.includes(nodeUid));
        const givers = moves.slice(0, first).map(({ leaves }) => {
          return before.find(({ replicaId }) => replicaId === leaves)?.nodeUid;
        });
        if (first >= 0) expect(givers).toContain(moves[first]!.nodeUid);
        // The limits never have to be lowered, because no node's load exceeds the earlier maximum.
        const quotas = world.steps.filter((step) => step.kind === 'share');
        expect(quotas.filter(({ groupsPerNode }) => groupsPerNode > most)).toEqual([]);
      }),
      { numRuns: 60 },
    );
  });

  it('leave each node a third of the slots after growing from 3 to 6 to 9', () => {
    for (let seed = 0; seed < 5; seed++) {
      for (const joining of [[3], [1, 1, 1]]) {
        const loads = grown(joining, seed).loads();
        expect(loads.filter((load) => Math.abs(load - 1_024 / 3) > 2)).toEqual([]);
      }
    }
  });

  it('move from a leaving node to the one with fewest slots, not replicas', () => {
    const slots = [300, 20, 20, 20];
    const world = new PlacementWorld({ nodes: 3, keyGroups: 4, slots, factor: 1 });
    world.settle(ROUNDS_MAX);
    expect(world.loads()).toEqual([300, 40, 20]);
    world.hosts[2]!.leaving = true;
    world.steps.length = 0;
    world.settle(ROUNDS_MAX);
    expect([world.loads(), places(world).length]).toEqual([[300, 60], 1]);
  });

  it('are chosen by how much they improve balance', () => {
    const slots = [10, 100, 10, 80];
    const world = new PlacementWorld({ nodes: 1, keyGroups: 4, slots, factor: 1 });
    world.join();
    world.settle(ROUNDS_MAX);
    expect([world.loads(), places(world).length]).toEqual([[100, 100], 1]);
  });
});

describe('shards of equal size', () => {
  it('are placed in the same steps as if only replicas were counted', () => {
    fc.assert(
      fc.property(options, events, fc.integer({ min: 1, max: 200 }), (given, happenings, each) => {
        const { slots: _, ...counted } = given;
        const worlds = [counted, { ...counted, slots: [each] }].map((one) => {
          const world = new PlacementWorld(one);
          liveThrough(world, happenings);
          return world.steps.map((step) => {
            return step.kind === 'share' ? step.groupsPerNode / world.weightOf(1) : step;
          });
        });
        expect(worlds[1]).toEqual(worlds[0]);
      }),
      { numRuns: 30 },
    );
  });

  it('do not move because of a one-slot difference', () => {
    const slots = [170, 171, 172];
    const world = new PlacementWorld({ nodes: 2, keyGroups: 3, slots, factor: 1 });
    world.settle(ROUNDS_MAX);
    expect([world.loads(), places(world)]).toEqual([[342, 171], []]);
  });
});
