// An operator's replica move is accepted if rebalancing would keep it, and otherwise rejected with
// the reason. Uses the placement model for the decision, and simulated nodes for the move.
import { Code } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { originOf } from '../../../../server/test/support/origins.js';
import { decideMove, type ReplicaMove } from '../../src/placement/manual-move.js';
import { Placement } from '../../src/placement/placement.js';
import { planPlacement } from '../../src/placement/placement-plan.js';
import type { AdminCall, AdminResponse } from '../../src/ports.js';
import { grouped, leaderOf } from '../support/groups.js';
import { PlacementWorld } from '../support/placement-world.js';
import type { SimNode } from '../support/sim-node.js';

function settled(): PlacementWorld {
  const world = new PlacementWorld({ nodes: 5, keyGroups: 6 });
  world.settle(1_000);
  return world;
}

function hosts(world: PlacementWorld, group: number): readonly string[] {
  const uids = world.replicas.filter((one) => one.group === group).map(({ nodeUid }) => nodeUid);
  return world.hosts.filter(({ nodeUid }) => uids.includes(nodeUid)).map(({ nodeId }) => nodeId);
}

/** All possible moves from a node with a replica to a node without one. */
function moves(world: PlacementWorld): ReplicaMove[] {
  return [...world.groups.keys()].flatMap((group) => {
    const there = hosts(world, group);
    const others = world.hosts.filter(({ nodeId }) => !there.includes(nodeId));
    return there.flatMap((from) => others.map(({ nodeId: to }) => ({ group, from, to })));
  });
}

describe('a manual replica move', () => {
  it('is accepted to an emptier node, and rejected if it would be undone', () => {
    const world = settled();
    const loads = new Map(world.hosts.map(({ nodeId }, at) => [nodeId, world.loads()[at]!]));
    const seen = new Set<string>();
    for (const move of moves(world)) {
      const decided = decideMove(world.input, move);
      const isLower = loads.get(move.to)! < loads.get(move.from)!;
      expect([move, decided.kind]).toEqual([move, isLower ? 'step' : 'rejected']);
      seen.add(decided.kind);
    }
    expect(seen).toEqual(new Set(['step', 'rejected']));
  });

  it.each<[string, Partial<ReplicaMove>, string]>([
    ['group 0', { group: 0 }, 'shard 0 cannot be moved; only shards 1 to 6 can be moved'],
    ['an unknown node', { to: 'nobody' }, 'no member has the id nobody'],
    ['a missing replica', { from: 'TO' }, 'has no replica of shard'],
    ['a duplicate replica', { to: 'OTHER' }, 'has a replica of shard'],
  ])('of %s is rejected with the reason', (_, change, reason) => {
    const world = settled();
    const [move] = moves(world) as [ReplicaMove];
    const other = hosts(world, move.group).find((nodeId) => nodeId !== move.from) as string;
    const third = world.hosts.find(({ nodeId }) => {
      return nodeId !== move.to && !hosts(world, move.group).includes(nodeId);
    });
    const names: Record<string, string> = { TO: third?.nodeId ?? '', OTHER: other };
    const named = Object.entries(change).map(([key, value]) => [key, names[value] ?? value]);
    const decided = decideMove(world.input, { ...move, ...Object.fromEntries(named) });
    expect(decided).toMatchObject({ kind: 'rejected', message: expect.stringContaining(reason) });
  });

  it('never overfills a node, even from a node exempt from rebalancing', () => {
    const world = settled();
    const loads = new Map(world.hosts.map(({ nodeId }, at) => [nodeId, world.loads()[at]!]));
    const isFull = (nodeId: string): boolean => loads.get(nodeId) === world.limits.groupsPerNode;
    const move = moves(world).find(({ from, to }) => isFull(from) && isFull(to)) as ReplicaMove;
    // Cordon the source and all emptier nodes, so that rebalancing could not undo the move.
    for (const host of world.hosts)
      host.cordoned = host.nodeId === move.from || !isFull(host.nodeId);
    expect(decideMove(world.input, move)).toMatchObject({
      kind: 'rejected',
      message: expect.stringContaining(`${move.to} would exceed its capacity`),
    });
  });

  it('lowers the limits if the node ends up one slot over its capacity', () => {
    const world = new PlacementWorld({ nodes: 5, keyGroups: 6, slots: [171, 170, 171] });
    world.settle(1_000);
    const { groupsPerNode } = world.limits;
    const { step } = planPlacement({ ...world.input, groupsPerNode: groupsPerNode - 1 });
    expect(step).toEqual({ kind: 'share', groupsPerNode });
  });

  it('waits for moves in progress', () => {
    const world = settled();
    const [move] = moves(world) as [ReplicaMove];
    world.join();
    const decided = decideMove(world.input, move);
    expect(decided).toMatchObject({ kind: 'rejected', code: Code.BUSY });
  });

  it('waits until the leader knows the placement', () => {
    type Parts = ConstructorParameters<typeof Placement>;
    const parts = { groupCount: 3 } as Parts[0];
    const placement = new Placement(parts, { isSettled: false } as Parts[1]);
    const check = placement.startMove({ group: 1, from: 'a', to: 'b' });
    expect(check()).toMatchObject({ result: 'rejected', code: Code.BUSY });
  });

  it('completes and persists, and a retry changes nothing', async () => {
    const { sim } = await grouped({ nodes: 4 });
    const groupsOf = (node: SimNode): readonly number[] =>
      [...(node.cluster?.host.replicas.keys() ?? [])].filter((group) => group > 0);
    const leader = await leaderOf(sim, 0);
    const waits = (): number => leader.cluster?.condition().placementWaits ?? 1;
    const isSettled = (): boolean => {
      return waits() === 0 && sim.nodes.flatMap((node) => groupsOf(node)).length === 6;
    };
    await sim.time.until(isSettled, 30_000, 'balance');
    const from = sim.nodes.find((node) => groupsOf(node).length === 2) as SimNode;
    const to = sim.nodes.find((node) => groupsOf(node).length === 1) as SimNode;
    const group = groupsOf(from).find((one) => !groupsOf(to).includes(one)) as number;
    const call = { kind: 'moveReplica', group, from: from.nodeId, to: to.nodeId } as const;
    const query = async (requested: AdminCall): Promise<readonly AdminResponse[]> => {
      const responses: AdminResponse[] = [];
      sim.nodes[0]?.calls?.admin(requested, originOf('admin/a'), 5_000, (one) =>
        responses.push(one),
      );
      await sim.time.until(() => responses.length > 0, 6_000, 'a response');
      return responses;
    };
    for (const _ of ['once', 'again']) {
      expect(await query(call)).toEqual([{ kind: 'admin', result: 'replicaMoving' }]);
      await sim.time.until(() => groupsOf(from).length === 1 && isSettled(), 30_000, 'the move');
      await sim.time.run(3_000);
      expect([groupsOf(from).includes(group), groupsOf(to).includes(group)]).toEqual([false, true]);
    }
    const { nodeId } = from;
    const message = `${nodeId} has no replica of shard ${group}: run cashe groups to list them`;
    const [rejected] = await query({ kind: 'transferLeadership', group, nodeId });
    expect(rejected).toMatchObject({ code: Code.INVALID_ARGUMENT, message });
  });
});
