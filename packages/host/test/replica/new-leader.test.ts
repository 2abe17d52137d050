// A new leader that has yet to apply what was committed before it: its state is old, and nothing
// may be decided by it. Whole nodes on virtual time; one follower's state machine stands still.
import { type AccessPolicy, Code } from '@cashe/codec';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { originOf } from '../../../server/test/support/origins.js';
import type { AdminResponse } from '../../src/ports.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

const reader: AccessPolicy = {
  roles: [{ name: 'reader', grants: [{ verb: 'read', prefix: '' }] }],
  bindings: [{ principal: 'client/*', role: 'reader' }],
  tokens: [],
};

describe('a new leader that has yet to apply what was committed before it', () => {
  let sim: HostCluster;
  let client: HostClient;
  let old: SimNode;
  let late: SimNode;

  beforeEach(async () => {
    // One entry per step: whatever is done too early comes between two of them.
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

  async function handOver(): Promise<void> {
    await sim.time.run(100);
    old.replica.raft.transferLeadership(late.replicaId);
    expect(await sim.waitForLeader(old)).toBe(late);
  }

  it('is the only one that knows: the one before it decides nothing more (R42)', async () => {
    expect(old.replica.isSettled).toBe(true);
    await handOver();
    expect([old.replica.isSettled, late.replica.isSettled]).toEqual([false, false]);
    late.holdApplying(false);
  });

  it('reads nothing before it has (R4)', async () => {
    await handOver();
    const read = client.text(late, 'k');
    await sim.time.run(100);
    late.holdApplying(false);
    expect(await read).toBe('third');
  });

  it('proposes nothing before it has, and then by the policy in force (R40)', async () => {
    const call = { kind: 'setAccess', policy: reader, expectedRevision: 1 } as const;
    const change = client.wait<AdminResponse>((done) =>
      old.calls?.admin(call, originOf('admin/a'), 5_000, done),
    );
    expect(await change).toMatchObject({ result: 'accessSet' });
    await handOver();
    const write = client.write(late, [set('k', 'denied')]);
    await sim.time.run(100);
    late.holdApplying(false);
    expect(await write).toMatchObject({ exceptions: [{ code: Code.PERMISSION_DENIED }] });
    expect(await client.text(late, 'k')).toBe('third');
  });
});
