/**
 * A busy leader keeps a quorum up to date at once, and the others once per tick (R5). What a
 * message costs both ends hardly depends on what it carries, so a follower that nobody waits for
 * does in one message and one sync what would be a dozen. Nothing is decided here: to Raft it is a
 * network that delays.
 *
 * Spare is whom the last commit, or the last confirmed read, did not need: the others are a quorum
 * by that very fact. The first messages of each tick go to everybody, so the quickest become that
 * quorum, and one of them that stops answering is waited for until the next tick only.
 */
import type { Progress } from './progress.js';
import type { RaftState } from './state.js';

/** What has been committed without a spare follower; more is worth a message of its own. */
const HELD_BYTES_MAX = 64 * 1024;

/** Whether the follower's next entries wait for the next tick. */
export function holdsEntries(state: RaftState, progress: Progress): boolean {
  const { config, log } = state;
  if (progress.appendsInTick < config.spareMessagesMax || !progress.isSpareForCommits) return false;
  if (progress.replicaId === state.transferTarget) return false;
  // The quorum is another one now, and this follower may be named to lead next.
  if (log.configurationIndex > log.commitIndex) return false;
  return log.bytesToCommit(progress.nextIndex - 1, HELD_BYTES_MAX) <= HELD_BYTES_MAX;
}

/** Whether the voter hears of this round of reads, or of a later one, only at the next tick. */
export function holdsRound({ config }: RaftState, progress: Progress): boolean {
  return progress.roundsInTick >= config.spareMessagesMax && progress.isSpareForReads;
}
