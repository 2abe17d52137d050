/**
 * Able to vote means able to serve (R45). A replica that restores a snapshot, or has much committed
 * left to apply, would lead a group that answers nobody until it is done (B15): it is not promoted,
 * nobody hands it leadership, and it campaigns only after everybody else had the time to. So does
 * who is cordoned (R46), and is handed leadership only when nobody else could take it.
 */
import { isLoneVoter } from './configuration.js';
import type { Progress } from './progress.js';
import type { RaftState } from './state.js';
import type { LogIndex, ReplicaId } from './types.js';

/** What this replica could serve: nothing while it restores a snapshot. */
export function servableIndex({ log }: RaftState): LogIndex {
  return log.appliedIndex < log.baseIndex ? 0 : log.appliedIndex;
}

/** The leader's peers that answer and could serve: cordoned ones last, the longest log first. */
export function ablePeers(state: RaftState): Progress[] {
  const rank = ({ replicaId }: Progress): number => (state.cordoned.has(replicaId) ? 1 : 0);
  return [...state.progress.values()]
    .filter((progress) => isAble(state, progress))
    .sort((a, b) => rank(a) - rank(b) || b.matchIndex - a.matchIndex);
}

export function answers({ config, patience }: RaftState, progress: Progress): boolean {
  return progress.answered && progress.silentTicks < config.electionTicksMin + patience.ticks;
}

export function isAble(state: RaftState, progress: Progress): boolean {
  if (!answers(state, progress)) return false;
  if (progress.state === 'snapshot' || progress.repair !== undefined) return false;
  return isNearCommit(state, progress.appliedIndex ?? progress.matchIndex);
}

/**
 * Whether it votes, or could: it replicates, could serve, and has nearly all of the log. One
 * further behind would hold back every commit that needs it (thesis section 4.2.1). Whoever is late
 * with each part of it, for its disk or for all that is written, votes after a while, too.
 */
export function mayVote(state: RaftState, replicaId: ReplicaId): boolean {
  const { config, log, patience } = state;
  if (log.configuration.voters.includes(replicaId)) return true;
  const progress = state.progress.get(replicaId);
  if (progress?.state !== 'replicate' || !isAble(state, progress)) return false;
  if (progress.ticks >= config.learnerTicksMax) return true;
  return progress.isWithin(config.electionTicksMin + patience.ticks, log.lastIndex);
}

/** Whether this replica could serve at once if it led now. */
export function couldServe(state: RaftState): boolean {
  return isNearCommit(state, servableIndex(state));
}

/**
 * True when a campaign is due that this replica puts off, once: who should lead campaigns within
 * that time. Afterwards it stands like everybody else, since it may be the only one that can win.
 */
export function letsOthersLead(state: RaftState): boolean {
  const { config, cordoned, log } = state;
  if (state.role !== 'follower' || state.letOthersLead) return false;
  if (isLoneVoter(log.configuration, config.replicaId)) return false;
  if (couldServe(state) && !cordoned.has(config.replicaId)) return false;
  state.letOthersLead = true;
  state.leaderId = 0;
  state.electionTimeout = state.electionElapsed + config.electionTicksMax + state.patience.ticks;
  return true;
}

export function isNearCommit({ log, config }: RaftState, index: LogIndex): boolean {
  return log.bytesToCommit(index, config.applyLagBytesMax) <= config.applyLagBytesMax;
}
