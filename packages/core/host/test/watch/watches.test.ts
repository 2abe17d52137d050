// A watch delivers every change once and in order, from any replica, across leader changes, crashes
// and snapshots. Changes that it cannot deliver are reported as a gap. Uses simulated nodes.
import { Code, opFor } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { originOf } from '../../../../server/test/support/origins.js';
import { grouped, IN_1, IN_2, leaderOf } from '../support/groups.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster, type HostClusterOptions } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';
import { Watcher } from '../support/watcher.js';

interface Ready {
  readonly sim: HostCluster;
  readonly leader: SimNode;
  readonly follower: SimNode;
  readonly client: HostClient;
}

async function ready(options: HostClusterOptions = {}, principal = 'anonymous'): Promise<Ready> {
  const sim = await HostCluster.start(options);
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim, originOf(principal));
  await client.open(leader);
  const follower = sim.nodes.find((node) => node !== leader) ?? leader;
  return { sim, leader, follower, client };
}

describe('a watch', () => {
  it('reports each kind of change in its range, with the previous value', async () => {
    const { client, follower, leader, sim } = await ready({ settings: { entriesMax: 2 } });
    const watcher = new Watcher(sim, { prefix: 'a', previousValues: true });
    await watcher.at(follower);
    await client.write(leader, [set('a1', 'x'), set('b', 'no'), set('a1', 'y', 30)]);
    await watcher.until(3);
    await client.write(leader, [set('a2', 'z'), set('c', '1'), set('d', '2')]);
    await client.write(leader, [set('a3', 'w'), opFor.delete('a3')]);
    await watcher.until(7);
    expect(watcher.texts).toEqual([
      'set a1=x',
      'set a1=y',
      'expire a1',
      'set a2=z',
      'evict a2',
      'set a3=w',
      'delete a3',
    ]);
    const [first, second, expired] = watcher.changes;
    expect(first).toMatchObject({ previousRevision: 0, previousValue: undefined, version: 1 });
    expect(second).toMatchObject({ previousRevision: first?.revision, version: 2, ttlMs: 30 });
    expect(Buffer.from(expired?.previousValue ?? []).toString()).toBe('y');
    expect(watcher.gaps).toEqual([]);
  });

  it('reports no write acknowledged before it began, and all later ones', async () => {
    const { client, follower, leader, sim } = await ready();
    await client.write(leader, [set('a', 'before')]);
    const watcher = new Watcher(sim);
    follower.holdApplying(true);
    await client.write(leader, [set('a', 'unapplied there')]);
    await watcher.at(follower);
    follower.holdApplying(false);
    await client.write(leader, [set('a', 'after')]);
    await watcher.until(1);
    expect(watcher.texts).toEqual(['set a=after']);
  });

  it('sends up-to-date positions while nothing changes', async () => {
    const { client, follower, leader, sim } = await ready();
    const watcher = new Watcher(sim, { prefix: 'quiet' });
    await watcher.at(follower);
    const [begun] = watcher.positions;
    for (let step = 0; step < 4; step += 1) {
      await client.write(leader, [set('other', `${step}`)]);
      await sim.time.run(5_000);
      expect(sim.time.nowMs - watcher.receivedAtMs).toBeLessThan(5_000);
    }
    expect(watcher.changes).toEqual([]);
    expect(watcher.positions[0]?.revision).toBe((begun?.revision ?? 0) + 4);
  });

  it('resumes on the next leader from its position', async () => {
    const { client, leader, sim } = await ready();
    const watcher = new Watcher(sim);
    await watcher.at(leader);
    await client.write(leader, [set('a', '1')]);
    await watcher.until(1);
    await sim.time.run(200);
    await client.write(leader, [set('a', '2')]);
    leader.crash();
    const next = await sim.waitForLeader(leader);
    await client.open(next);
    client.sequence = 0;
    await client.write(next, [set('a', '3')]);
    await watcher.at(next);
    await watcher.until(3);
    expect([watcher.texts, watcher.gaps]).toEqual([['set a=1', 'set a=2', 'set a=3'], []]);
  });

  it('resumes elsewhere if its node fails right after it began', async () => {
    const { client, leader, sim } = await ready();
    const watcher = new Watcher(sim);
    await watcher.at(leader);
    expect(sim.nodes.filter(({ replica }) => replica.changes.bytes > 0).length).toBeGreaterThan(1);
    await client.write(leader, [set('a', '1')]);
    leader.crash();
    const next = await sim.waitForLeader(leader);
    watcher.forget();
    await watcher.at(next);
    await watcher.until(1);
    expect([watcher.texts, watcher.gaps]).toEqual([['set a=1'], []]);
  });

  it('is registered immediately with a node that restarts', async () => {
    const { follower, leader, sim } = await ready();
    await new Watcher(sim, { prefix: 'a' }).at(leader);
    follower.crash();
    await follower.start();
    await sim.time.run(200);
    const { bytes } = follower.replica.changes;
    leader.cluster?.host.connected();
    await sim.time.run(10);
    expect(follower.replica.changes.bytes).toBeGreaterThan(bytes);
  });

  it('resumes after a single-node cluster restarts', async () => {
    const { client, leader, sim } = await ready({ nodes: 1 });
    const watcher = new Watcher(sim, { prefix: 'a' });
    await watcher.at(leader);
    await client.write(leader, [set('a', '1'), set('b', '1')]);
    await watcher.until(1);
    await client.write(leader, [set('a', '2')]);
    leader.crash();
    await leader.start();
    await sim.waitForLeader();
    await watcher.at(leader);
    await watcher.until(2);
    expect([watcher.texts, watcher.gaps]).toEqual([['set a=1', 'set a=2'], []]);
  });

  it('ends on a node that has lost contact with the others', async () => {
    const { leader, sim } = await ready();
    const watcher = new Watcher(sim);
    await watcher.at(leader);
    sim.isolate(leader, true);
    await sim.time.until(() => watcher.ends.length > 0, 10_000, 'its end');
    expect(watcher.ends[0]?.code).toBe(Code.UNAVAILABLE);
  });

  it('does not resume from a position that the group never reached', async () => {
    const { client, follower, leader, sim } = await ready();
    const watcher = new Watcher(sim);
    await watcher.at(leader);
    const other = await ready();
    const outsider = new Watcher(other.sim);
    await client.write(leader, [set('a', '1')]);
    await watcher.until(1);
    await outsider.at(other.leader);
    outsider.goOnFrom(watcher.positions);
    await outsider.at(other.leader);
    await other.sim.time.until(() => outsider.gaps.length > 0, 5_000, 'the gap');
    await other.client.write(other.leader, [set('b', '1')]);
    await outsider.until(1);
    expect([outsider.texts, follower.failure]).toEqual([['set b=1'], undefined]);
  });
});

describe('a watch over several shards', () => {
  it('reports changes of all, even on a node that hosts none of them', async () => {
    const { one, sim, two } = await grouped({ nodes: 3, joiners: 1 });
    const joined = sim.nodes[3] as SimNode;
    await sim.join(joined);
    const watcher = new Watcher(sim, {}, originOf('admin/a'));
    await sim.time.until(() => joined.calls?.hello() !== undefined, 5_000, 'the joiner');
    await sim.time.run(2_000);
    await watcher.at(joined);
    await one.write(await leaderOf(sim, 1), [set(IN_1, '1')]);
    await watcher.until(1);
    await two.write(await leaderOf(sim, 2), [set(IN_2, '2')]);
    await watcher.until(2);
    expect(watcher.texts).toEqual([`set ${IN_1}=1`, `set ${IN_2}=2`]);
    expect(new Set(watcher.positions.map(({ group }) => group))).toEqual(new Set([1, 2]));
  });
});

describe("a watch's permissions", () => {
  const policy = {
    roles: [{ name: 'reader', grants: [{ verb: 'read', prefix: 'open/' }] }],
    bindings: [{ principal: 'client/a', role: 'reader' }],
    tokens: [],
  } as const;

  it('must allow reading the whole range', async () => {
    const { leader, sim } = await ready({ access: policy }, 'admin/a');
    for (const prefix of ['', 'open', 'secret/']) {
      const watcher = new Watcher(sim, { prefix }, originOf('client/a'));
      watcher.start(leader);
      await sim.time.until(() => watcher.ends.length > 0, 5_000, 'the rejection');
      expect(watcher.ends[0]?.code).toBe(Code.PERMISSION_DENIED);
      expect(watcher.ends[0]?.message).toContain('client/a needs read on');
    }
    const allowed = new Watcher(sim, { prefix: 'open/' }, originOf('client/a'));
    await allowed.at(leader);
  });

  it('end it when revoked, before another change is delivered', async () => {
    const { client: writer, leader, sim } = await ready({ access: policy }, 'admin/a');
    const watcher = new Watcher(sim, { prefix: 'open/' }, originOf('client/a'));
    await watcher.at(leader);
    await writer.write(leader, [set('open/a', '1')]);
    await watcher.until(1);
    const call = {
      kind: 'setAccess',
      policy: { ...policy, bindings: [] },
      expectedRevision: 1,
    } as const;
    const response = await writer.wait((done) =>
      leader.calls?.admin(call, originOf('admin/a'), 5_000, done),
    );
    expect(response).toMatchObject({ result: 'accessSet' });
    await writer.write(leader, [set('open/a', '2')]);
    await sim.time.until(() => watcher.ends.length > 0, 6_000, 'the end');
    expect(watcher.ends[0]?.code).toBe(Code.PERMISSION_DENIED);
    expect(watcher.texts).toEqual(['set open/a=1']);
  });
});
