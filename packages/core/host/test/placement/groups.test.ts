// A failure in one of a node's groups must not take down the others. Breaks one replica on
// simulated nodes with several groups.
import { type AccessPolicy, Code } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { originOf } from '../../../../server/test/support/origins.js';
import type { AdminResponse } from '../../src/ports.js';
import type { BackupResult } from '../../src/requests/backup.js';
import { grouped, IN_1, IN_2, leaderOf, replicaOf } from '../support/groups.js';
import { HostClient, set } from '../support/host-client.js';
import type { SimNode } from '../support/sim-node.js';

/** A policy that grants everything to one principal and nothing to others. */
function granting(principal: string): AccessPolicy {
  const grants = (['read', 'write'] as const).map((verb) => ({ verb, prefix: '' }));
  return { roles: [{ name: 'all', grants }], bindings: [{ principal, role: 'all' }], tokens: [] };
}

const broken = (): never => {
  throw new Error('the state is broken');
};

describe('a replica that fails', () => {
  it('stops alone: its node serves other groups, and other nodes serve it', async () => {
    const { sim, one, two } = await grouped();
    const leader = await leaderOf(sim, 1);
    replicaOf(leader, 1).applyAndServe = broken;
    const next = await leaderOf(sim, 1, leader);
    expect(leader.failure).toBeUndefined();
    expect([...(leader.cluster?.host.failures ?? [])]).toEqual([[1, 'the state is broken']]);
    expect((await one.write(next, [set(IN_1, '1')])).code).toBe(Code.OK);
    expect((await two.write(await leaderOf(sim, 2), [set(IN_2, '1')])).code).toBe(Code.OK);
    expect(await two.text(leader, IN_2)).toBe('1');
    // The node whose replica failed still forwards writes to the group's new leader.
    expect((await one.write(leader, [set(IN_1, '2')])).code).toBe(Code.OK);
  });

  it('fails its pending requests, and sends or writes nothing more', async () => {
    const { sim, one } = await grouped();
    const leader = await leaderOf(sim, 1);
    const replica = replicaOf(leader, 1);
    const { lastIndex } = replica.raft.status();
    const takeReady = replica.takeReady.bind(replica);
    replica.takeReady = () => {
      if (replica.raft.status().lastIndex === lastIndex) return takeReady();
      takeReady();
      return broken();
    };
    const response = await one.write(leader, [set(IN_1, '1')]);
    expect(response.code).toBe(Code.UNKNOWN_OUTCOME);
    const next = await leaderOf(sim, 1, leader);
    expect(await one.text(next, IN_1)).toBeUndefined();
    leader.crash();
    await leader.start();
    // The next leader's entry takes the index of the lost entry.
    await sim.time.until(
      () => replicaOf(leader, 1).store.appliedIndex > lastIndex,
      5_000,
      'the replica to be back',
    );
    expect(replicaOf(leader, 1).store.digest()).toEqual(replicaOf(next, 1).store.digest());
  });

  it.each([
    ['before its snapshot counts', 'applyAndServe'],
    ['when it does', 'none'],
  ] as const)('stops alone %s, and the others take snapshots', async (_, step) => {
    const { sim } = await grouped();
    const node = sim.nodes[0] as SimNode;
    const replica = replicaOf(node, 1);
    replica.raft.compact = broken;
    node.syncMs = 200;
    replica.snapshots.whenCovers(1, () => undefined);
    await sim.time.until(() => replica.snapshots.isBusy, 1_000, 'the snapshot');
    await sim.time.run(50);
    if (step !== 'none') replica[step] = broken;
    await sim.time.run(1_000);
    expect([...(node.cluster?.host.failures.keys() ?? [])]).toEqual([1]);
    expect(node.failure).toBeUndefined();
    let isTaken = false;
    replicaOf(node, 2).snapshots.whenCovers(1, () => {
      isTaken = true;
    });
    await sim.time.until(() => isTaken, 2_000, 'a snapshot of another group');
  });

  it('fails the requests that wait for its snapshot', async () => {
    const { sim } = await grouped();
    const leader = await leaderOf(sim, 1);
    const replica = replicaOf(leader, 1);
    leader.syncMs = 200;
    const responses: BackupResult[] = [];
    leader.calls?.backup(1, originOf('admin/a'), 5_000, (response) => responses.push(response));
    await sim.time.until(() => replica.snapshots.isBusy, 1_000, 'the snapshot');
    replica.applyAndServe = broken;
    await sim.time.until(() => responses.length > 0, 2_000, 'a response');
    expect(responses).toMatchObject([{ kind: 'rejected', code: Code.UNAVAILABLE }]);
  });

  it("stops the whole node if it is the meta group's replica", async () => {
    const { sim } = await grouped();
    const [node] = sim.nodes;
    replicaOf(node as SimNode, 0).applyAndServe = broken;
    await sim.time.until(() => node?.failure !== undefined, 1_000, 'the end of the node');
    expect(node?.failure?.message).toBe('the state is broken');
  });
});

describe('a node with several groups', () => {
  it('serves while one of them has no leader', async () => {
    const { sim, two } = await grouped();
    for (const node of sim.nodes) replicaOf(node, 1).raft.step = () => undefined;
    await sim.time.until(
      () => sim.nodes.every((node) => replicaOf(node, 1).leaderId === 0),
      5_000,
      'group 1 to lose its leader',
    );
    expect(sim.nodes.map((node) => node.calls?.serving())).toEqual([true, true, true]);
    expect((await two.write(await leaderOf(sim, 2), [set(IN_2, '1')])).code).toBe(Code.OK);
  });

  it('enforces a revocation in all once acknowledged, also after a restart', async () => {
    const { sim } = await grouped({ access: granting('client/a') });
    const [caller, admin] = [originOf('client/a'), originOf('admin/root')];
    const client = new HostClient(sim, caller, 1);
    await client.open(await leaderOf(sim, 1));
    expect((await client.write(await leaderOf(sim, 1), [set(IN_1, '1')])).code).toBe(Code.OK);
    const policy = granting('client/b');
    const call = { kind: 'setAccess', policy, expectedRevision: 1 } as const;
    const { calls } = await leaderOf(sim, 0);
    const response = await client.wait<AdminResponse>((done) =>
      calls?.admin(call, admin, 5_000, done),
    );
    expect(response).toMatchObject({ result: 'accessSet', revision: 2 });
    for (const node of sim.nodes) {
      node.crash();
      await node.start();
    }
    const denied = await client.write(await leaderOf(sim, 1), [set(IN_1, '2')]);
    expect(denied.code).toBe(Code.PERMISSION_DENIED);
  });
});
