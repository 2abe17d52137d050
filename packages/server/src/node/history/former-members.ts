/**
 * Prevents a second cluster after `cashe recover`. Former members that restart on empty data
 * directories do not know about the recovered node, and would bootstrap a new cluster at the old
 * addresses. The recovered node therefore contacts them. A former member that has not bootstrapped
 * yet joins the recovered node, and any other is compared with it.
 *
 * A node counts as alone if it was the only initial member, and either no node has ever joined it,
 * or only learners have and its cluster is new. A recovery notice stops a lone node only if its
 * cluster is new, because an older cluster has probably reused the node id and address on purpose.
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { GroupView } from '@cashe/host';
import type { NodeRecord } from '@cashe/store';
import type { BootstrapResponse } from '../../rpc/index.js';
import { type Admission, type Pausing, pause } from '../bootstrap/admission.js';
import { recoveriesAt } from './history.js';

/**
 * The pause between two notices grows by a twentieth each time. Its limit is below
 * `cluster.peer_wait_ms`, so that an empty former member gets a notice before it bootstraps.
 */
const INTERVAL_MS_MIN = 250;
const INTERVAL_MS_MAX = 1_000;
const INTERVAL_GROWTH = 1.05;
/** Stop contacting a former member after about a day. It may have been left out on purpose. */
const ROUNDS_MAX = (24 * 3_600_000) / INTERVAL_MS_MAX;
/**
 * Age and log length thresholds for `isNewCluster`, which detects a cluster bootstrapped by
 * mistake.
 */
const NEW_CLUSTER_MS = 60_000;
const NEW_CLUSTER_ENTRIES = 10_000;

interface FormerMemberPorts {
  readonly pausing: Pausing;
  members(): readonly NodeRecord[];
  /** Tells a former member where the recovered cluster runs. */
  notify(member: NodeRecord): Promise<BootstrapResponse | undefined>;
  /** Checks which history a former member has, once it has one. */
  compare(member: NodeRecord): void;
}

/** Whether `cashe recover` has run since this node became a member. */
export function isRecovered({ identity }: Admission, metaIndex: number): boolean {
  return recoveriesAt(metaIndex) > recoveriesAt(identity.replicaId);
}

/**
 * Repeatedly tells each former member where the recovered cluster runs. Stops when that node has
 * rejoined, when the cluster is back to its old size, or after ROUNDS_MAX attempts.
 */
export function notifyFormerMembers(admission: Admission, ports: FormerMemberPorts): void {
  const { identity } = admission;
  const { pausing } = ports;
  const isMissing = ({ nodeId }: NodeRecord): boolean => {
    const members = ports.members();
    return (
      members.length < identity.members.length && members.every((one) => one.nodeId !== nodeId)
    );
  };
  const follow = async (member: NodeRecord): Promise<void> => {
    for (let round = 0; round < ROUNDS_MAX && isMissing(member); round += 1) {
      if (pausing.signal.aborted) return;
      const response = await ports.notify(member);
      const isInCluster = response?.nodeId === member.nodeId && response.genesis !== undefined;
      if (isInCluster && isMissing(member)) ports.compare(member);
      const intervalMs = Math.min(INTERVAL_MS_MIN * INTERVAL_GROWTH ** round, INTERVAL_MS_MAX);
      await pause(pausing, intervalMs, pausing.signal);
    }
  };
  for (const member of identity.members) void follow(member);
}

/**
 * The time since this node bootstrapped or joined its cluster, which is when it wrote the genesis
 * file. Unlike the uptime it survives a restart. Infinity if the file cannot be examined.
 */
export function membershipAgeMs(dataDir: string): number {
  try {
    return Date.now() - statSync(join(dataDir, 'genesis')).mtimeMs;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** Whether a cluster is new or unused enough to assume that it was bootstrapped by mistake. */
export function isNewCluster(groups: readonly GroupView[], ageMs: number): boolean {
  if (groups.some(({ raft }) => raft.lastIndex >= NEW_CLUSTER_ENTRIES)) return false;
  return ageMs < NEW_CLUSTER_MS || groups.every(({ stats }) => stats.revision === 0);
}
