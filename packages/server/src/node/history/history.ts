/**
 * A history is one line of acknowledged writes. A bootstrap begins one under a new cluster id, and
 * `cashe recover` begins one under the old id. See docs/internals/membership.md#one-history.
 *
 * Only a log that is more up to date than the recovered log can have an acknowledged write that a
 * recovery has lost. `cashe recover` therefore records each recovered log's last term and index,
 * and the recovered node compares them with those in a former member's hello. After the recovery of
 * one shard, the same comparison decides whether a node saves a replica's keys.
 *
 * Old data directories may record a recovery without its last term and index. This file and
 * conflicts.ts then use weaker evidence, such as whether a former member had a leader.
 */
import type { LogEnd } from '@cashe/proto';
import { HISTORY_STEP } from '@cashe/store';

/**
 * How far a recovery advances the term, to exceed any term that the lost replicas reached. Clients
 * follow the leader with the highest term. New replicas accept terms up to 2^32.
 */
export const TERM_STEP: number = 2 ** 20;
/** How many recoveries of shards a node remembers. Each takes about 20 bytes in every hello. */
const RECOVERED_SHARDS_MAX = 512;

interface NodeName {
  readonly nodeId: string;
  readonly nodeUid: string;
}

/** A node that has contacted this one. */
export interface Caller {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly clientAddress: string;
}

/** A history, as one of its nodes reports it. */
export interface History extends Caller, NodeName {
  readonly members: readonly NodeName[];
  /** The number of keys on that node. */
  readonly keys: number;
  readonly recoveries: number;
  readonly hasLeader: boolean;
}

/** How many recoveries precede a log index. A replica id is an index of the meta group. */
export function recoveriesAt(index: number): number {
  return Math.floor(index / HISTORY_STEP);
}

/**
 * Whether a log may have acknowledged entries that the log of a recovery lacked. Any other log
 * has none, because a log that is at least as up to date has all of its committed entries (Raft
 * paper, section 5.4.1). A shard that was recreated empty has no `recovered` log.
 */
export function isAhead(end: LogEnd, recovered: LogEnd | undefined): boolean {
  const { term = 0, index = 0 } = recovered ?? {};
  return (end.term - term || end.index - index) > 0;
}

/** Merges two lists of recovered logs, in an order on which all nodes agree. */
export function withRecoveries(known: readonly LogEnd[], more: readonly LogEnd[]): LogEnd[] {
  const order = (a: LogEnd, b: LogEnd): number =>
    b.index - a.index || b.term - a.term || b.group - a.group || b.replicaId - a.replicaId;
  return [...known, ...more]
    .sort(order)
    .filter((one, at, all) => at === 0 || order(one, all[at - 1]!) !== 0)
    .slice(0, RECOVERED_SHARDS_MAX);
}

/** A shard's replica that is about to be deleted. */
interface EndingReplica extends LogEnd {
  /** Whether it is the only voter in its own log, so that it has handed its data to no other. */
  readonly isOnlyVoter: boolean;
  /** Whether it has been part of a majority since this node started. */
  readonly hasCommitted: boolean;
  /** The shard's highest term that this node knows of. */
  readonly shardTerm: number;
}

/** Whether a recovery may have left the shard without writes that this replica acknowledged. */
export function endsHistory(replica: EndingReplica, recoveredShards: readonly LogEnd[]): boolean {
  const ofShard = recoveredShards.filter(({ group }) => group === replica.group);
  // It was recovered itself, but the cluster continues from another replica.
  if (replica.isOnlyVoter && ofShard.some(({ replicaId }) => replicaId === replica.replicaId)) {
    return true;
  }
  const cuts = ofShard.filter(({ index }) => recoveriesAt(index) === recoveriesAt(replica.index));
  if (cuts.length > 0) return cuts.some((cut) => isAhead(replica, cut));
  // Releases before 0.13.0 do not record a recovery, which then shows only in the term.
  return replica.hasCommitted && replica.shardTerm - replica.term > TERM_STEP / 2;
}

export function lists({ members }: History, { nodeUid }: NodeName): boolean {
  return members.some((member) => member.nodeUid === nodeUid);
}

/** Whether two nodes of one cluster accept writes that the other will never get. */
export function isSplit(one: History, other: History): boolean {
  if (!one.hasLeader || !other.hasLeader) return false;
  const [older, newer] = one.recoveries < other.recoveries ? [one, other] : [other, one];
  if (newer.recoveries === 0 || lists(newer, older)) return false;
  // A node that is joining or leaving lists the others, and has the same number of recoveries.
  return older.recoveries < newer.recoveries || !lists(older, newer);
}
