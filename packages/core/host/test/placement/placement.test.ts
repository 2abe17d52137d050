// A sharded cluster grows and shrinks. Simulated nodes join, leave, crash and pause while shards
// move.
import { Code, Consistency } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { grouped, IN_1, IN_2, leaderOf, replicaOf } from '../support/groups.js';
import { set } from '../support/host-client.js';
import { groupsAt, leave, listed, textThrough, untilBalanced } from '../support/moves.js';
import type { SimNode } from '../support/sim-node.js';

const GROUPS = [1, 2];

describe('a node that joins a sharded cluster', () => {
  it('takes over its share of the replicas, with all their data', async () => {
    const { sim, one, two } = await grouped({ joiners: 1 });
    expect((await one.write(await leaderOf(sim, 1), [set(IN_1, 'x')])).code).toBe(Code.OK);
    expect((await two.write(await leaderOf(sim, 2), [set(IN_2, 'y')])).code).toBe(Code.OK);
    const joiner = sim.nodes[3] as SimNode;
    await sim.join(joiner);
    const leader = await leaderOf(sim, 0);
    const waits = (): number => leader.cluster?.condition().placementWaits ?? 0;
    await sim.time.until(() => waits() > 0, 10_000, 'something to move');
    await untilBalanced(sim, sim.nodes);
    expect(groupsAt(joiner)).toHaveLength(1);
    const isListed = async (): Promise<boolean> =>
      (await listed(sim, joiner)).waitsFor.length === 0;
    while (!(await isListed())) await sim.time.run(100);
    const { replicas } = await listed(sim, joiner);
    expect(waits()).toBe(0);
    // Shard leaders report once a second.
    await sim.time.run(2_000);
    expect(joiner.calls?.topology().replicas).toEqual(replicas);
    expect(replicas.filter(({ group, leaving }) => group > 0 && !leaving)).toHaveLength(6);
    expect(replicas.filter(({ nodeId }) => nodeId === joiner.nodeId)).toMatchObject([
      { group: 0, leaving: false },
      { group: groupsAt(joiner)[0], role: 'voter', leaving: false },
    ]);
    for (const group of [0, ...GROUPS]) {
      const leaders = replicas.filter((one) => one.group === group && one.leader);
      expect(leaders.map(({ nodeId }) => nodeId)).toEqual([(await leaderOf(sim, group)).nodeId]);
    }
    // Read through every node, including those without a replica of the shard.
    for (const node of sim.nodes) {
      expect(await textThrough(sim, node, one, IN_1)).toBe('x');
      expect(await textThrough(sim, node, two, IN_2)).toBe('y');
    }
  });
});

describe('a node whose new replica has no data yet', () => {
  it("still forwards stale reads to the shard's leader", async () => {
    const { sim, one, two } = await grouped({ joiners: 1 });
    await one.write(await leaderOf(sim, 1), [set(IN_1, 'x')]);
    await two.write(await leaderOf(sim, 2), [set(IN_2, 'x')]);
    const joiner = sim.nodes[3] as SimNode;
    await sim.join(joiner);
    await sim.time.until(() => groupsAt(joiner).length > 0, 10_000, 'a replica');
    const [group] = groupsAt(joiner);
    replicaOf(joiner, group as number).receive = () => undefined;
    // Shard leaders report once a second.
    await sim.time.run(2_000);
    const [client, key] = group === 1 ? [one, IN_1] : [two, IN_2];
    const response = await client.read(joiner, [key], { consistency: Consistency.STALE });
    expect(response).toMatchObject({ code: Code.OK, results: [{ found: true }] });
  });
});

describe('nodes in several zones', () => {
  it('spread each shard over as many zones as possible', async () => {
    const { sim } = await grouped({ nodes: 5, zones: ['a', 'a', 'a', 'b', 'c'] });
    const inAll = (): boolean => {
      const [first, second, third, ...alone] = sim.nodes.map(groupsAt);
      const together = [first, second, third].flat().sort();
      return [together, ...alone].every((groups) => groups.join() === GROUPS.join());
    };
    await sim.time.until(inAll, 30_000, 'a replica of each group in each zone');
  });
});

describe('a node that leaves a sharded cluster', () => {
  it('is drained first, and its record is dropped last', async () => {
    const { sim, one } = await grouped({ nodes: 4 });
    await untilBalanced(sim, sim.nodes);
    expect((await one.write(await leaderOf(sim, 1), [set(IN_1, 'x')])).code).toBe(Code.OK);
    const leader = await leaderOf(sim, 0);
    const leaving = sim.nodes.find((node) => node !== leader && groupsAt(node).length > 0);
    const responses = leave(leader, leaving as SimNode);
    await sim.time.until(() => responses.length > 0, 60_000, 'its removal');
    expect(responses).toMatchObject([{ result: 'removed' }]);
    const staying = sim.nodes.filter((node) => node !== leaving);
    expect(staying.map(groupsAt)).toEqual([GROUPS, GROUPS, GROUPS]);
    expect(await textThrough(sim, leader, one, IN_1)).toBe('x');
  });
});
