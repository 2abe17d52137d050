import { Code, SplitHold } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { anonymous, originOf } from '../../../../server/test/support/origins.js';
import { HostClient } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import { groupsOf, split, untilSplit } from '../support/splits.js';

const splitAfterMs = 500;
const longEnoughMs = 6 * splitAfterMs;

async function start(options = {}) {
  const sim = await HostCluster.start({ joiners: 1, config: { splitAfterMs }, ...options });
  const leader = await sim.waitForLeader();
  const follower = sim.nodes.find((node) => node !== leader);
  return { sim, leader, follower, joiner: sim.nodes[3] };
}

async function admin(sim, call, origin = originOf('admin/a')) {
  const leader = await sim.waitForLeader();
  return new HostClient(sim, origin).wait((done) => leader.calls.admin(call, origin, 5_000, done));
}

const setAutoSplit = (sim, autoSplit) =>
  admin(sim, { kind: 'changeSettings', changes: { autoSplit } });

const holdsOf = (node) => node.replica.store.settings().splitHolds;

it('splits although a node keeps falling silent for a moment', async () => {
  const { sim, joiner } = await start({ config: { splitAfterMs: 3_000 } });
  await sim.join(joiner);
  for (let round = 0; round < 10 && groupsOf(sim).count === 1; round++) {
    await sim.time.run(1_900);
    sim.isolate(joiner, true);
    await sim.time.run(500);
    sim.isolate(joiner, false);
  }
  expect(groupsOf(sim).count).toBeGreaterThan(1);
});

describe('cluster.auto_split', () => {
  it('holds splits for a follower, across a restart, until it is on', async () => {
    const { sim, follower, joiner } = await start();
    follower.calls.holdSplits(SplitHold.REDIS_PORT);
    await sim.time.until(() => holdsOf(follower) === SplitHold.REDIS_PORT, 5_000, 'the hold');
    for (const node of sim.nodes.slice(0, 3)) node.crash();
    for (const node of sim.nodes.slice(0, 3)) await node.start();
    await sim.join(joiner);
    await sim.time.run(longEnoughMs);
    expect(groupsOf(sim).count).toBe(1);
    // The joining node has the meta group's state, so it was not kept waiting for the suspended
    // split.
    expect(holdsOf(joiner)).toBe(SplitHold.REDIS_PORT);
    expect((await admin(sim, { kind: 'listMembers' })).waitsFor).toEqual([]);

    await setAutoSplit(sim, 'on');
    await untilSplit(sim, 5);
  });

  it('records a hold that was observed while there was no leader', async () => {
    const { sim, leader, follower } = await start();
    leader.crash();
    follower.calls.holdSplits(SplitHold.REDIS_PORT);
    await sim.time.until(() => holdsOf(follower) !== 0, 10_000, 'the hold');
    expect(holdsOf(follower)).toBe(SplitHold.REDIS_PORT);
  });

  it('rejects an automatic split that reaches the log after the hold', async () => {
    const { sim, leader } = await start();
    const nodeUids = [leader.nodeUid];
    const control = { kind: 'splitGroup', group: 0, into: 2, nodeUids, isAutomatic: true };
    leader.calls.holdSplits(SplitHold.REDIS_PORT);
    const result = await new HostClient(sim, anonymous).wait((done) =>
      leader.replica.proposeControl(control, Infinity, done),
    );
    expect(result).toMatchObject({ code: Code.ABORTED, message: 'automatic splits are held' });
    expect(groupsOf(sim).count).toBe(1);
  });

  it('leaves splits to the operator when it is off', async () => {
    const { sim, leader, joiner } = await start({ settings: { autoSplit: 'off' } });
    await sim.join(joiner);
    await sim.time.run(longEnoughMs);
    expect(groupsOf(sim).count).toBe(1);
    await split(sim, leader, 0, 2);
    await untilSplit(sim, 3);
    await sim.time.run(longEnoughMs);
    expect(groupsOf(sim).count).toBe(3);
  });
});
