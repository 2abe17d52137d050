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

export function isResponsive({ config, adaptiveTimeout }: RaftState, progress: Progress): boolean {
  return (
    progress.hasResponded && progress.silentTicks < config.electionTicksMin + adaptiveTimeout.ticks
  );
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
  return progress.isWithin(config.electionTicksMin + adaptiveTimeout.ticks, log.lastIndex);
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
