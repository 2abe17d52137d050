// R40: a batch of which the caller may write no key is answered without the log, and exactly-once
// holds all the same (R14, R15): whatever the policy becomes between two transmissions.
import { type AccessPolicy, Code, Outcome, openPolicy, type WriteAnswer } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { originOf } from '../../../server/test/support/origins.js';
import type { AdminResponse } from '../../src/ports.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

const app = originOf('client/app');

/** The app may write what begins with one of these. */
function policyOf(...prefixes: readonly string[]): AccessPolicy {
  const grants = prefixes.map((prefix) => ({ verb: 'write', prefix }) as const);
  const all = [{ verb: 'read', prefix: '' } as const, ...grants];
  return {
    roles: [{ name: 'app', grants: all }],
    bindings: [{ principal: 'client/*', role: 'app' }],
    tokens: [],
  };
}

async function start(access: AccessPolicy = policyOf('a')) {
  const sim = await HostCluster.start({ access });
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim, app);
  await client.open(leader);
  await sim.converge();
  return { sim, leader, client };
}

async function setAccess(client: HostClient, node: SimNode, policy: AccessPolicy): Promise<void> {
  const expectedRevision = node.replica.store.accessRevision();
  const call = { kind: 'setAccess', policy, expectedRevision } as const;
  const answer = await client.wait<AdminResponse>((done) =>
    node.calls?.admin(call, originOf('admin/a'), 5_000, done),
  );
  expect(answer.result).toBe('accessSet');
}

const lastIndex = (node: SimNode): number => node.replica.raft.status().lastIndex;
const denied = { code: Code.PERMISSION_DENIED, outcome: Outcome.NOT_COMMITTED };

describe('a batch of which the caller may write nothing', () => {
  it('never gets into the log, and each op has its own reason', async () => {
    const { leader, client } = await start();
    const before = lastIndex(leader);
    for (let count = 0; count < 10; count += 1) {
      const answer = await client.write(leader, [set('b', '1'), set('c', '1')]);
      expect(answer).toMatchObject(denied);
      expect(answer.exceptions.map(({ code, message }) => [code, message.slice(0, 33)])).toEqual([
        [Code.PERMISSION_DENIED, 'client/app needs write on key "b"'],
        [Code.PERMISSION_DENIED, 'client/app needs write on key "c"'],
      ]);
    }
    expect(lastIndex(leader)).toBe(before);
  });

  it('leaves a number that the next one skips', async () => {
    const { leader, client } = await start();
    expect(await client.write(leader, [set('b', '1')])).toMatchObject(denied);
    expect((await client.write(leader, [set('a', '1')])).code).toBe(Code.OK);
    expect(leader.replica.store.session(client.session)).toMatchObject({ appliedSequence: 2 });
  });

  it('goes through the log in the session of a node, which others share', async () => {
    const { sim, leader } = await start();
    const shared = new HostClient(sim, { principal: app.principal, address: '' });
    await shared.open(leader);
    const before = lastIndex(leader);
    const answer = await shared.write(leader, [set('b', '1')]);
    expect(answer).toMatchObject({ code: Code.OK, exceptions: [{ code: Code.PERMISSION_DENIED }] });
    expect(lastIndex(leader)).toBe(before + 1);
  });

  it('is told that its session is gone, or is somebody else’s, like any other', async () => {
    const { sim, leader, client } = await start();
    expect((await client.write(leader, [set('a', '1')])).code).toBe(Code.OK);
    const before = lastIndex(leader);
    const other = new HostClient(sim, originOf('client/other'));
    other.session = client.session;
    expect((await other.write(leader, [set('b', '1')])).code).toBe(Code.SESSION_CONFLICT);
    other.session = 9_999;
    expect((await other.write(leader, [set('b', '1')])).code).toBe(Code.SESSION_UNKNOWN);
    expect(lastIndex(leader)).toBe(before);
  });
});

describe('a policy that changes between two transmissions of a batch', () => {
  it('takes nothing back: the first one’s answer is given again', async () => {
    const { leader, client } = await start(policyOf('a', 'b'));
    const first = await client.write(leader, [set('b', '1')], { sequence: 1 });
    expect(first).toMatchObject({ code: Code.OK, exceptions: [] });
    await setAccess(client, leader, policyOf('a'));
    const before = lastIndex(leader);
    const again = await client.write(leader, [set('b', '1')], { sequence: 1 });
    expect(again).toMatchObject({ ...first, outcome: Outcome.COMMITTED });
    expect(lastIndex(leader)).toBe(before);
  });

  it('lets the second one through, once, where the first was refused', async () => {
    const { leader, client } = await start();
    expect(await client.write(leader, [set('b', '1')], { sequence: 1 })).toMatchObject(denied);
    await setAccess(client, leader, openPolicy);
    for (let count = 0; count < 2; count += 1) {
      const answer = await client.write(leader, [set('b', '1')], { sequence: 1 });
      expect(answer).toMatchObject({ code: Code.OK, exceptions: [] });
    }
    expect(leader.replica.store.stats().entries).toBe(1);
  });

  it('is never judged by a leader that was replaced and does not know it', async () => {
    const { sim, leader, client } = await start();
    sim.isolate(leader, true);
    const answers: WriteAnswer[] = [];
    client.send(leader, [set('b', '1')], (answer) => answers.push(answer), { sequence: 1 });
    const next = await sim.waitForLeader(leader);
    await setAccess(client, next, openPolicy);
    expect((await client.write(next, [set('b', '1')], { sequence: 1 })).code).toBe(Code.OK);
    await sim.time.until(() => answers.length === 1, 10_000, 'the old leader’s answer');
    expect(answers[0]?.code).not.toBe(Code.PERMISSION_DENIED);
  });
});
