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

/**
 * Entries are sent to a spare follower immediately once it lacks more committed bytes than this.
 */
const HELD_BYTES_MAX = 64 * 1024;

/** Whether the follower's next entries wait for the next tick. */
export function holdsEntries(state: RaftState, progress: Progress): boolean {
  const { config, log } = state;
  if (progress.appendsInTick < config.spareMessagesMax || !progress.isSpareForCommits) return false;
  if (progress.replicaId === state.transferTarget) return false;
  // The quorum is changing, and this follower may be chosen as the next leader.
  if (log.configurationIndex > log.commitIndex) return false;
  return log.bytesToCommit(progress.nextIndex - 1, HELD_BYTES_MAX) <= HELD_BYTES_MAX;
}

/** Whether to hold back this read round from the voter until the next tick. */
export function holdsRound({ config }: RaftState, progress: Progress): boolean {
  return progress.roundsInTick >= config.spareMessagesMax && progress.isSpareForReads;
}
