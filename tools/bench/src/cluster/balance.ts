import { setTimeout as sleep } from 'node:timers/promises';
import { type GroupStatus, type ListMembersResponse, Role } from '@cashe/proto';
import { listMembers, removeMember } from './cluster-calls.js';
import type { ClusterProcess } from './cluster-process.js';
import { waitUntil } from './wait-until.js';

export const balanceMsMax = 600_000;
const callTimeoutMs = 5_000;
/** Poll slowly: each request opens a new connection, which would disturb the measured load. */
const pollMs = 500;
const leadersStayMs = 5_000;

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

/** Removes all nodes but the first `size`, and waits until the shards have merged and settled. */
export async function shrinkTo(
  cluster: ClusterProcess,
  size: number,
): Promise<ListMembersResponse> {
  const { clientAddress } = cluster.node(0);
  const leaving = cluster.nodes.slice(size);
  // A failover can fail the call, although the removal continues.
  const remove = (id: string): Promise<unknown> =>
    waitUntil(`the removal of ${id}`, balanceMsMax, async () => {
      const { members } = await listMembers(clientAddress, callTimeoutMs);
      return (
        members.every(({ nodeId }) => nodeId !== id) ||
        removeMember(clientAddress, id, balanceMsMax)
      );
    });
  await Promise.all(leaving.map(({ id }) => remove(id)));
  await Promise.all(leaving.map((node) => node.kill()));
  return balanced(cluster, size);
}

/** The status of each shard's leader. */
export async function leadersOf(cluster: ClusterProcess): Promise<readonly GroupStatus[]> {
  const leaders = (await groupsOf(cluster)).flat().filter(({ role }) => role === Role.LEADER);
  return leaders.filter(({ group }) => group > 0 || leaders.length === 1);
}

/** Waits until all nodes host shards, and leadership is stable. */
export async function settled(cluster: ClusterProcess, size: number): Promise<void> {
  await balanced(cluster, size);
  const terms = async (): Promise<string> =>
    (await leadersOf(cluster)).map(({ term }) => term).join();
  await waitUntil('stable leaders', balanceMsMax, async () => {
    const before = await terms();
    await sleep(leadersStayMs);
    return before === (await terms()) || undefined;
  });
}

function groupsOf(cluster: ClusterProcess): Promise<readonly (readonly GroupStatus[])[]> {
  return Promise.all(cluster.nodes.map(async (_, index) => (await cluster.status(index)).groups));
}
