import { Inflights } from './inflights.js';
import { entryBytes } from './log.js';
import type { Entry, LogIndex, ProgressState, RaftConfig, ReplicaId, Term } from './types.js';

const LEARNER_MESSAGES = 4;

/** The leader's repair of a follower whose storage was rolled back (rollback.ts). */
interface Repair {
  /** The end of the leader's log when the repair began. */
  readonly targetIndex: LogIndex;
  /** The first round of heartbeats sent after the repair began. */
  readonly round: number;
  /** The follower itself has responded to that round or a later one. */
  isAnswered: boolean;
  /** That round has shown that no newer leader exists. */
  isConfirmed: boolean;
}

/**
 * The leader's view of one other member.
 *
 * - `probe`: the match point is unknown; one message at a time, the next after an answer.
 * - `replicate`: known; messages are pipelined and `nextIndex` runs ahead of the answers.
 * - `snapshot`: new, or below what the log on disk holds; nothing is appended until the snapshot
 *   arrived or failed.
 */
export class Progress {
  readonly replicaId: ReplicaId;
  readonly inflights: Inflights;
  state: ProgressState = 'probe';
  hasVote = false;
  /** Since the leader has known it, in this term, but for its waits for a snapshot. */
  ticks = 0;
  /** The log's end some time ago, and how long ago that is; the one before took `#lagTicks`. */
  #markIndex: LogIndex;
  #markTicks = 0;
  #lagTicks = Number.POSITIVE_INFINITY;
  /** Invariant: matchIndex < nextIndex; matchIndex decreases only when a repair begins. */
  matchIndex: LogIndex = 0;
  nextIndex: LogIndex;
  /** Probe only: a message is out and neither an answer nor a heartbeat response came yet. */
  probePaused = false;
  /** Snapshot only: the lowest snapshot that would let the follower catch up; otherwise 0. */
  pendingSnapshotIndex: LogIndex = 0;
  /** The host had no snapshot for it, and could take none. */
  lacksSnapshot = false;
  /** What its state machine could serve when it last answered; undefined: it never said (R45). */
  appliedIndex: LogIndex | undefined;
  /** Ticks since the last answer of any kind; counted from the start of the term (R3). */
  silentTicks = 0;
  /** Ticks since the last acknowledged append (R9). */
  appendSilentTicks = 0;
  /** It answered at least once in this term: only then a snapshot is worth sending. */
  answered = false;
  /** Ticks since a probe, or an empty append that verifies the pipeline, was last sent. */
  probeTicks = 0;
  /** Replicate only: answers are missing; an empty append is due that finds out what was lost. */
  verifyDue = false;
  /** The read of stored entries under way for it; 0 = none. At most one (R6). */
  fetchNumber = 0;
  /** The last stored entry that was read for it: what follows needs its term. */
  storedIndex: LogIndex = 0;
  storedTerm: Term = 0;
  /** Highest read round this member confirmed in this term (R4). */
  readRound = 0;
  /** Until then it elects nobody else, by the clock of the leader's host (R57). */
  promisedUntilMs: number = Number.NEGATIVE_INFINITY;
  /** The last commit, and the last confirmed read, came about without it (spares.ts). */
  isSpareForCommits = false;
  isSpareForReads = false;
  /** Sent to it since the last tick. */
  appendsInTick = 0;
  roundsInTick = 0;
  /** Entries, or the latest round of reads, wait for the next tick. */
  hasHeldEntries = false;
  hasHeldRound = false;
  /** Set while the follower is rolled back: it then counts towards no quorum. */
  repair: Repair | undefined;
  /** The follower has committed beyond the end of the leader's log: their histories differ. */
  isAhead = false;

  constructor(replicaId: ReplicaId, nextIndex: LogIndex, config: RaftConfig) {
    this.replicaId = replicaId;
    this.nextIndex = nextIndex;
    this.#markIndex = nextIndex - 1;
    this.inflights = new Inflights(config.inflightAppendsMax, config.inflightBytesMax);
  }

  /** Stops pipelining and probes from `nextIndex`; `paused` waits for a heartbeat response. */
  becomeProbe(nextIndex: LogIndex, paused: boolean): void {
    this.state = 'probe';
    this.nextIndex = Math.max(nextIndex, this.matchIndex + 1);
    this.probePaused = paused;
    this.verifyDue = false;
    this.pendingSnapshotIndex = 0;
    this.inflights.clear();
  }

  becomeReplicate(): void {
    this.state = 'replicate';
    this.nextIndex = this.matchIndex + 1;
    this.probePaused = false;
    this.verifyDue = false;
    this.pendingSnapshotIndex = 0;
    this.inflights.clear();
  }

  becomeSnapshot(snapshotIndex: LogIndex): void {
    this.state = 'snapshot';
    this.probePaused = false;
    this.verifyDue = false;
    this.pendingSnapshotIndex = snapshotIndex;
    this.inflights.clear();
  }

  /** Entries from `nextIndex` on have left: a probe waits for its answer, a pipeline goes on. */
  sent(entries: readonly Entry[]): void {
    if (this.state === 'probe') {
      this.probePaused = true;
      this.probeTicks = 0;
      return;
    }
    let bytes = 0;
    for (const entry of entries) bytes += entryBytes(entry);
    this.nextIndex += entries.length;
    this.appendsInTick += 1;
    this.inflights.add(this.nextIndex - 1, bytes);
    this.verifyDue = false;
  }

  noteStored(entry: Entry): void {
    this.storedIndex = entry.index;
    this.storedTerm = entry.term;
  }

  /** A learner is sent less at a time, while it has not taken too long to catch up (R46). */
  boundInflights({ inflightBytesMax, learnerBytesMax, learnerTicksMax }: RaftConfig): void {
    const isThrottled = !this.hasVote && this.ticks < learnerTicksMax;
    this.inflights.bytesMax = isThrottled ? learnerBytesMax : inflightBytesMax;
  }

  /** Of one message: several fit into what may be under way, so a learner's are small, too. */
  appendBytesMax({ appendBytesMax, inflightBytesMax }: RaftConfig): number {
    const { bytesMax } = this.inflights;
    if (bytesMax >= inflightBytesMax) return appendBytesMax;
    return Math.min(appendBytesMax, Math.ceil(bytesMax / LEARNER_MESSAGES));
  }

  tick(config: RaftConfig): void {
    if (this.state !== 'snapshot') this.ticks += 1;
    this.#markTicks += 1;
    if (!this.hasVote) this.boundInflights(config);
    this.silentTicks += 1;
    this.appendSilentTicks += 1;
    this.probeTicks += 1;
    this.appendsInTick = 0;
    this.roundsInTick = 0;
  }

  /** Has what it acknowledged; `lastIndex`: where the log ends now. */
  noteLag(lastIndex: LogIndex): void {
    if (this.matchIndex < this.#markIndex) return;
    this.#lagTicks = this.#markTicks;
    this.#markIndex = lastIndex;
    this.#markTicks = 0;
  }

  /** Whether it has all that the log had so long ago (thesis section 4.2.1: its last round). */
  isWithin(ticks: number, lastIndex: LogIndex): boolean {
    if (this.matchIndex >= lastIndex) return true;
    const isLate = this.matchIndex < this.#markIndex && this.#markTicks > ticks;
    return !isLate && this.#lagTicks <= ticks;
  }

  /** Notes an answer of any kind. */
  heard(): void {
    // A rolled-back follower must not keep a leader in office that may have been deposed.
    if (this.repair?.isConfirmed === false) return;
    this.silentTicks = 0;
    this.answered = true;
  }

  /** The follower holds everything up to `index`; says whether that is news. */
  maybeMatch(index: LogIndex): boolean {
    this.appendSilentTicks = 0;
    const advanced = index > this.matchIndex;
    if (advanced) this.matchIndex = index;
    if (this.nextIndex <= this.matchIndex) this.nextIndex = this.matchIndex + 1;
    if (this.state === 'replicate') this.inflights.freeTo(index);
    return advanced;
  }

  /**
   * Handles a rejected append that followed `prevLogIndex`; `hintIndex` is the best guess of the
   * match point. Says whether it was news: late rejections of pipelined messages are stale.
   */
  maybeReject(prevLogIndex: LogIndex, hintIndex: LogIndex): boolean {
    if (this.state === 'snapshot' || prevLogIndex <= this.matchIndex) return false;
    if (this.state === 'probe' && prevLogIndex !== this.nextIndex - 1) return false;
    if (prevLogIndex >= this.nextIndex) return false;
    this.becomeProbe(Math.min(prevLogIndex, hintIndex + 1), false);
    this.inflights.slowDown();
    return true;
  }
}
