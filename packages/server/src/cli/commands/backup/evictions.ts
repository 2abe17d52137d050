/** Counts the keys that a cluster evicts during a restore. */
import type { CallOptions } from '../../connection/call-options.js';
import type { OpenCluster } from '../../connection/cluster-client.js';
import { withNode } from '../../connection/with-node.js';
import { CommandError } from '../../program/exit-codes.js';

/** A member that hangs delays each reading by at most this long. */
const STATUS_TIMEOUT_MS = 5_000;

/**
 * Returns a function that counts the evictions since this call. It leaves out the shards that did
 * not report both times.
 */
export async function countEvictions(
  open: OpenCluster,
  caller: CallOptions,
): Promise<() => Promise<number>> {
  const options = { ...caller, timeoutMs: Math.min(caller.timeoutMs, STATUS_TIMEOUT_MS) };
  const before = await evictionsByShard(open, options);
  return async () => {
    let total = 0;
    for (const [group, count] of await evictionsByShard(open, options)) {
      total += Math.max(0, count - (before.get(group) ?? count));
    }
    return total;
  };
}

/** Queries every member, because a node may lag or hold only some of the shards. */
async function evictionsByShard(
  open: OpenCluster,
  options: CallOptions,
): Promise<Map<number, number>> {
  const statuses = await withNode(open, options, async (api) => {
    const own = await api.status();
    const others = own.members.filter(({ nodeId }) => nodeId !== own.nodeId);
    return Promise.all([own, ...others.map(({ nodeId }) => api.status(nodeId).catch(skip))]);
  }).catch(skip);
  const counts = new Map<number, number>();
  for (const { evictions, group } of statuses?.flatMap((one) => one?.groups ?? []) ?? []) {
    counts.set(group, Math.max(evictions, counts.get(group) ?? 0));
  }
  return counts;
}

function skip(error: unknown): undefined {
  if (!(error instanceof CommandError)) throw error;
}
