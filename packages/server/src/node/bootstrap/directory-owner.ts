/** Detects a data directory whose files come from different nodes or clusters. */
import type { GroupLog } from '@cashe/host';
import type { Admission } from './admission.js';

const REMEDY = 'restore the complete directory of one node, or replace the node';

export function mixedFiles(what: string): string {
  return `the data directory mixes files of different nodes: ${what}; ${REMEDY}`;
}

/**
 * Returns an error if the `identity`, `node-uid` and `genesis` files are not from the same node.
 */
export function recordError({ genesis, identity }: Admission, nodeUid: string): string | undefined {
  const { nodeId, replicaId, members } = identity;
  const own = members.find((member) => member.replicaId === replicaId);
  if (own !== undefined && own.nodeUid !== nodeUid) {
    return mixedFiles(
      `"identity" is that of ${nodeId} with uid ${own.nodeUid}, "node-uid" is ${nodeUid}`,
    );
  }
  // Replica ids are never reused within a cluster. If one id has different node uids in the two
  // files, they come from different clusters.
  const isForeign = genesis.founders.some((member) =>
    members.some((one) => one.replicaId === member.replicaId && one.nodeUid !== member.nodeUid),
  );
  if (!isForeign) return undefined;
  return mixedFiles(
    `"genesis" is that of cluster ${genesis.clusterId}, "identity" of another cluster`,
  );
}

/** Returns an error if the meta group's log belongs to another replica than the `identity` file. */
export function logError({ identity }: Admission, meta: GroupLog | undefined): string | undefined {
  if (meta === undefined || meta.replicaId === identity.replicaId) return undefined;
  const { nodeId, replicaId } = identity;
  return mixedFiles(
    `"wal" is the log of replica ${meta.replicaId}, but ${nodeId} is replica ${replicaId}`,
  );
}
