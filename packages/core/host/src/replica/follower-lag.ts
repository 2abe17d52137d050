/** Tells a follower that is catching up from one that only trails a busy leader. */
import type { LogIndex } from '@cashe/raft';
import type { Work } from '../telemetry/progress.js';

/** A follower is catching up if it trails the leader's commits by more than this. */
const LAG_MS_MAX = 1_000;

export class FollowerLag {
  /** The leader's commit index at `#markedAtMs`. */
  #markIndex: LogIndex = 0;
  #markedAtMs = 0;
  /** The applied index at which the catch-up began. */
  #fromIndex: LogIndex | undefined;

  /** Called once per tick. Returns the catch-up, if there is one. */
  tick(appliedIndex: LogIndex, leaderCommit: LogIndex, nowMs: number): Work | undefined {
    const isLate = nowMs - this.#markedAtMs > LAG_MS_MAX;
    if (appliedIndex < this.#markIndex) {
      if (isLate) this.#fromIndex ??= appliedIndex;
    } else {
      if (!isLate || appliedIndex >= leaderCommit) this.#fromIndex = undefined;
      this.#markIndex = leaderCommit;
      this.#markedAtMs = nowMs;
    }
    const from = this.#fromIndex;
    if (from === undefined) return undefined;
    if (from === appliedIndex) return { step: 'waiting for the leader', done: 0, total: 0 };
    return { step: 'catching up', done: appliedIndex - from, total: leaderCommit - from };
  }

  /** Called after a snapshot is installed. The rest of the catch-up counts from there. */
  skipTo(index: LogIndex): void {
    if (this.#fromIndex !== undefined) this.#fromIndex = index;
  }
}
