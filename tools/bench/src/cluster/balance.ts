import { setTimeout as sleep } from 'node:timers/promises';
import type { ListMembersResponse } from '@cashe/proto';
import { listMembers } from './cluster-calls.js';
import type { ClusterProcess } from './cluster-process.js';
import { waitUntil } from './wait-until.js';

export const balanceMsMax = 600_000;
const callTimeoutMs = 5_000;
/** Poll slowly: each request opens a new connection, which would disturb the measured load. */
const pollMs = 500;

/** Polls the first node's member list until it satisfies the predicate. */
export function waitForMembers(
  cluster: ClusterProcess,
  what: string,
  isSo: (response: ListMembersResponse) => boolean,
): Promise<ListMembersResponse> {
  return waitUntil(what, balanceMsMax, async () => {
    await sleep(pollMs);
    const response = await listMembers(cluster.node(0).clientAddress, callTimeoutMs);
    if (isSo(response)) return response;
    throw new Error(response.waitsFor.join('; '));
  });
}

/** Waits until the cluster has `size` members, each hosts a shard, and rebalancing has finished. */
export function balanced(cluster: ClusterProcess, size: number): Promise<ListMembersResponse> {
  return waitForMembers(cluster, `a balanced cluster of ${size}`, (response) => {
    const hosts = new Set(
      response.replicas.filter(({ group }) => group > 0).map((one) => one.nodeId),
    );
    return (
      response.members.length === size && hosts.size === size && response.waitsFor.length === 0
    );
  });
}
