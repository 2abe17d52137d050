/** Operations on a whole data set that benchmarks run while clients write. */
import { execFile } from 'node:child_process';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { GroupStatus } from '@cashe/proto';
import { nodeStatus } from './cluster-calls.js';
import type { ClusterProcess } from './cluster-process.js';
import { type NodeProcess, ownCommand } from './node-process.js';
import { waitUntil } from './wait-until.js';

export const MAINTENANCE_MS_MAX = 1_200_000;
const STATUS_MS_MAX = 10_000;

/** Waits until the node's replica of group 0 satisfies `holds`, and returns its status. */
export function untilReplica(
  node: NodeProcess,
  what: string,
  holds: (replica: GroupStatus) => boolean = () => true,
): Promise<GroupStatus> {
  return waitUntil(`${node.id} ${what}`, MAINTENANCE_MS_MAX, async () => {
    if (!node.isRunning) return null;
    const { groups, waitingFor } = await nodeStatus(node.clientAddress, STATUS_MS_MAX);
    const replica = groups.find(({ group }) => group === 0);
    return waitingFor === '' && replica !== undefined && holds(replica) ? replica : undefined;
  }).then((replica) => replica ?? Promise.reject(new Error(`${node.id} has exited`)));
}

/**
 * Waits until the node serves, and has applied what the leader had committed a second before.
 * Reaching an older commit index would prove nothing while the leader runs ahead.
 */
export async function untilCaughtUp(cluster: ClusterProcess, node: NodeProcess): Promise<void> {
  await untilReplica(node, 'serves');
  const deadlineMs = performance.now() + MAINTENANCE_MS_MAX;
  while (performance.now() < deadlineMs) {
    const leader = await cluster.leader(MAINTENANCE_MS_MAX);
    const { commitIndex } = await untilReplica(leader, 'serves');
    const startMs = performance.now();
    await untilReplica(node, 'catches up', ({ appliedIndex }) => appliedIndex >= commitIndex);
    if (performance.now() - startMs < 1000) return;
  }
  throw new Error(`${node.id} does not catch up`);
}

export async function followerOf(cluster: ClusterProcess): Promise<NodeProcess> {
  const leader = await cluster.leader(MAINTENANCE_MS_MAX);
  const follower = cluster.nodes.find((node) => node !== leader && node.isRunning);
  if (follower === undefined) throw new Error('the cluster has no follower');
  return follower;
}

/** Runs `cashe` against the leader, and returns its output. */
async function runCli(cluster: ClusterProcess, ...args: string[]): Promise<string> {
  const { clientAddress } = await cluster.leader(MAINTENANCE_MS_MAX);
  const words = [ownCommand, ...args, `--endpoint=${clientAddress}`];
  return (await promisify(execFile)(process.execPath, words)).stdout;
}

/** Runs `cashe backup`, and deletes the file. */
export async function takeBackup(cluster: ClusterProcess): Promise<void> {
  const file = join(cluster.dir, 'backup');
  await runCli(cluster, 'backup', file);
  await rm(file);
}

/** Runs `cashe scan` with its default timeout. The first scan builds the ordered index. */
export async function scanOneKey(cluster: ClusterProcess): Promise<void> {
  if ((await runCli(cluster, 'scan', '--limit=1')) === '') throw new Error('the scan found no key');
}
