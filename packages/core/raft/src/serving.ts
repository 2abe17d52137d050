/**
 * Keeps leadership away from replicas that could not serve requests. A replica that is restoring a
 * snapshot or has a large apply backlog would make its group unavailable as leader. Such a replica
 * is not promoted, is not a transfer target, and campaigns only after the others have had time to.
 * The same holds for a replica whose node is stopping, or that declines leadership.
 * A cordoned replica also campaigns late, and receives leadership only if no other replica can take
 * it.
 */
import { isLoneVoter } from './configuration.js';
import type { Progress } from './progress.js';
import { quorumReached } from './quorum.js';
import type { RaftState } from './state.js';
import type { LogIndex, ReplicaId } from './types.js';

/** The index up to which this replica can serve reads: 0 while it restores a snapshot. */
export function servableIndex({ log }: RaftState): LogIndex {
  return log.appliedIndex < log.baseIndex ? 0 : log.appliedIndex;
}

/**
 * The responsive peers that could serve as leader: cordoned ones last, otherwise longest log first.
 */
export function ablePeers(state: RaftState): Progress[] {
  const rank = ({ replicaId }: Progress): number => (state.cordoned.has(replicaId) ? 1 : 0);
  return [...state.progress.values()]
    .filter((progress) => isReadyToLead(state, progress))
    .sort((a, b) => rank(a) - rank(b) || b.matchIndex - a.matchIndex);
}

/** The ticks that a leader adds to its timeouts for this peer: enough for twice its usual gap. */
export function patienceTicksOf(state: RaftState, progress: Progress): number {
  const slowTicks = Math.round(2 * progress.gapTicks) - state.config.electionTicksMin;
  return Math.max(state.adaptiveTimeout.ticks, slowTicks);
}

export function isResponsive(state: RaftState, progress: Progress): boolean {
  const silentTicksMax = state.config.electionTicksMin + patienceTicksOf(state, progress);
  return progress.hasResponded && progress.silentTicks < silentTicksMax;
}

export function isReadyToLead(state: RaftState, progress: Progress): boolean {
  if (!isResponsive(state, progress) || progress.isStopping) return false;
  if (progress.state === 'snapshot' || progress.repair !== undefined) return false;
  return isNearCommit(state, progress.appliedIndex ?? progress.matchIndex);
}

/**
 * Whether the replica is a voter or may be promoted: it is replicating, could serve, and has nearly
 * caught up. A voter further behind would delay every commit that needs it (thesis section 4.2.1).
 * A learner that never gets that close, because of a slow disk or heavy writes, qualifies after
 * `learnerTicksMax`.
 */
export function mayVote(state: RaftState, replicaId: ReplicaId): boolean {
  const { config, log, adaptiveTimeout } = state;
  if (log.configuration.voters.includes(replicaId)) return true;
  const progress = state.progress.get(replicaId);
  if (progress?.state !== 'replicate' || !isReadyToLead(state, progress)) return false;
  if (progress.ticks >= config.learnerTicksMax) return true;
  // Where every commit is slow, a learner that is no slower delays nothing.
  const quorumTicks = -quorumReached(
    log.configuration,
    (id) => -(state.progress.get(id)?.ackTicks ?? 0),
  );
  const lagTicksMax = Math.max(config.electionTicksMin + adaptiveTimeout.ticks, 2 * quorumTicks);
  return progress.isWithin(lagTicksMax, log.lastIndex);
}

/** Whether this replica could serve requests immediately if it became leader now. */
export function couldServe(state: RaftState): boolean {
  return isNearCommit(state, servableIndex(state));
}

/**
 * Postpones the campaign of a lagging or cordoned replica once, by one election timeout, so that a
 * better candidate can win. Returns whether it did. Afterwards the replica campaigns normally,
 * since it may be the only one that can win.
 */
export function postponesCampaign(state: RaftState): boolean {
  const { config, cordoned, log } = state;
  if (state.role !== 'follower' || state.campaignPostponed) return false;
  if (isLoneVoter(log.configuration, config.replicaId)) return false;
  const isWilling = !state.isStopping && !state.declinesLeadership;
  if (couldServe(state) && !cordoned.has(config.replicaId) && isWilling) return false;
  state.campaignPostponed = true;
  state.leaderId = 0;
  state.electionTimeout =
    state.electionElapsed + config.electionTicksMax + state.adaptiveTimeout.ticks;
  return true;
}

export function isNearCommit({ log, config }: RaftState, index: LogIndex): boolean {
  return log.bytesToCommit(index, config.applyLagBytesMax) <= config.applyLagBytesMax;
}
