// A node leaves a sharded cluster without harming any shard. It leaves the meta group last, because
// its process then exits. Its entry in the node table stays until it has left every group, and the
// member list reports what it is waiting for.
import { Code } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { originOf } from '../../../../server/test/support/origins.js';
import type { AdminCall } from '../../src/ports.js';
import { grouped, IN_1, leaderOf, replicaOf } from '../support/groups.js';
import { set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import { groupsAt, leave } from '../support/moves.js';
import type { SimNode } from '../support/sim-node.js';

describe('a node that leaves a sharded cluster', () => {
  it('stays in the meta group until the shards no longer need it', async () => {
    const { sim, one } = await grouped({ nodes: 2 });
    const leader = await leaderOf(sim, 0);
    const leaving = sim.nodes.find((node) => node !== leader) as SimNode;
    // Group 1 has no leader for a while, so it cannot change its members.
    const replicas = sim.nodes.map((node) => replicaOf(node, 1));
    const steps = replicas.map(({ raft }) => raft.step.bind(raft));
    for (const { raft } of replicas) raft.step = () => undefined;
    const leaderless = (): boolean => replicas.every(({ leaderId }) => leaderId === 0);
    await sim.time.until(leaderless, 5_000, 'group 1 to lose its leader');
    const responses = leave(leader, leaving);
    await sim.time.run(2_000);
    expect([leaving.removed, responses]).toEqual([false, []]);
    for (const [at, { raft }] of replicas.entries()) raft.step = steps[at] as typeof raft.step;
    await sim.time.until(() => responses.length > 0, 10_000, 'its removal');
    expect(responses).toMatchObject([{ result: 'removed' }]);
    expect((await one.write(await leaderOf(sim, 1), [set(IN_1, '1')])).code).toBe(Code.OK);
  });

  it('stays while a group would have no majority without it', async () => {
    const { sim } = await grouped();
    const leader = await leaderOf(sim, 0);
    const leaving = sim.nodes.find((node) => node !== leader) as SimNode;
    replicaOf(leader, 1).applyAndServe = () => {
      throw new Error('the state is broken');
    };
    const hasFailed = (): boolean => leader.cluster?.host.failures.size === 1;
    await sim.time.until(hasFailed, 1_000, 'the failure');
    const responses = leave(leader, leaving, 2_000);
    await sim.time.run(3_000);
    expect(responses).toMatchObject([{ message: expect.stringContaining('shard 1') }]);
    leader.crash();
    await leader.start();
    const hasLeft = (): boolean => {
      return sim.nodes.some(({ cluster }) => {
        return cluster?.members().every(({ nodeId }) => nodeId !== leaving.nodeId) === true;
      });
    };
    await sim.time.until(hasLeft, 10_000, 'its removal');
  });

  it('reports that only a cordoned node could take over; leaves after uncordon', async () => {
    const { sim } = await grouped({ joiners: 1 });
    const leader = await leaderOf(sim, 0);
    const [joiner] = sim.nodes.slice(3) as [SimNode];
    await sim.join(joiner);
    const query = async (call: AdminCall): Promise<void> => {
      const done: unknown[] = [];
      leader.calls?.admin(call, originOf('admin/a'), 5_000, (response) => done.push(response));
      await sim.time.until(() => done.length > 0, 6_000, call.kind);
      expect(done).toMatchObject([{ result: 'cordonSet' }]);
    };
    const { nodeId } = joiner;
    await query({ kind: 'cordonMember', nodeId });
    const leaving = sim.nodes.find((node) => node !== leader && groupsAt(node).length === 2);
    const responses = leave(leader, leaving as SimNode, 5_000);
    await sim.time.until(() => responses.length > 0, 10_000, 'the deadline');
    const message = expect.stringContaining(`${nodeId} is cordoned (cashe uncordon ${nodeId})`);
    expect(responses).toMatchObject([{ code: Code.DEADLINE_EXCEEDED, message }]);
    await query({ kind: 'uncordonMember', nodeId });
    const again = leave(leader, leaving as SimNode);
    await sim.time.until(() => again.length > 0, 60_000, 'its removal');
    expect(again).toMatchObject([{ result: 'removed' }]);
  });
});

describe('a node that joins a sharded cluster', () => {
  it('is reported as pending by the first member list that includes it', async () => {
    const { sim } = await grouped({ joiners: 1 });
    const leader = await leaderOf(sim, 0);
    const isBalanced = (): boolean => leader.cluster?.condition().placementWaits === 0;
    await sim.time.until(isBalanced, 5_000, 'balance');
    const joiner = sim.nodes[3] as SimNode;
    let reported: readonly string[] | undefined;
    const query = (): void => {
      leader.calls?.admin({ kind: 'listMembers' }, originOf('admin/a'), 5_000, (response) => {
        if (response.result !== 'members') return;
        const isKnown = response.members.some(({ nodeId }) => nodeId === joiner.nodeId);
        if (isKnown) reported = response.waitsFor;
        else sim.time.at(sim.time.nowMs + 1, query);
      });
    };
    query();
    await sim.join(joiner);
    await sim.time.until(() => reported !== undefined, 1_000, 'a response that knows it');
    expect(reported).toEqual([`${joiner.nodeId} is still catching up or is not responding`]);
  });
});

describe('a node that leaves an unsharded cluster', () => {
  it('names the unresponsive node while there is no majority without it', async () => {
    const sim = await HostCluster.start();
    const leader = await sim.waitForLeader();
    const [leaving, away] = sim.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
    away.crash();
    await sim.time.run(1_000);
    const responses = leave(leader, leaving, 2_000);
    await sim.time.until(() => responses.length > 0, 5_000, 'the deadline');
    const reason = `majority without it: no response from ${away.nodeId}`;
    expect(responses).toMatchObject([{ message: expect.stringContaining(reason) }]);
  });
});
