// A zone failure should cost each shard as few replicas as possible. Zone spreading must not fight
// load balancing: the planner converges to where no single move is an improvement.
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { PlacementWorld } from '../support/placement-world.js';

const ROUNDS_MAX = 2_000;

/**
 * The fewest same-zone replica pairs that these nodes allow, found by placing replicas greedily.
 */
function fewestSharing({ hosts, factor, groups }: PlacementWorld): number {
  const free = hosts.map(({ zone, nodeUid }) => zone || nodeUid);
  const taken = new Map<string, number>();
  let pairs = 0;
  for (let left = Math.min(factor, hosts.length); left > 0; left--) {
    free.sort((a, b) => (taken.get(a) ?? 0) - (taken.get(b) ?? 0));
    const zone = free.shift() ?? '';
    pairs += taken.get(zone) ?? 0;
    taken.set(zone, (taken.get(zone) ?? 0) + 1);
  }
  return pairs * groups.size;
}

/** Whether some move would improve load balance without worsening zone spread. */
function hasBetterMove(world: PlacementWorld): boolean {
  const before = world.sharing();
  const loadOf = (uid: string) => world.replicas.filter(({ nodeUid }) => nodeUid === uid).length;
  return world.replicas.some((replica) => {
    const from = replica.nodeUid;
    const others = world.replicas.filter(({ group }) => group === replica.group);
    const isBetter = world.hosts.some(({ nodeUid }) => {
      if (others.some((one) => one.nodeUid === nodeUid)) return false;
      if (loadOf(from) - loadOf(nodeUid) < 2) return false;
      replica.nodeUid = nodeUid;
      const after = world.sharing();
      replica.nodeUid = from;
      return after <= before;
    });
    return isBetter;
  });
}

describe("a shard's replicas", () => {
  it('spread over zones first and balance load second, after any changes', () => {
    const zone = fc.constantFrom('a', 'b', 'c', 'd', '');
    const options = fc.record({
      nodes: fc.integer({ min: 1, max: 6 }),
      keyGroups: fc.integer({ min: 1, max: 8 }),
      factor: fc.integer({ min: 1, max: 5 }),
      zones: fc.array(zone, { minLength: 1, maxLength: 6 }),
      eventRate: fc.integer({ min: 2, max: 10 }).map((tenths) => tenths / 10),
      seed: fc.nat(),
    });
    const event = fc.record({ zone, leaves: fc.boolean(), node: fc.nat(20), rounds: fc.nat(60) });
    fc.assert(
      fc.property(options, fc.array(event, { maxLength: 6 }), (given, events) => {
        const world = new PlacementWorld(given);
        for (const { zone: joined, leaves, node, rounds } of events) {
          const staying = world.hosts.filter(({ leaving }) => !leaving);
          if (leaves && staying.length > 1) staying[node % staying.length]!.leaving = true;
          else world.join(joined);
          for (let round = 0; round < rounds; round++) world.round();
        }
        world.settle(ROUNDS_MAX);
        expect(world.sharing()).toBe(fewestSharing(world));
        expect(hasBetterMove(world)).toBe(false);
      }),
      { numRuns: 60 },
    );
  });

  it('move to a new zone when its first node joins, even if load is even', () => {
    const world = new PlacementWorld({ nodes: 4, keyGroups: 4, zones: ['a', 'a', 'b', 'b'] });
    world.settle(ROUNDS_MAX);
    expect(world.sharing()).toBe(4);
    const joined = world.join('c');
    world.steps.length = 0;
    world.settle(ROUNDS_MAX);
    expect([world.sharing(), world.loads()]).toEqual([0, [2, 2, 2, 2, 4]]);
    const places = world.steps.filter((step) => step.kind === 'place');
    expect(places.map(({ nodeUid }) => nodeUid)).toEqual(Array(4).fill(joined.nodeUid));
  });
});
