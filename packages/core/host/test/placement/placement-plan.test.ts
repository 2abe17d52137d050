// The placement planner balances load across nodes, terminates, and takes only safe steps.
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { type PlacementStep, planPlacement } from '../../src/placement/placement-plan.js';
import { PlacementWorld } from '../support/placement-world.js';

const ROUNDS_MAX = 2_000;

function spread(loads: readonly number[]): number {
  return Math.max(...loads) - Math.min(...loads);
}

function settled(nodes: number, keyGroups: number): PlacementWorld {
  const world = new PlacementWorld({ nodes, keyGroups });
  world.settle(ROUNDS_MAX);
  return world;
}

const eventRate = fc.integer({ min: 2, max: 10 }).map((tenths) => tenths / 10);
const seed = fc.nat();

/** The fewest moves after which replica counts differ by at most one between nodes. */
function fewestMoves(loads: readonly number[]): number {
  const fair = loads.reduce((total, load) => total + load, 0) / loads.length;
  const sum = (part: (load: number) => number) =>
    loads.reduce((total, load) => total + Math.max(0, part(load)), 0);
  return Math.max(
    sum((load) => load - Math.ceil(fair)),
    sum((load) => Math.floor(fair) - load),
  );
}

function expectSettled(world: PlacementWorld): void {
  const { factor, groups, hosts, replicas } = world;
  const loads = world.loads();
  expect(hosts.filter(({ leaving }) => leaving)).toEqual([]);
  expect(replicas.filter(({ leaving }) => leaving)).toEqual([]);
  expect(replicas.length).toBe(groups.size * Math.min(factor, hosts.length));
  expect(spread(loads)).toBeLessThanOrEqual(1);
  expect(world.limits.groupsPerNode).toBe(Math.max(...loads));
}

/** Runs until all leaving nodes are removed, and fails if one never is. */
function drain(world: PlacementWorld): void {
  const left = () => world.hosts.filter(({ leaving }) => leaving);
  for (let round = 0; round < ROUNDS_MAX && left().length > 0; round++) world.round();
  expect(left()).toEqual([]);
}

describe('replica placement', () => {
  it('balances initial members that have every shard without copying data', () => {
    const options = fc.record({
      nodes: fc.integer({ min: 1, max: 9 }),
      keyGroups: fc.integer({ min: 1, max: 24 }),
      factor: fc.integer({ min: 1, max: 5 }),
      eventRate,
      seed,
    });
    fc.assert(
      fc.property(options, (given) => {
        const world = new PlacementWorld(given);
        world.settle(ROUNDS_MAX);
        expectSettled(world);
        expect(world.steps.filter(({ kind }) => kind === 'place')).toEqual([]);
      }),
      { numRuns: 30 },
    );
  });

  it('gives a joining node its fair share, and moves nothing else', () => {
    const options = fc.record({
      nodes: fc.integer({ min: 3, max: 8 }),
      keyGroups: fc.integer({ min: 1, max: 24 }),
      eventRate,
      seed,
    });
    fc.assert(
      fc.property(options, fc.integer({ min: 1, max: 4 }), (given, joining) => {
        const world = new PlacementWorld(given);
        world.settle(ROUNDS_MAX);
        world.steps.length = 0;
        const joined = Array.from({ length: joining }, () => world.join().nodeUid);
        const fewest = fewestMoves(world.loads());
        world.settle(ROUNDS_MAX);
        expectSettled(world);
        const places = world.steps.filter((step) => step.kind === 'place');
        expect(places.filter(({ nodeUid }) => !joined.includes(nodeUid))).toEqual([]);
        expect(places.length).toBe(fewest);
      }),
      { numRuns: 30 },
    );
  });

  it('converges after any joins, leaves, cordons, failures and factor changes', () => {
    const event = fc.record({
      kind: fc.constantFrom('join', 'leave', 'cordon', 'uncordon', 'stop', 'start', 'factor'),
      node: fc.nat(20),
      factor: fc.integer({ min: 1, max: 5 }),
      rounds: fc.nat(60),
    });
    const options = fc.record({
      nodes: fc.integer({ min: 1, max: 6 }),
      keyGroups: fc.integer({ min: 1, max: 12 }),
      eventRate,
      seed,
    });
    fc.assert(
      fc.property(options, fc.array(event, { maxLength: 12 }), (given, events) => {
        const world = new PlacementWorld(given);
        for (const { kind, node, factor, rounds } of events) {
          const staying = world.hosts.filter(({ leaving }) => !leaving);
          const host = world.hosts[node % world.hosts.length]!;
          if (kind === 'join') world.join();
          else if (kind === 'factor') world.factor = factor;
          else if (kind === 'leave') host.leaving ||= staying.length > 1;
          else if (kind === 'cordon' || kind === 'uncordon') host.cordoned = kind === 'cordon';
          else host.isAble = kind === 'start';
          for (let round = 0; round < rounds; round++) world.round();
        }
        for (const host of world.hosts) host.cordoned = false;
        // A failed node is removed if every shard can do without it. Otherwise it comes back.
        const isWell = [...world.groups.values()].every((group) => {
          return world.hasQuorum(group.configuration);
        });
        const isMost = world.hosts.some(({ isAble, leaving }) => isAble && !leaving);
        for (const host of world.hosts) {
          if (!host.isAble && isWell && isMost) host.leaving = true;
          else host.isAble = true;
        }
        drain(world);
        // A move cannot be undone, so one that has lost its target ends only on another node.
        if (world.hosts.length === 1 && world.replicas.some(({ leaving }) => leaving)) world.join();
        world.settle(ROUNDS_MAX);
        expectSettled(world);
      }),
      { numRuns: 100 },
    );
  });

  it("removes the lost target of a shard's only replica, and moves to the next node", () => {
    const world = new PlacementWorld({ nodes: 1, keyGroups: 2, factor: 1 });
    world.settle(ROUNDS_MAX);
    const target = world.join();
    world.carryOut(planPlacement(world.input).step!);
    Object.assign(target, { isAble: false, leaving: true });
    drain(world);
    expect(planPlacement(world.input).waitsFor).toContainEqual(
      expect.stringContaining('stays on node001 until another node can take it'),
    );
    world.join();
    world.settle(ROUNDS_MAX);
    expectSettled(world);
  });

  it('drains a leaving node only while the shard keeps a quorum', () => {
    const world = settled(3, 2);
    const [silent, , leaving] = world.hosts;
    silent!.isAble = false;
    leaving!.leaving = true;
    expect(planPlacement(world.input)).toEqual({
      waitsFor: [1, 2].map((group) => {
        return `shard ${group} needs its replica on node003 until another can take it`;
      }),
    });
    // Both nodes are leaving. The unresponsive one is drained first.
    silent!.leaving = true;
    const step = { kind: 'withdraw', group: 1, replicaId: 1 };
    expect(planPlacement(world.input).step).toEqual(step);
  });

  it('rebuilds a shard that was recovered from a single leaving replica', () => {
    const world = settled(5, 4);
    const group = world.groups.get(1)!;
    const [left] = world.replicas.filter((replica) => replica.group === 1);
    world.replicas = world.replicas.filter((one) => one === left || one.group !== 1);
    left!.leaving = true;
    group.configuration = { ...group.configuration, voters: [left!.replicaId], learners: [] };
    world.settle(300);
    expectSettled(world);
  });

  it('gives a cordoned node no new replicas, and leaves its existing ones', () => {
    const world = settled(3, 4);
    world.hosts[1]!.cordoned = true;
    world.join().cordoned = true;
    expect(planPlacement(world.input)).toEqual({ waitsFor: [] });
    world.join();
    // Group 1 is not chosen, because that node leads it.
    const step = { kind: 'place', group: 2, nodeUid: 'uid005', leaves: 5 };
    expect(planPlacement(world.input).step).toEqual(step);
  });

  it('adds one replica at a time per node, but all at once in a small cluster', () => {
    const world = settled(3, 4);
    world.join();
    world.carryOut(planPlacement(world.input).step!);
    expect(planPlacement(world.input)).toEqual({ waitsFor: ['node004 is receiving a replica'] });
    const small = settled(1, 4);
    small.join();
    for (const group of [1, 2, 3, 4]) {
      const { step } = planPlacement(small.input);
      expect(step).toEqual({ kind: 'place', group, nodeUid: 'uid002', leaves: 0 });
      small.carryOut(step!);
    }
    small.turn();
    expect(planPlacement(small.input)).toEqual({ waitsFor: ['node002 is receiving a replica'] });
    small.settle(ROUNDS_MAX);
    small.hosts[1]!.isAble = false;
    small.turn();
    expect(planPlacement(small.input)).toEqual({ waitsFor: [] });
  });

  it('adds replicas on several nodes in parallel, even if one is slow', () => {
    const world = settled(3, 8);
    const [slow, quick] = [world.join(), world.join()];
    for (const { nodeUid } of [slow, quick]) {
      const { step } = planPlacement(world.input);
      expect(step).toMatchObject({ kind: 'place', nodeUid });
      world.carryOut(step!);
    }
    const before = world.input.groups;
    for (let turn = 0; turn < 10; turn++) world.turn();
    const { group } = world.replicas.find(({ nodeUid }) => nodeUid === slow.nodeUid)!;
    const next = () => {
      const groups = new Map([...world.input.groups, [group, before.get(group)!]]);
      return planPlacement({ ...world.input, groups }).step!;
    };
    const drop = next();
    expect(drop.kind).toBe('drop');
    world.carryOut(drop);
    expect(next()).toMatchObject({ kind: 'place', nodeUid: quick.nodeUid });
  });

  it('lowers the limits before a node has to hold more, and raises them after', () => {
    const world = settled(4, 12);
    expect(world.limits.groupsPerNode).toBe(9);
    world.hosts[3]!.leaving = true;
    const { step } = planPlacement(world.input);
    expect(step).toEqual({ kind: 'share', groupsPerNode: 12 });
    world.carryOut(step!);
    const { waitsFor } = planPlacement(world.input);
    expect(waitsFor[0]).toBe('shard 1 must first shrink to its limits to free space on node001');
    world.settle(ROUNDS_MAX);
    world.join();
    world.settle(ROUNDS_MAX);
    expect(world.limits.groupsPerNode).toBe(9);
  });

  it('raises the limits again when a node joins and eviction is off', () => {
    const world = settled(4, 12);
    world.fill();
    world.hosts[3]!.leaving = true;
    for (let round = 0; round < 50; round++) world.round();
    expect(world.limits.groupsPerNode).toBe(12);
    const { step, waitsFor } = planPlacement(world.input);
    expect([step, waitsFor[0]]).toEqual([undefined, expect.stringContaining('must first shrink')]);
    world.join();
    world.settle(ROUNDS_MAX);
    expectSettled(world);
    expect(world.limits.groupsPerNode).toBe(9);
  });

  it('works around a shard that has no leader', () => {
    const world = settled(3, 4);
    world.join();
    let moves = 0;
    for (let round = 0; round < 100; round++) {
      world.turn();
      const { groups, ...input } = world.input;
      const { step } = planPlacement(world.input);
      if (step?.kind === 'place') {
        const others = new Map([...groups].filter(([group]) => group !== step.group));
        const instead = planPlacement({ ...input, groups: others }).step;
        expect(instead).toMatchObject({ kind: 'place', nodeUid: step.nodeUid });
        moves += 1;
      }
      world.act();
    }
    expect(moves).toBe(3);
  });

  it("waits for a node's outgoing replica to free capacity", () => {
    const world = settled(4, 12);
    const joined = world.join();
    const { step } = planPlacement(world.input);
    expect(step).toMatchObject({ kind: 'place', nodeUid: joined.nodeUid });
    world.carryOut(step!);
    joined.cordoned = true;
    const giving = world.replicas.find((replica) => replica.leaving)!;
    const others = world.hosts.filter(({ nodeUid }) => nodeUid !== giving.nodeUid);
    others[0]!.leaving = true;
    const { nodeId } = world.hosts.find(({ nodeUid }) => nodeUid === giving.nodeUid)!;
    const { waitsFor } = planPlacement(world.input);
    expect(waitsFor).toContain(`${nodeId} must first release a replica`);
  });

  it('does not depend on the order of its input', () => {
    const world = settled(3, 4);
    world.join();
    const { hosts, replicas, groups, ...rest } = world.input;
    const reversed = {
      ...rest,
      hosts: [...hosts].reverse(),
      replicas: [...replicas].reverse(),
      groups: new Map([...groups].reverse()),
    };
    expect(planPlacement(reversed)).toEqual(planPlacement(world.input));
  });
});

/**
 * A test case. `nodes` and `replicas` are space-separated node letters, with the suffixes `-`
 * (leaving), `!` (unresponsive) and `~` (cordoned). Replicas are numbered from 1.
 */
interface Given {
  readonly nodes: string;
  readonly replicas: string;
  readonly factor?: number;
  readonly voters?: readonly number[];
  readonly outgoing?: readonly number[];
  readonly learners?: readonly number[];
  readonly isLed?: boolean;
  readonly isWithinLimits?: boolean;
}

function stepOf(given: Given): PlacementStep | undefined {
  const { nodes, factor = 3, outgoing = [], learners = [] } = given;
  const { isLed = true, isWithinLimits = true } = given;
  const replicas = given.replicas.split(' ').map((mark, at) => {
    const leaving = mark.endsWith('-');
    return { group: 1, nodeUid: mark.charAt(0), replicaId: at + 1, leaving };
  });
  const hosts = nodes.split(' ').map((mark) => ({
    nodeId: mark.charAt(0),
    nodeUid: mark.charAt(0),
    leaving: mark.includes('-'),
    cordoned: mark.includes('~'),
    zone: '',
    isAble: !mark.includes('!'),
  }));
  const voters = given.voters ?? replicas.map(({ replicaId }) => replicaId);
  const replicaIdMax = Math.max(...voters, ...learners);
  const configuration = { voters, votersOutgoing: outgoing, learners, replicaIdMax };
  const caughtUp = new Set([...voters, ...learners]);
  const observed = { leaderUid: 'a', configuration, caughtUp, isWithinLimits };
  return planPlacement({
    hosts,
    replicas,
    groups: new Map(isLed ? [[1, observed]] : []),
    groupCount: 2,
    replicationFactor: factor,
    groupsPerNode: 1,
  }).step;
}

describe('the next step of one group', () => {
  const place = (nodeUid: string, leaves: number) => ({ kind: 'place', group: 1, nodeUid, leaves });
  const withdraw = (replicaId: number) => ({ kind: 'withdraw', group: 1, replicaId });
  const cases: readonly (readonly [string, Given, unknown])[] = [
    ['none when all is well', { nodes: 'a b c d', replicas: 'a b c' }, undefined],
    ['replaces a leaving node', { nodes: 'a- b c d', replicas: 'a b c' }, place('d', 1)],
    [
      'replaces a leaving node while another is unresponsive',
      { nodes: 'a- b! c d', replicas: 'a b c' },
      place('d', 1),
    ],
    [
      'replaces a lost node in the middle of another change',
      { nodes: 'a- b!- c d e f', replicas: 'a b c d- e', factor: 5 },
      place('f', 2),
    ],
    [
      'waits for a leader even if a node is lost',
      { nodes: 'a b c!-', replicas: 'a b c', isLed: false },
      undefined,
    ],
    [
      'keeps a leaving node if its only replacement is cordoned',
      { nodes: 'a- b c d~', replicas: 'a b c' },
      undefined,
    ],
    [
      'removes a lost node even without a replacement',
      { nodes: 'a b c d!-', replicas: 'a- b c d', voters: [1, 2, 3], learners: [4] },
      withdraw(4),
    ],
    [
      'removes the lost target of a move while the source is the only voter',
      { nodes: 'a b!-', replicas: 'a- b', voters: [1], learners: [2] },
      withdraw(2),
    ],
    [
      'keeps the lost target of a move once it votes',
      { nodes: 'a b!-', replicas: 'a- b', voters: [2], outgoing: [1] },
      undefined,
    ],
    [
      'keeps the only voter while the learner is unresponsive',
      { nodes: 'a- b!', replicas: 'a b', voters: [1], learners: [2] },
      undefined,
    ],
    [
      'keeps a responsive quorum when it removes surplus replicas',
      { nodes: 'a! b! c d e', replicas: 'a b c d e' },
      withdraw(2),
    ],
    [
      'does not remove a replica that is still being added',
      { nodes: 'a! b- c d', replicas: 'a b c', factor: 1, isWithinLimits: false },
      undefined,
    ],
    [
      'waits for the end of a joint change',
      { nodes: 'a b c d', replicas: 'a b c d', outgoing: [1, 2, 3] },
      undefined,
    ],
    [
      'waits until the shard has added its assigned replicas',
      { nodes: 'a b c d', replicas: 'a b c d', voters: [1, 2, 3] },
      undefined,
    ],
    [
      'drops a replica that the shard has permanently removed',
      { nodes: 'a b c d', replicas: 'a- b c d', voters: [2, 3, 4] },
      { kind: 'drop', group: 1, replicaId: 1 },
    ],
    [
      'first marks such a replica as leaving',
      { nodes: 'a b c d', replicas: 'a b c d', voters: [2, 3, 4] },
      withdraw(1),
    ],
    [
      'brings company to the only one left, which was about to leave',
      { nodes: 'a b c d', replicas: 'a-' },
      place('b', 0),
    ],
    [
      'forgets what was lost with its node',
      { nodes: 'b c d', replicas: 'a b c d', voters: [2, 3, 4] },
      withdraw(1),
    ],
  ];
  it.each(cases)('%s', (_, given, step) => {
    expect(stepOf(given)).toEqual(step);
  });
});
