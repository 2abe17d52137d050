import type { ListMembersResponse } from '@cashe/proto';
import { listMembers } from './cluster-calls.js';
import type { ClusterProcess } from './cluster-process.js';
import { pause } from './steady-sets.js';
import { waitUntil } from './wait-until.js';

export const balanceMsMax = 600_000;
const callTimeoutMs = 5_000;
/** Poll slowly: each request opens a new connection, which would disturb the measured load. */
const askMs = 500;

/** Polls the first node's member list until it satisfies the predicate. */
export function membersOnce(
  cluster: ClusterProcess,
  what: string,
  isSo: (answer: ListMembersResponse) => boolean,
): Promise<ListMembersResponse> {
  return waitUntil(what, balanceMsMax, async () => {
    await pause(askMs);
    const answer = await listMembers(cluster.node(0).clientAddress, callTimeoutMs);
    if (isSo(answer)) return answer;
    throw new Error(answer.waitsFor.join('; '));
  });
}

/** Waits until the cluster has `size` members, each hosts a shard, and rebalancing has finished. */
export function balanced(cluster: ClusterProcess, size: number): Promise<ListMembersResponse> {
  return membersOnce(cluster, `a balanced cluster of ${size}`, (answer) => {
    const hosts = new Set(
      answer.replicas.filter(({ group }) => group > 0).map((one) => one.nodeId),
    );
    return answer.members.length === size && hosts.size === size && answer.waitsFor.length === 0;
  });
}
