/**
 * Batching for followers that the quorum does not need. A busy leader updates a quorum immediately,
 * and the other ("spare") followers once per tick. A message costs about the same whatever it
 * carries, so a spare follower handles one message and one fsync instead of a dozen. Safety is
 * unaffected: to Raft this looks like network delay.
 *
 * A follower is spare if the last commit, or the last read confirmation, reached a quorum without
 * it. The first messages of each tick go to all followers, so the fastest ones form the quorum. If
 * one of those stops responding, the delay lasts only until the next tick.
 */
import type { Progress } from './progress.js';
import type { RaftState } from './state.js';
import type { LogIndex, ReplicaId } from './types.js';

/**
 * A follower's entries are not delayed if it lacks more than this many bytes of committed entries.
 */
const HELD_BYTES_MAX = 64 * 1024;

/** Whether the follower's next entries wait for the next tick. */
export function holdsEntries(state: RaftState, progress: Progress): boolean {
  const { config, log } = state;
  if (progress.appendsInTick < config.spareMessagesMax || !progress.isSpareForCommits) return false;
  if (progress.replicaId === state.transferTarget) return false;
  if (progress.sentCommitIndex < state.announcedIndex) return false;
  // Do not delay entries during a membership change: the quorum is changing, and this follower may
  // become the next leader.
  if (log.configurationIndex > log.commitIndex) return false;
  return log.bytesToCommit(progress.nextIndex - 1, HELD_BYTES_MAX) <= HELD_BYTES_MAX;
}

/** Ends the delay of a follower whose reads wait for the entries up to `index`. */
export function replicateNow(state: RaftState, to: ReplicaId, index: LogIndex): void {
  const progress = state.progress.get(to);
  if (progress === undefined || !progress.hasHeldEntries || progress.nextIndex > index) return;
  progress.isSpareForCommits = false;
  state.replicationDue = true;
}

/**
 * Whether to delay this ReadIndex heartbeat to the voter until the next tick, because the quorum
 * does not need it.
 */
export function holdsRound({ config }: RaftState, progress: Progress): boolean {
  return progress.roundsInTick >= config.spareMessagesMax && progress.isSpareForReads;
}
