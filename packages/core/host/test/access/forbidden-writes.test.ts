// A batch whose ops are all forbidden is rejected without a log entry. Exactly-once execution must
// still hold, however the policy changes between two transmissions.
import { type AccessPolicy, Code, Outcome, openPolicy, type WriteResponse } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { originOf } from '../../../../server/test/support/origins.js';
import type { AdminResponse } from '../../src/ports.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

const app = originOf('client/app');

/** A policy that lets the app write keys with these prefixes. */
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
  const response = await client.wait<AdminResponse>((done) =>
    node.calls?.admin(call, originOf('admin/a'), 5_000, done),
  );
  expect(response.result).toBe('accessSet');
}

const lastIndex = (node: SimNode): number => node.replica.raft.status().lastIndex;
const denied = { code: Code.PERMISSION_DENIED, outcome: Outcome.NOT_COMMITTED };

describe('a batch whose ops are all forbidden', () => {
  it('never enters the log, and each op gets its own error', async () => {
    const { leader, client } = await start();
    const before = lastIndex(leader);
    for (let count = 0; count < 10; count += 1) {
      const response = await client.write(leader, [set('b', '1'), set('c', '1')]);
      expect(response).toMatchObject(denied);
      expect(response.exceptions.map(({ code, message }) => [code, message.slice(0, 33)])).toEqual([
        [Code.PERMISSION_DENIED, 'client/app needs write on key "b"'],
        [Code.PERMISSION_DENIED, 'client/app needs write on key "c"'],
      ]);
    }
    expect(lastIndex(leader)).toBe(before);
  });

  it('leaves a sequence gap that the next batch skips', async () => {
    const { leader, client } = await start();
    expect(await client.write(leader, [set('b', '1')])).toMatchObject(denied);
    expect((await client.write(leader, [set('a', '1')])).code).toBe(Code.OK);
    expect(leader.replica.store.session(client.session)).toMatchObject({ appliedSequence: 2 });
  });

  it('goes through the log if it is in a shared proxy session', async () => {
    const { sim, leader } = await start();
    const shared = new HostClient(sim, { principal: app.principal, address: '' });
    await shared.open(leader);
    const before = lastIndex(leader);
    const response = await shared.write(leader, [set('b', '1')]);
    expect(response).toMatchObject({
      code: Code.OK,
      exceptions: [{ code: Code.PERMISSION_DENIED }],
    });
    expect(lastIndex(leader)).toBe(before + 1);
  });

  it('gets the usual error if its session is unknown or has another owner', async () => {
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
  it('does not undo the first: its cached response is returned', async () => {
    const { leader, client } = await start(policyOf('a', 'b'));
    const first = await client.write(leader, [set('b', '1')], { sequence: 1 });
    expect(first).toMatchObject({ code: Code.OK, exceptions: [] });
    await setAccess(client, leader, policyOf('a'));
    const before = lastIndex(leader);
    const again = await client.write(leader, [set('b', '1')], { sequence: 1 });
    expect(again).toMatchObject({ ...first, outcome: Outcome.COMMITTED });
    expect(lastIndex(leader)).toBe(before);
  });

  it('lets the second execute once if the first was denied', async () => {
    const { leader, client } = await start();
    expect(await client.write(leader, [set('b', '1')], { sequence: 1 })).toMatchObject(denied);
    await setAccess(client, leader, openPolicy);
    for (let count = 0; count < 2; count += 1) {
      const response = await client.write(leader, [set('b', '1')], { sequence: 1 });
      expect(response).toMatchObject({ code: Code.OK, exceptions: [] });
    }
    expect(leader.replica.store.stats().entries).toBe(1);
  });

  it('is never enforced by a deposed leader that is unaware of it', async () => {
    const { sim, leader, client } = await start();
    sim.isolate(leader, true);
    const responses: WriteResponse[] = [];
    client.send(leader, [set('b', '1')], (response) => responses.push(response), { sequence: 1 });
    const next = await sim.waitForLeader(leader);
    await setAccess(client, next, openPolicy);
    expect((await client.write(next, [set('b', '1')], { sequence: 1 })).code).toBe(Code.OK);
    await sim.time.until(() => responses.length === 1, 10_000, 'the old leader’s response');
    expect(responses[0]?.code).not.toBe(Code.PERMISSION_DENIED);
  });
});
