// A cordoned node leads no group that another node could lead, and swaps roles with a learner if
// there is one. Nothing else changes, including the number of voters.
import { Code } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { anonymous } from '../../../../server/test/support/origins.js';
import type { AdminCall, AdminResponse } from '../../src/ports.js';
import { HostClient } from '../support/host-client.js';
import { HostCluster, type HostClusterOptions } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

async function ready(options: HostClusterOptions = {}) {
  const sim = await HostCluster.start(options);
  const leader = await sim.waitForLeader();
  await sim.converge();
  const client = new HostClient(sim);
  const query = (call: AdminCall, through = leader): Promise<AdminResponse> =>
    client.wait((done) => through.calls?.admin(call, anonymous, 5_000, done));
  const cordon = ({ nodeId }: Pick<SimNode, 'nodeId'>): Promise<AdminResponse> =>
    query({ kind: 'cordonMember', nodeId });
  const others = sim.nodes.filter((node) => node !== leader) as [SimNode, SimNode, SimNode];
  return { sim, leader, others, send: query, cordon };
}

function votersOf(node: SimNode): readonly number[] {
  return [...node.replica.raft.status().configurationCommitted.voters].sort((a, b) => a - b);
}

describe('a cordoned node', () => {
  it('transfers leadership, and does not get it back while others can lead', async () => {
    const { sim, leader, others, send: query, cordon } = await ready();
    expect(await cordon(leader)).toMatchObject({ result: 'cordonSet' });
    await sim.time.until(() => others.some((node) => node.leads), 3_000, 'another leader');
    const now = await sim.waitForLeader();
    const third = others.find((node) => node !== now) as SimNode;
    expect(await query({ kind: 'transferLeadership', group: 0, nodeId: '' }, now)).toMatchObject({
      result: 'transferred',
      nodeId: third.nodeId,
    });
    const { nodeId } = leader;
    expect(await query({ kind: 'transferLeadership', group: 0, nodeId }, third)).toMatchObject({
      code: Code.INVALID_ARGUMENT,
      message: expect.stringContaining(`cashe uncordon ${nodeId}`),
    });
    third.crash();
    expect(await sim.waitForLeader()).toBe(now);
  });

  it('keeps leading if it is alone, and leads when the others cannot', async () => {
    const { sim, leader, others, cordon, send: query } = await ready();
    const [first, second] = others;
    await cordon(first);
    await cordon(second);
    const rejected = await query({ kind: 'transferLeadership', group: 0, nodeId: '' });
    expect(rejected).toMatchObject({
      code: Code.ABORTED,
      message: expect.stringMatching(/voters are cordoned: run cashe uncordon \S+ to let it lead/),
    });
    leader.crash();
    const next = await sim.waitForLeader();
    expect([first, second]).toContain(next);
    await sim.time.run(5_000);
    expect(next.leads).toBe(true);
  });

  it('leads none of several groups, not even the meta group', async () => {
    const { sim, leader, cordon } = await ready({ groups: 3 });
    await cordon(leader);
    const led = (): boolean => {
      return [...(leader.cluster?.host.replicas.values() ?? [])].some(({ leads }) => leads);
    };
    await sim.time.until(() => !led(), 20_000, 'the end of its last lead');
    await sim.time.run(10_000);
    expect(led()).toBe(false);
  });

  it('swaps its vote with a spare, leader or not, and can then leave', async () => {
    const { sim, leader, others, send: query, cordon } = await ready({ joiners: 1 });
    const spare = sim.nodes.at(-1) as SimNode;
    await cordon(leader);
    expect(votersOf(others[0])).toEqual([1, 2, 3]);
    const counts = new Set<number>();
    await sim.join(spare);
    await sim.time.until(
      () => {
        counts.add(votersOf(others[0]).length);
        return votersOf(others[0]).includes(spare.replicaId);
      },
      5_000,
      'the vote of the spare',
    );
    expect([...counts]).toEqual([3]);
    expect(votersOf(others[0])).not.toContain(leader.replicaId);
    const call = { kind: 'removeMember', nodeId: leader.nodeId, replace: false } as const;
    expect(await query(call, others[0])).toMatchObject({ result: 'removed' });
    expect(votersOf(others[0])).toHaveLength(3);
  });

  it('stays cordoned until uncordoned; an unknown id gives NOT_FOUND', async () => {
    const { sim, leader, others, send: query, cordon } = await ready();
    const [first] = others;
    const shown = (): unknown => {
      const members = leader.calls?.topology().members ?? [];
      return members.find(({ nodeId }) => nodeId === first.nodeId)?.cordoned;
    };
    await cordon(first);
    await sim.converge();
    const { lastIndex } = leader.replica.raft.status();
    expect(await cordon(first)).toMatchObject({ result: 'cordonSet' });
    expect(leader.replica.raft.status().lastIndex).toBe(lastIndex);
    expect(shown()).toBe(true);
    const { nodeId } = first;
    expect(await query({ kind: 'uncordonMember', nodeId })).toMatchObject({ result: 'cordonSet' });
    expect(shown()).toBe(false);
    expect(await query({ kind: 'transferLeadership', group: 0, nodeId })).toMatchObject({
      result: 'transferred',
    });
    const nobody = { code: Code.NOT_FOUND, message: 'no member has the id nobody' };
    expect(await cordon({ nodeId: 'nobody' })).toMatchObject(nobody);
  });
});
