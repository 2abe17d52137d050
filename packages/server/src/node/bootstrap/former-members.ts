/**
 * Guards against a second cluster after `cashe recover`. Former members that start on empty
 * directories with their usual commands know nothing of the recovered node, and would bootstrap a
 * new cluster at the old addresses. So the recovered node contacts them: one that has not
 * bootstrapped yet joins it, and one that just has stops.
 */
import type { GroupView, Logger } from '@cashe/host';
import type { NodeRecord } from '@cashe/store';
import type { BootstrapResponse, RecoveryNotice } from '../../rpc/index.js';
import { HISTORY_STEP } from '../offline/single-voter.js';
import { type Admission, type Pausing, pause } from './admission.js';
import { readGenesis } from './records.js';

const INTERVAL_MS = 250;
/** About a day, after which a cluster that was left smaller on purpose stops asking. */
const ROUNDS_MAX = (24 * 3_600_000) / INTERVAL_MS;
/** A cluster that has run longer, or has a longer log, is in use and is never stopped. */
const NEW_CLUSTER_MS = 60_000;
const NEW_CLUSTER_ENTRIES = 10_000;

interface FormerMemberPorts {
  readonly log: Logger;
  readonly pausing: Pausing;
  members(): readonly NodeRecord[];
  /** Sends the recovery notice; rejects if nobody responds. */
  notify(member: NodeRecord): Promise<BootstrapResponse>;
}

/** Whether this node was recovered: a replica id is an index of the history it was admitted in. */
export function isRecovered({ identity }: Admission, metaIndex: number): boolean {
  return Math.floor(metaIndex / HISTORY_STEP) > Math.floor(identity.replicaId / HISTORY_STEP);
}

/** Contacts each former member until its id is a member again or the cluster has its old size. */
export function notifyFormerMembers(admission: Admission, ports: FormerMemberPorts): void {
  const { identity, genesis } = admission;
  const { pausing, log } = ports;
  const isMissing = ({ nodeId }: NodeRecord): boolean => {
    const members = ports.members();
    return (
      members.length < identity.members.length && members.every((one) => one.nodeId !== nodeId)
    );
  };
  const follow = async (member: NodeRecord): Promise<void> => {
    let reported: string | undefined;
    for (let round = 0; round < ROUNDS_MAX && isMissing(member); round += 1) {
      if (pausing.signal.aborted) return;
      const answer = await ports.notify(member).catch(() => undefined);
      const problem = answer && errorOf(member, answer, genesis.clusterId);
      if (problem !== undefined && problem !== reported && isMissing(member)) {
        log.error(problem, { nodeId: member.nodeId, address: member.raftAddress });
        reported = problem;
      }
      await pause(pausing, INTERVAL_MS, pausing.signal);
    }
  };
  for (const member of identity.members) void follow(member);
}

function errorOf(
  member: NodeRecord,
  answer: BootstrapResponse,
  clusterId: string,
): string | undefined {
  if (answer.nodeId !== member.nodeId || answer.genesis === undefined) return undefined;
  const remedy = 'restart it on an empty data directory with --leaderaddr set to this node';
  if (answer.nodeUid === member.nodeUid) {
    return `a former member runs on its data directory from before the recovery: ${remedy}`;
  }
  try {
    if (readGenesis(answer.genesis).clusterId === clusterId) return undefined;
  } catch {
    // A record that this release cannot read is not this cluster's.
  }
  return `a former member has bootstrapped or joined a second cluster: ${remedy}`;
}

/** Whether a cluster is so new or unused that it is taken for one bootstrapped by mistake. */
export function isNewCluster(groups: readonly GroupView[], uptimeMs: number): boolean {
  if (groups.some(({ raft }) => raft.lastIndex >= NEW_CLUSTER_ENTRIES)) return false;
  return uptimeMs < NEW_CLUSTER_MS || groups.every(({ stats }) => stats.revision === 0);
}

export function secondClusterText(notice: RecoveryNotice, ownClusterId: string): string {
  return (
    `this node was a member of cluster ${notice.clusterId}, which was recovered at ` +
    `${notice.clientAddress}, but it now belongs to a second cluster (${ownClusterId}): restart ` +
    `it on an empty data directory with --leaderaddr=${notice.clientAddress}`
  );
}
