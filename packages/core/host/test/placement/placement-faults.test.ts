// Replica moves survive faults: paused processes, crashes between any two steps, power loss and
// full nodes. At no point may a simulated node delete a replica that its group still counts on.
import { Code } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { grouped, IN_1, IN_2, leaderOf } from '../support/groups.js';
import { set } from '../support/host-client.js';
import type { HostCluster } from '../support/host-cluster.js';
import { groupsAt, leave, RemovalWatch, textThrough, untilBalanced } from '../support/moves.js';
import type { SimNode } from '../support/sim-node.js';

/** The placement table as this node has applied it. */
function placementAt({ replica }: SimNode): string {
  return JSON.stringify(replica.store.placement());
}

describe('leaders that were paused while replicas moved', () => {
  it.each([1, 2])('delete and move nothing based on stale state', async (seed) => {
    const { sim, one, two } = await grouped({ nodes: 5, joiners: 1, seed });
    await untilBalanced(sim, sim.nodes.slice(0, 5));
    expect((await one.write(await leaderOf(sim, 1), [set(IN_1, 'x')])).code).toBe(Code.OK);
    expect((await two.write(await leaderOf(sim, 2), [set(IN_2, 'y')])).code).toBe(Code.OK);
    const watch = new RemovalWatch(sim);
    const planner = await leaderOf(sim, 0);
    const ofGroup = await leaderOf(sim, 1);
    const leaving = sim.nodes.find((node) => {
      return ![planner, ofGroup].includes(node) && groupsAt(node).length > 0;
    }) as SimNode;
    leave(planner, leaving);
    // Whether a placement entry is in the leader's log but not yet committed.
    const hasOrdered = (): boolean => {
      const { lastIndex, commitIndex } = planner.replica.raft.status();
      return planner.replica.store.nodes().some((node) => node.leaving) && lastIndex > commitIndex;
    };
    await watch.until(hasOrdered, 5_000, 'an order');
    planner.pause();
    ofGroup.pause();
    const next = await sim.waitForLeader(planner);
    // The next leader has an apply backlog, so its node table is stale.
    next.holdApplying(true);
    await watch.run(500);
    next.holdApplying(false);
    await watch.run(4_000);
    planner.resume();
    ofGroup.resume();
    await watch.until(() => leaving.removed, 60_000, 'the end of the node that leaves');
    const staying = sim.nodes.filter((node) => node !== leaving && node.cluster !== undefined);
    await watch.run(1_000);
    await untilBalanced(sim, staying);
    for (const node of staying) {
      expect(await textThrough(sim, node, one, IN_1)).toBe('x');
      expect(await textThrough(sim, node, two, IN_2)).toBe('y');
    }
    expect(watch.removals).toBeGreaterThan(0);
  });
});

describe('a node with a stale placement table', () => {
  it('keeps a replica that was assigned to it later', async () => {
    const { sim } = await grouped({ nodes: 4 });
    await untilBalanced(sim, sim.nodes);
    const leader = await leaderOf(sim, 0);
    const old = leader.replica.store.placement();
    const leaving = sim.nodes.find((node) => node !== leader && groupsAt(node).length > 0);
    leave(leader, leaving as SimNode);
    // Finds a newly placed replica on the node. Ids 1 to 4 belong to the initial members.
    const newAt = ({ cluster }: SimNode): number | undefined => {
      const ids = [...(cluster?.host.replicas.values() ?? [])].map(({ replicaId }) => replicaId);
      return ids.find((id) => id > 4);
    };
    await sim.time.until(() => sim.nodes.some(newAt), 10_000, 'a new replica');
    const receiver = sim.nodes.find(newAt) as SimNode;
    const given = newAt(receiver) as number;
    // Roll the node's placement table back to before the assignment, as after a restart with a
    // stale commit index.
    receiver.holdApplying(true);
    const { store } = receiver.replica;
    store.placement = () => old;
    Object.defineProperty(store, 'appliedIndex', { value: given - 1 });
    await sim.time.run(300);
    expect(newAt(receiver)).toBe(given);
  });
});

describe('a node that joined under a release with all groups on all nodes', () => {
  it('refuses to start, because its unlisted replicas would be deleted', async () => {
    const { sim } = await grouped({ joiners: 1 });
    const records = sim.firstRecords(1);
    sim.firstRecords = (replicaId) => records.map((one) => ({ ...one, replicaId }));
    await expect(sim.join(sim.nodes[3] as SimNode)).rejects.toThrow('all shards on all nodes');
  });
});

describe('a slow placement step', () => {
  it('blocks the next one, whatever changes meanwhile', async () => {
    const { sim } = await grouped({ joiners: 1 });
    const planner = await leaderOf(sim, 0);
    await sim.join(sim.nodes[3] as SimNode);
    planner.holdApplying(true);
    const { lastIndex } = planner.replica.raft.status();
    const hasOrdered = (): boolean => planner.replica.raft.status().lastIndex > lastIndex;
    await sim.time.until(hasOrdered, 5_000, 'an order');
    await sim.time.run(1_000);
    expect(planner.replica.raft.status().lastIndex).toBe(lastIndex + 1);
    planner.holdApplying(false);
    await untilBalanced(sim, sim.nodes);
  });
});

/**
 * Removes the nodes one by one, crashing a node or changing the leader after each step of the
 * moves.
 */
async function shake(sim: HostCluster, watch: RemovalWatch, nodes: readonly SimNode[]) {
  const victim = nodes[Math.floor(sim.random() * nodes.length)] as SimNode;
  if (victim.cluster === undefined || victim.removed) return;
  victim.crash();
  await watch.run(300 + sim.random() * 1_500);
  victim.launch();
  await watch.run(500);
}

describe('shards that move to an entirely new set of nodes', () => {
  it.each([1, 2])('keep all their data, and are deleted from the old nodes', async (seed) => {
    const { sim, one, two } = await grouped({ nodes: 3, joiners: 3, seed });
    expect((await one.write(await leaderOf(sim, 1), [set(IN_1, 'x')])).code).toBe(Code.OK);
    expect((await two.write(await leaderOf(sim, 2), [set(IN_2, 'y')])).code).toBe(Code.OK);
    const [founders, joiners] = [sim.nodes.slice(0, 3), sim.nodes.slice(3)];
    for (const node of joiners) await sim.join(node);
    const watch = new RemovalWatch(sim);
    const asleep = founders[0] as SimNode;
    asleep.pause();
    for (const node of founders) {
      const leader = await sim.waitForLeader(asleep);
      leave(leader, node);
      await watch.run(200);
    }
    let last = '';
    const hasEnded = (node: SimNode): boolean => node.removed;
    const isOver = (): boolean => founders.slice(1).every(hasEnded);
    for (let steps = 0; steps < 100 && !isOver(); steps += 1) {
      const seen = joiners.find((node) => node.cluster !== undefined) as SimNode;
      const isStep = (): boolean => isOver() || placementAt(seen) !== last;
      await watch.until(isStep, 60_000, 'the next step');
      last = placementAt(seen);
      if (!isOver()) await shake(sim, watch, sim.nodes.slice(1));
    }
    expect(isOver()).toBe(true);
    asleep.resume();
    await watch.until(() => asleep.removed, 20_000, 'the end of the one that slept');
    expect(joiners.map(groupsAt)).toEqual([
      [1, 2],
      [1, 2],
      [1, 2],
    ]);
    for (const node of joiners) {
      expect(await textThrough(sim, node, one, IN_1)).toBe('x');
      expect(await textThrough(sim, node, two, IN_2)).toBe('y');
    }
  });
});

describe("the lost target of a shard's only replica", () => {
  it('is removed while the source keeps serving, also after a restart', async () => {
    const options = { nodes: 1, joiners: 2, settings: { replicationFactor: 1 } };
    const { sim, one, two } = await grouped(options);
    const [source, target, next] = sim.nodes;
    await one.write(source, [set(IN_1, 'x')]);
    await two.write(source, [set(IN_2, 'y')]);
    const values = async () => [
      await textThrough(sim, source, one, IN_1),
      await textThrough(sim, source, two, IN_2),
    ];
    const isMoving = () => source.replica.store.placement().some(({ leaving }) => leaving);
    const watch = new RemovalWatch(sim);
    await sim.join(target);
    await watch.until(isMoving, 10_000, 'a move');
    target.crash();
    const responses = leave(source, target);
    await watch.until(() => responses.length > 0, 70_000, 'a response');
    expect(responses).toMatchObject([{ result: 'removed' }]);
    source.crash();
    source.launch();
    await leaderOf(sim, 0);
    expect(await values()).toEqual(['x', 'y']);
    await sim.join(next);
    // The watch would miss the last commit, because the leader deletes itself in the same event.
    await sim.time.until(() => !isMoving(), 60_000, 'the end of the move');
    expect(await values()).toEqual(['x', 'y']);
  });
});
