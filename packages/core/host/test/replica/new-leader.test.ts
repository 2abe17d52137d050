// A new leader with an apply backlog has stale state and must decide nothing from it. On simulated
// nodes, one follower's state machine is paused before it becomes leader.
import { type AccessPolicy, Code } from '@cashe/codec';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { originOf } from '../../../../server/test/support/origins.js';
import type { AdminResponse } from '../../src/ports.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

const reader: AccessPolicy = {
  roles: [{ name: 'reader', grants: [{ verb: 'read', prefix: '' }] }],
  bindings: [{ principal: 'client/*', role: 'reader' }],
  tokens: [],
};

describe('a new leader that is still applying entries of earlier terms', () => {
  let sim: HostCluster;
  let client: HostClient;
  let old: SimNode;
  let late: SimNode;

  beforeEach(async () => {
    // Apply one entry per step, so that any premature action falls between two entries.
    sim = await HostCluster.start({ config: { appliedOpsPerStepMax: 1 } });
    old = await sim.waitForLeader();
    late = sim.nodes.find((node) => node !== old) as SimNode;
    client = new HostClient(sim, originOf('client/c'));
    await client.open(old);
    await client.write(old, [set('k', 'first')]);
    await sim.converge();
    late.holdApplying(true);
    for (const value of ['second', 'third']) await client.write(old, [set('k', value)]);
  });

  async function transferLeaderships(): Promise<void> {
    await sim.time.run(100);
    old.replica.raft.transferLeadership(late.replicaId);
    expect(await sim.waitForLeader(old)).toBe(late);
  }

  it('leaves no settled leader: the previous one decides nothing more', async () => {
    expect(old.replica.isSettled).toBe(true);
    await transferLeaderships();
    expect([old.replica.isSettled, late.replica.isSettled]).toEqual([false, false]);
    late.holdApplying(false);
  });

  it('serves no read until it has applied them', async () => {
    await transferLeaderships();
    const read = client.text(late, 'k');
    await sim.time.run(100);
    late.holdApplying(false);
    expect(await read).toBe('third');
  });

  it('proposes nothing until then, and then checks the current policy', async () => {
    const call = { kind: 'setAccess', policy: reader, expectedRevision: 1 } as const;
    const change = client.wait<AdminResponse>((done) =>
      old.calls?.admin(call, originOf('admin/a'), 5_000, done),
    );
    expect(await change).toMatchObject({ result: 'accessSet' });
    await transferLeaderships();
    const write = client.write(late, [set('k', 'denied')]);
    await sim.time.run(100);
    late.holdApplying(false);
    expect(await write).toMatchObject({ exceptions: [{ code: Code.PERMISSION_DENIED }] });
    expect(await client.text(late, 'k')).toBe('third');
  });
});
