/** Helpers for tests that split groups. */
import { originOf } from '../../../server/test/support/origins.js';
import type { AdminResponse } from '../../src/ports.js';
import type { Replica } from '../../src/replica/replica.js';
import type { HostCluster } from './host-cluster.js';
import type { SimNode } from './sim-node.js';

export async function split(
  sim: HostCluster,
  through: SimNode,
  group: number,
  into = 0,
): Promise<AdminResponse> {
  const responses: AdminResponse[] = [];
  const call = { kind: 'splitGroup', group, into } as const;
  through.calls?.admin(call, originOf('admin/a'), 5_000, (response) => responses.push(response));
  await sim.time.until(() => responses.length > 0, 6_000, 'the split');
  return responses[0] as AdminResponse;
}

/** The group table of the most up-to-date meta group replica. */
export function groupsOf(sim: HostCluster): ReturnType<Replica['store']['groups']> {
  const running = sim.nodes.filter((node) => node.cluster !== undefined);
  const stores = running.map(({ replica }) => replica.store);
  return stores.sort((a, b) => b.appliedIndex - a.appliedIndex)[0]!.groups();
}

export async function untilSplit(sim: HostCluster, count: number): Promise<void> {
  const isOver = (): boolean => {
    const { count: found, split: underWay } = groupsOf(sim);
    return found === count && underWay === undefined;
  };
  await sim.time.until(isOver, 120_000, `${count} groups`);
}

/**
 * Checks that no two groups own the same slot, according to each group's most up-to-date replica.
 */
export function checkSlots(sim: HostCluster): void {
  const newest = new Map<number, Replica>();
  for (const node of sim.nodes) {
    for (const replica of node.cluster?.host.replicas.values() ?? []) {
      const known = newest.get(replica.group);
      const isNewer = (known?.store.appliedIndex ?? -1) < replica.store.appliedIndex;
      if (isNewer) newest.set(replica.group, replica);
    }
  }
  const owners = new Map<number, number>();
  for (const { group, store } of newest.values()) {
    store.slots.state.map.forEach((owner, slot) => {
      if (owner !== group) return;
      const other = owners.get(slot);
      if (other !== undefined) throw new Error(`groups ${other} and ${group} have slot ${slot}`);
      owners.set(slot, group);
    });
  }
}
