// A node that is unresponsive for the configured time is removed, provided a majority responds and
// enough nodes remain. Without that setting, no node is removed automatically.
import { describe, expect, it } from '@jest/globals';
import { nodeToRemove } from '../../src/membership/auto-remove.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

const repairAfterMs = 60_000;

async function lose(joiners: number, repair = repairAfterMs) {
  const sim = await HostCluster.start({ joiners, settings: { repairAfterMs: repair } });
  for (const node of sim.nodes.slice(3)) await sim.join(node);
  const leader = await sim.waitForLeader();
  await sim.converge();
  const lost = sim.nodes.find((node) => node !== leader) as SimNode;
  lost.crash();
  const members = (): number => leader.replica.store.nodes().length;
  return { sim, leader, lost, members };
}

describe('an unresponsive node', () => {
  it('is removed after the timeout, replaced by a spare, and notified', async () => {
    const { sim, leader, lost, members } = await lose(1);
    await sim.time.run(repairAfterMs - 10_000);
    expect(members()).toBe(4);
    await sim.time.until(() => members() === 3, 20_000, 'its removal');
    expect(leader.replica.raft.status().configurationCommitted.voters).toHaveLength(3);
    await lost.start();
    await sim.time.until(() => lost.removed, 5_000, 'its end');
  });

  it('stays if no other node could take over its replicas', async () => {
    const { sim, lost, members } = await lose(0);
    await sim.time.run(1.5 * repairAfterMs);
    expect(members()).toBe(3);
    await lost.start();
    await sim.converge();
  });

  it('stays if automatic removal is not configured', async () => {
    const { sim, members } = await lose(1, 0);
    await sim.time.run(1.5 * repairAfterMs);
    expect(members()).toBe(4);
  });
});

describe('the node chosen for automatic removal', () => {
  const silent = repairAfterMs;
  const nodes = (count: number, leaving = 0) =>
    Array.from({ length: count }, (_, at) => {
      return { nodeUid: `n${at + 1}`, replicaId: at + 1, leaving: at + 1 === leaving };
    });
  const requested = (silences: readonly number[], leaving = 0): string | undefined =>
    nodeToRemove({
      nodes: nodes(silences.length, leaving),
      silentMs: new Map(silences.map((ms, at) => [at + 1, ms])),
      repairAfterMs,
      replicationFactor: 3,
    });

  it.each([
    ['one that was silent long enough', [0, 0, 0, silent], 'n4'],
    ['nobody before that', [0, 0, 0, silent - 1], undefined],
    ['nobody while half of them are silent', [0, 0, 0, silent, silent, silent], undefined],
    ['nobody when too few are left for all replicas', [0, 0, silent], undefined],
    ['nobody if others have just gone silent too', [0, 0, 6_000, 6_000, silent], undefined],
  ])('is %s', (_name, silences, expected) => {
    expect(requested(silences)).toBe(expected);
  });

  it('is only one at a time', () => {
    expect(requested([0, 0, 0, 0, silent, silent])).toBe('n5');
    expect(requested([0, 0, 0, 0, silent, silent], 5)).toBeUndefined();
  });
});
