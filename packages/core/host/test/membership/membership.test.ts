// Membership on simulated nodes: admission, promotion, and when a leader may make changes.

import { Code, Outcome, type WriteResponse } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { anonymous } from '../../../../server/test/support/origins.js';
import { SteppedDisk } from '../../../wal/test/support/memory-disk.js';
import type { AdminCall, AdminResponse } from '../../src/ports.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

function voters(node: SimNode): readonly number[] {
  return node.replica.raft.status().configurationCommitted.voters;
}

describe('a leader that is still applying entries of earlier terms', () => {
  it('removes no member that is missing from its stale node table', async () => {
    const sim = await HostCluster.start({ nodes: 1, joiners: 2 });
    const [member, late, other] = sim.nodes as [SimNode, SimNode, SimNode];
    await sim.join(late);
    await sim.converge();
    late.holdApplying(true);
    await sim.join(other);
    await sim.time.until(() => voters(member).length === 3, 5_000, 'three voters');
    member.replica.raft.transferLeadership(late.replicaId);
    await sim.time.until(() => late.leads, 1_000, 'the new leader');
    await sim.time.run(2_000);
    expect(late.leads).toBe(true);
    expect(late.replica.store.nodes()).toHaveLength(2);
    expect(voters(late)).toHaveLength(3);
    late.holdApplying(false);
    await sim.converge();
    await sim.time.run(1_000);
    expect(sim.nodes.map((node) => [node.removed, node.failure])).toEqual(
      Array(3).fill([false, undefined]),
    );
    expect(voters(late)).toHaveLength(3);
  });

  it('demotes no voter because of an outdated setting', async () => {
    const settings = { replicationFactor: 5 };
    const sim = await HostCluster.start({ nodes: 5, settings });
    const leader = await sim.waitForLeader();
    const change = (replicationFactor: number): void => {
      const call = { kind: 'changeSettings', changes: { replicationFactor } } as const;
      leader.calls?.admin(call, anonymous, 5_000, () => undefined);
    };
    const haveVotes = (count: number): Promise<void> =>
      sim.time.until(() => voters(leader).length === count, 5_000, `${count} voters`);
    change(3);
    await haveVotes(3);
    await sim.converge();
    const others = sim.nodes.filter((node) => node !== leader);
    const late = others.find(({ replicaId }) => voters(leader).includes(replicaId)) as SimNode;
    late.holdApplying(true);
    change(5);
    await haveVotes(5);
    await sim.time.run(100);
    leader.replica.raft.transferLeadership(late.replicaId);
    await sim.time.until(() => late.leads, 1_000, 'the new leader');
    await sim.time.run(1_000);
    expect(late.replica.store.settings().replicationFactor).toBe(3);
    expect(voters(late)).toHaveLength(5);
  });

  it('drops no record of a node that has left and rejoined', async () => {
    const sim = await HostCluster.start({ joiners: 1 });
    const leader = await sim.waitForLeader();
    const late = sim.nodes.find((node) => node !== leader) as SimNode;
    const guest = sim.nodes.at(-1) as SimNode;
    await sim.join(guest);
    await sim.converge();
    late.holdApplying(true);
    const responses: AdminResponse[] = [];
    const leave = { kind: 'removeMember', nodeId: guest.nodeId, replace: true } as const;
    leader.calls?.admin(leave, anonymous, 5_000, (response) => responses.push(response));
    await sim.time.until(() => responses.length > 0, 5_000, 'the removal');
    expect(responses).toMatchObject([{ result: 'removed' }]);
    guest.crash();
    guest.disk = new SteppedDisk();
    await sim.join(guest);
    await sim.time.run(1_000);
    leader.replica.raft.transferLeadership(late.replicaId);
    await sim.time.until(() => late.leads, 1_000, 'the new leader');
    // The leader plans membership changes every 100 ms, so this gives it a chance to act on stale
    // state.
    await sim.time.run(150);
    expect(late.replica.isSettled).toBe(false);
    late.holdApplying(false);
    await sim.time.run(1_000);
    expect(late.leads).toBe(true);
    expect(late.replica.store.nodes()).toHaveLength(4);
    expect(guest.removed).toBe(false);
  });
});

describe('a node with an apply backlog', () => {
  /** Smaller than any one of the values that these tests write. */
  const config = { applyLagBytesMax: 4_000 };
  const value = 'v'.repeat(5_000);

  async function behind(): Promise<{ sim: HostCluster; nodes: readonly SimNode[] }> {
    const sim = await HostCluster.start({ nodes: 1, joiners: 2, config });
    const [member, late, other] = sim.nodes as [SimNode, SimNode, SimNode];
    await sim.join(late);
    await sim.join(other);
    late.holdApplying(true);
    const client = new HostClient(sim);
    await client.open(member);
    await client.write(member, [set('a', value)]);
    return { sim, nodes: [member, late, other] };
  }

  it('is promoted as soon as it could serve, and no earlier', async () => {
    const { sim, nodes } = await behind();
    const [member, late] = nodes as [SimNode, SimNode];
    await sim.time.run(1_000);
    const { lastIndex, progress } = member.replica.raft.status();
    expect(progress.map(({ matchIndex }) => matchIndex)).toEqual([lastIndex, lastIndex]);
    expect(voters(member)).toHaveLength(1);
    late.holdApplying(false);
    await sim.time.until(() => voters(member).length === 3, 500, 'three voters');
  });

  it('does not replace a failed leader if another node can', async () => {
    const sim = await HostCluster.start({ config });
    const leader = await sim.waitForLeader();
    const [late, able] = sim.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
    const client = new HostClient(sim);
    await client.open(leader);
    late.holdApplying(true);
    await client.write(leader, [set('a', value)]);
    await sim.time.run(100);
    leader.crash();
    expect(await sim.waitForLeader()).toBe(able);
    able.crash();
    await leader.start();
    late.holdApplying(false);
    await sim.waitForLeader(able);
  });
});

describe('a leader transfer requested by an operator', () => {
  const WAIT_MS = 10_000;

  async function ready() {
    const sim = await HostCluster.start();
    const leader = await sim.waitForLeader();
    const client = new HostClient(sim);
    await client.open(leader);
    const [down, other] = sim.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
    const transfer = (nodeId: string, through = leader): Promise<AdminResponse> =>
      client.wait((done) => {
        const call = { kind: 'transferLeadership', group: 0, nodeId } as const;
        through.calls?.admin(call, anonymous, WAIT_MS, done);
      });
    return { sim, client, leader, down, other, transfer };
  }

  it('succeeds, and writes wait for it or are safe to retry', async () => {
    const { sim, client, leader, other, transfer } = await ready();
    const response = await transfer(other.nodeId);
    expect(response).toMatchObject({ result: 'transferred', nodeId: other.nodeId });
    expect(await sim.waitForLeader()).toBe(other);
    expect(await client.write(leader, [set('a', '1')])).toMatchObject({ code: Code.OK });
  });

  it('succeeds even if every fsync takes longer than an election timeout', async () => {
    const { sim, other, transfer } = await ready();
    await sim.converge();
    for (const node of sim.nodes) node.syncMs = 400;
    const response = await transfer(other.nodeId);
    expect(response).toMatchObject({ result: 'transferred', nodeId: other.nodeId });
    expect(other.leads).toBe(true);
  });

  it('has no effect if the target fails before it is asked to campaign', async () => {
    const { client, leader, down, transfer } = await ready();
    down.pause();
    await client.write(leader, [set('a', '1')]);
    expect(await transfer(down.nodeId)).toMatchObject({
      outcome: Outcome.NOT_COMMITTED,
      message: expect.stringContaining('timed out'),
    });
  });

  it('leaves a former leader with the age of its last contact with a quorum', async () => {
    const { sim, leader, other, transfer } = await ready();
    await sim.time.run(10_000);
    other.syncMs = 200;
    const done = transfer(other.nodeId);
    let ageMs: number | undefined;
    const sample = (): void => {
      if (leader.leads) sim.time.after(1, sample);
      else ageMs = leader.replica.ageMs();
    };
    sample();
    await done;
    expect(ageMs).toBeLessThan(1_000);
  });

  it('succeeds if the target is paused briefly', async () => {
    const { sim, other, transfer } = await ready();
    await sim.converge();
    other.pause();
    sim.time.at(sim.time.nowMs + 220, () => other.resume());
    expect(await transfer(other.nodeId)).toMatchObject({ result: 'transferred' });
    expect(other.leads).toBe(true);
  });

  it('without a named target succeeds if another voter wins the election', async () => {
    const { sim, leader, transfer } = await ready();
    await sim.converge();
    const { term } = leader.replica;
    const followers = sim.nodes.filter((node) => node !== leader);
    const crashCandidate = () => {
      if (leader.replica.term === term) return sim.time.at(sim.time.nowMs + 0.1, crashCandidate);
      leader.replica.setMayCampaign(false);
      leader.replica.setMayCampaign = () => undefined;
      followers.find(({ replica }) => replica.raft.status().role === 'candidate').crash();
    };
    crashCandidate();
    const response = await transfer('');
    const [survivor] = followers.filter(({ cluster }) => cluster !== undefined);
    expect(response).toMatchObject({ result: 'transferred', nodeId: survivor.nodeId });
  });

  it('is tried once if the target just failed; writes pause, then resume', async () => {
    const { sim, client, leader, down, transfer } = await ready();
    const { term } = leader.replica;
    await sim.converge();
    down.pause();
    const startedMs = sim.time.nowMs;
    const writes: WriteResponse[] = [];
    sim.time.at(startedMs + 50, () =>
      client.send(leader, [set('a', '1')], (one) => writes.push(one)),
    );
    const response = await transfer(down.nodeId);
    expect(response).toMatchObject({ result: 'rejected', code: Code.ABORTED });
    expect(response).toMatchObject({ outcome: Outcome.UNKNOWN });
    expect(response).toMatchObject({
      message: expect.stringContaining(`${leader.nodeId} is still the leader`),
    });
    const timeoutMs = sim.config.electionTicksMax * sim.config.tickMs;
    expect(sim.time.nowMs - startedMs).toBeLessThanOrEqual(timeoutMs + 50);
    await sim.time.until(() => writes.length === 1, 50, 'the write');
    expect(writes).toMatchObject([{ code: Code.OK }]);
    expect(leader.replica.term).toBe(term);
  });

  it('is not completed later by a target that was paused throughout', async () => {
    const { sim, client, leader, down, transfer } = await ready();
    const { term } = leader.replica;
    down.pause();
    expect(await transfer(down.nodeId)).toMatchObject({ outcome: Outcome.UNKNOWN });
    expect(await client.write(leader, [set('a', '1')])).toMatchObject({ code: Code.OK });
    down.resume();
    await sim.time.run(1_000);
    expect([sim.leader(), leader.replica.term]).toEqual([leader, term]);
  });

  it('is not tried with a failed target; with no target, picks a live voter', async () => {
    const { sim, leader, down, other, transfer } = await ready();
    down.crash();
    await sim.time.run(500);
    const startedMs = sim.time.nowMs;
    const response = await transfer(down.nodeId);
    expect(response).toMatchObject({ code: Code.ABORTED });
    expect(response).toMatchObject({ message: expect.stringContaining('is not responding') });
    expect(sim.time.nowMs - startedMs).toBeLessThan(20);
    expect(leader.leads).toBe(true);
    expect(await transfer('')).toMatchObject({ result: 'transferred', nodeId: other.nodeId });
  });
});

describe('a leader transfer without an eligible target', () => {
  it('fails with the reason, and the leader stays', async () => {
    const sim = await HostCluster.start({ joiners: 1, config: { applyLagBytesMax: 4_000 } });
    const leader = await sim.waitForLeader();
    const spare = sim.nodes.at(-1) as SimNode;
    await sim.join(spare);
    await sim.converge();
    const [down, other] = sim.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
    const client = new HostClient(sim);
    await client.open(leader);
    const query = (call: AdminCall, ms = 5_000): Promise<AdminResponse> =>
      client.wait((done) => leader.calls?.admin(call, anonymous, ms, done));
    const transfer = (nodeId: string) => query({ kind: 'transferLeadership', group: 0, nodeId });
    down.crash();
    other.holdApplying(true);
    await client.write(leader, [set('a', 'v'.repeat(5_000))]);
    await sim.time.run(500);
    const nobody = { code: Code.ABORTED, message: expect.stringContaining('no other voter') };
    expect(await transfer('')).toMatchObject(nobody);
    spare.crash();
    other.holdApplying(false);
    await sim.time.run(500);
    await query({ kind: 'removeMember', nodeId: other.nodeId, replace: false }, 200);
    const leaving = { message: expect.stringContaining(`${other.nodeId} is leaving`) };
    expect(await transfer(other.nodeId)).toMatchObject(leaving);
    expect(await transfer('')).toMatchObject(nobody);
    expect(leader.leads).toBe(true);
  });
});

describe('the member list', () => {
  it('shows committed roles and changes in progress', async () => {
    const sim = await HostCluster.start({ nodes: 1, joiners: 2 });
    const [member, first, second] = sim.nodes as [SimNode, SimNode, SimNode];
    await sim.join(first);
    await sim.join(second);
    const parts = (): unknown => {
      const { members = [] } = member.calls?.topology() ?? {};
      return members.map(({ role, becomes }) => [role, becomes]);
    };
    const { raft } = member.replica;
    const isJoint = (): boolean => raft.status().configuration.votersOutgoing.length > 0;
    await sim.time.until(isJoint, 1_000, 'the promotion');
    first.pause();
    second.pause();
    await sim.time.run(100);
    const joining = ['learner', 'voter'];
    expect(parts()).toEqual([['voter', undefined], joining, joining]);
    first.resume();
    second.resume();
    await sim.time.until(() => !isJoint(), 1_000, 'the end of the joint configuration');
    first.pause();
    second.pause();
    await sim.time.run(100);
    expect(parts()).toEqual([['voter', undefined], joining, joining]);
    first.resume();
    second.resume();
    await sim.time.until(() => voters(second).length === 3, 1_000, 'three voters');
    await sim.converge();
    expect(parts()).toEqual(Array(3).fill(['voter', undefined]));
  });
});
