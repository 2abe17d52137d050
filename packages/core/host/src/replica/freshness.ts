/**
 * Tracks a replica's staleness: the time since it last had everything that the leader had
 * committed.
 */
import type { LogIndex } from '@cashe/raft';

export class Freshness {
  /** False while the leader reports that it has no contact with its quorum. */
  #isLeaderConfirmed = true;
  #leaderCommit: LogIndex = 0;
  #lastContactMs = 0;
  #freshAtMs = 0;
  #ledAtMs = 0;

  get leaderCommit(): LogIndex {
    return this.#leaderCommit;
  }

  /** A leader without contact with its quorum sends the commit index 0. */
  onHeartbeat(commitIndex: LogIndex): void {
    this.#isLeaderConfirmed = commitIndex !== 0;
  }

  /** Records the commit index in a message from the current leader. */
  onCommitIndex(commitIndex: LogIndex, nowMs: number): void {
    // Ignore a delayed append whose commit index is older than that of heartbeats that overtook it.
    if (commitIndex < this.#leaderCommit) return;
    if (commitIndex === this.#leaderCommit && !this.#isLeaderConfirmed) return;
    this.#leaderCommit = commitIndex;
    this.#lastContactMs = nowMs;
  }

  /** Records that this replica was the leader at `atMs`, and has applied all it had committed. */
  led(atMs: number): void {
    this.#ledAtMs = Math.max(this.#ledAtMs, atMs);
  }

  applied(index: LogIndex): void {
    if (index >= this.#leaderCommit) this.#freshAtMs = this.#lastContactMs;
  }

  /** Undefined until the replica has caught up with a leader since it started. */
  ageMs(nowMs: number): number | undefined {
    const atMs = Math.max(this.#freshAtMs, this.#ledAtMs);
    return atMs === 0 ? undefined : nowMs - atMs;
  }
}
