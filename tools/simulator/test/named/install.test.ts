// Faults while a follower replaces its keys with a leader's snapshot.
import { hostConfig } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import type { SimNode } from '../../src/node/sim-node.js';
import { Scenario } from '../support/scenario.js';

const WAIT_MS = 10_000;

/** The follower is down. It has a snapshot and a log, and the leader's log begins after those. */
async function leftBehind(): Promise<{ scenario: Scenario; follower: SimNode }> {
  const scenario = await Scenario.start({
    segmentBytes: 192 * 1024,
    blockBytesMax: 64 * 1024,
    walBytesMax: 16 * 192 * 1024,
    delays: { applyMs: [0, 0, 0], chunkMs: 1, chunkBytes: 1024, racingReads: 0 },
    hostConfig: hostConfig({
      snapshotTriggerBytes: 4096,
      tailBytesMax: 8192,
      followerLogBytesMax: 0,
    }),
  });
  const follower = await scenario.follower();
  const client = scenario.client([await scenario.leader()]);
  for (let n = 0; n < 200; n++) {
    if (n === 70) scenario.crash(follower);
    await scenario.call(client, 'set', `k${n % 90}`);
  }
  return { scenario, follower };
}

async function start({ simulation }: Scenario, node: SimNode): Promise<void> {
  node.start();
  await simulation.until(() => node.isUp, WAIT_MS, 'the start');
}

describe('a follower that installs a snapshot', () => {
  it('starts with its old or its new state after a power loss at any step', async () => {
    const { scenario, follower } = await leftBehind();
    const { simulation } = scenario;
    await start(scenario, follower);
    const old = follower.replica!.store.digest();
    const seen = new Set<string>();
    for (let events = 0; follower.replica!.store.appliedIndex === old.index; events++) {
      expect(follower.replica!.store.digest()).toEqual(old);
      const { install } = follower.replica!.snapshots;
      await simulation.until(() => install.isActive, WAIT_MS, 'the snapshot');
      let left = events;
      await simulation.until(() => left-- === 0, WAIT_MS, 'the next step');
      seen.add(install.hasDroppedKeys ? 'dropped' : install.isActive ? 'receiving' : 'installed');
      scenario.crash(follower);
      await start(scenario, follower);
    }
    expect([...seen]).toEqual(['receiving', 'dropped', 'installed']);
    await scenario.finish();
  }, 120_000);

  it('rebuilds its old state if the received file cannot be read', async () => {
    const { scenario, follower } = await leftBehind();
    const { simulation } = scenario;
    await start(scenario, follower);
    const replica = follower.replica!;
    const old = replica.store.digest();
    expect(replica.snapshotIndex).toBeGreaterThan(0);
    expect(replica.snapshotIndex).toBeLessThan(old.index);
    await simulation.until(() => !replica.hasKeys, WAIT_MS, 'the restore');
    follower.diskFaults.arm('read', 3);
    await simulation.until(() => replica.hasKeys, WAIT_MS, 'the rebuild');
    expect(replica.store.digestAt(old.index)).toEqual(old);
    await scenario.finish();
    expect(follower.replica).toBe(replica);
  });
});
