/** Helpers for tests that split and merge groups. */
import { shardsOf } from '@cashe/store';
import { originOf } from '../../../../server/test/support/origins.js';
import type { AdminCall, AdminResponse } from '../../src/ports.js';
import type { Replica } from '../../src/replica/replica.js';
import type { HostCluster } from './host-cluster.js';
import type { SimNode } from './sim-node.js';

export function split(
  sim: HostCluster,
  through: SimNode,
  group: number,
  into = 0,
): Promise<AdminResponse> {
  return admin(sim, through, { kind: 'splitGroup', group, into });
}

export function merge(
  sim: HostCluster,
  through: SimNode,
  group = 0,
  into = 0,
): Promise<AdminResponse> {
  return admin(sim, through, { kind: 'mergeGroup', group, into });
}

export async function admin(
  sim: HostCluster,
  through: SimNode,
  call: AdminCall,
): Promise<AdminResponse> {
  const responses: AdminResponse[] = [];
  through.calls?.admin(call, originOf('admin/a'), 5_000, (response) => responses.push(response));
  await sim.time.until(() => responses.length > 0, 6_000, call.kind);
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

/** Waits until `count` groups own slots and none are migrating. */
export async function untilShards(sim: HostCluster, count: number): Promise<void> {
  for (const endMs = sim.time.nowMs + 120_000; sim.time.nowMs < endMs; await sim.time.run(20)) {
    const groups = groupsOf(sim);
    if (groups.split === undefined && shardsOf(groups).length === count) return;
  }
  throw new Error(`no ${count} shards: ${JSON.stringify(shardsOf(groupsOf(sim)))}`);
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
