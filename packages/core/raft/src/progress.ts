import { Inflights } from './inflights.js';
import { entryBytes } from './log.js';
import { ResponseGap } from './response-gap.js';
import type { Entry, LogIndex, ProgressState, RaftConfig, ReplicaId, Term } from './types.js';

const LEARNER_MESSAGES = 4;

/** Tracks the leader's repair of a follower that lost acknowledged entries (see rollback.ts). */
interface Repair {
  /** The end of the leader's log when the repair began. */
  readonly targetIndex: LogIndex;
  /**
   * The sequence number of the first heartbeat broadcast after the leader learned that the follower
   * had lost entries. Responses to earlier heartbeats may predate the loss.
   */
  readonly round: number;
  /** Whether the follower itself has responded to heartbeat `round` or a later one. */
  hasResponded: boolean;
  /** Whether the responses to heartbeat `round` have shown that no newer leader exists. */
  isConfirmed: boolean;
}

/**
 * The leader's replication state for one other member.
 *
 * - `probe`: the match index is unknown. The leader sends one message and waits for the response.
 * - `replicate`: the match index is known. Messages are pipelined and `nextIndex` runs ahead.
 * - `snapshot`: the follower is new or needs compacted entries. No entries are sent until the
 *   snapshot transfer ends.
 */
export class Progress {
  readonly replicaId: ReplicaId;
  readonly inflights: Inflights;
  state: ProgressState = 'probe';
  hasVote = false;
  /** The group needs this learner soon, so it is not throttled. */
  isUrgent = false;
  /** Ticks for which this leader has tracked the member, excluding time in the `snapshot` state. */
  ticks = 0;
  /**
   * A learner catches up in rounds, each to where the leader's log ended when the round began
   * (thesis section 4.2.1). These fields are the current round's target index and age, and the
   * duration of the previous round.
   */
  #markIndex: LogIndex;
  #markTicks = 0;
  #lagTicks = Number.POSITIVE_INFINITY;
  /**
   * The time from sending an entry to its acknowledgement, but at most twice the value before, so
   * that one outage does not look like slowness. A catch-up round is no measure of this: its
   * entries were sent before it began, and one sync may end two rounds.
   */
  ackTicks = 0;
  /** The entry whose acknowledgement is being timed, or 0, and the ticks since it was sent. */
  #timedIndex: LogIndex = 0;
  #timedTicks = 0;
  #gap: ResponseGap;
  /**
   * How long the leader's election took. The member may need as long for a response, even if its
   * first ones are quick, so this counts as its gap for twice that time.
   */
  #electionTicks = 0;
  #trialTicksLeft = 0;
  readonly #heartbeatTicks: number;
  /**
   * Invariant: matchIndex < nextIndex. matchIndex decreases only if the follower is found to have
   * lost entries.
   */
  matchIndex: LogIndex = 0;
  nextIndex: LogIndex;
  /** Probe only: a probe is in flight, and no append or heartbeat response has arrived since. */
  probePaused = false;
  /**
   * In the `snapshot` state, the lowest snapshot index that would let the follower catch up.
   * Otherwise 0.
   */
  pendingSnapshotIndex: LogIndex = 0;
  /** The host had no snapshot for this follower and could not take one. */
  lacksSnapshot = false;
  /** The follower's last reported applied index, or undefined if it never reported one. */
  appliedIndex: LogIndex | undefined;
  /** From the last heartbeat response. */
  isStopping = false;
  /** Ticks since the last response of any kind, or since the start of the term. */
  silentTicks = 0;
  /** Ticks since the last acknowledged append. */
  appendSilentTicks = 0;
  /** Whether the follower has responded in this term. Only then is a snapshot worth sending. */
  hasResponded = false;
  /** Ticks since a probe, or an empty append that verifies the pipeline, was last sent. */
  probeTicks = 0;
  /**
   * Replicate only: acknowledgements are overdue, so send an empty append to detect lost messages.
   */
  verifyDue = false;
  /** The index up to which the latest append lets this follower commit. */
  sentCommitIndex: LogIndex = 0;
  /** The number of the in-flight disk read for this follower (at most one), or 0. */
  fetchNumber = 0;
  /** The last entry read from disk for this follower. Its term is the next append's prevLogTerm. */
  storedIndex: LogIndex = 0;
  storedTerm: Term = 0;
  /** The highest heartbeat number (`readRound`) that this member has acknowledged in this term. */
  readRound = 0;
  /** When this member's lease grant expires, on the leader's clock. */
  leaseExpiresMs: number = Number.NEGATIVE_INFINITY;
  /**
   * Whether the last commit, or the last read confirmation, reached a quorum without this member
   * (see spare-followers.ts).
   */
  isSpareForCommits = false;
  isSpareForReads = false;
  /** Messages sent to this member since the last tick. */
  appendsInTick = 0;
  roundsInTick = 0;
  /**
   * Whether entries, or the latest ReadIndex heartbeat, are delayed until the next tick because the
   * quorum does not need this member.
   */
  hasHeldEntries = false;
  hasHeldRound = false;
  /**
   * Set while the follower is recovering entries that it acknowledged and then lost. Meanwhile it
   * counts towards no quorum.
   */
  repair: Repair | undefined;
  /** The follower has committed beyond the end of the leader's log: their histories differ. */
  isAhead = false;

  constructor(replicaId: ReplicaId, nextIndex: LogIndex, config: RaftConfig) {
    this.replicaId = replicaId;
    this.nextIndex = nextIndex;
    this.#markIndex = nextIndex - 1;
    this.#heartbeatTicks = config.heartbeatTicks;
    this.#gap = new ResponseGap(config.heartbeatTicks);
    this.inflights = new Inflights(config.inflightAppendsMax, config.inflightBytesMax);
  }

  /** How long the member can be expected to stay silent. */
  get gapTicks(): number {
    return Math.max(this.#gap.ticks, this.#trialGapTicks);
  }

  get #trialGapTicks(): number {
    return this.#trialTicksLeft > 0 || !this.hasResponded ? this.#electionTicks : 0;
  }

  /** Sets a new leader's estimates. Its election has taken a round trip and a voter's sync. */
  expect(electionTicks: number, stallTicks: number, gapTicks: number): void {
    this.ackTicks = electionTicks + stallTicks;
    this.#electionTicks = electionTicks;
    this.#trialTicksLeft = 2 * electionTicks;
    this.#gap = new ResponseGap(this.#heartbeatTicks, gapTicks);
  }

  /**
   * Stops pipelining and probes from `nextIndex`. If `paused`, the probe waits for a heartbeat
   * response.
   */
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

  /**
   * Records that `entries` were sent. In the `probe` state nothing more is sent until the response.
   * Otherwise `nextIndex` advances past them.
   */
  sent(entries: readonly Entry[]): void {
    if (this.#timedIndex === 0) {
      this.#timedIndex = entries.at(-1)?.index ?? 0;
      this.#timedTicks = 0;
    }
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

  /**
   * Gives a learner a smaller in-flight window, until it has been catching up for
   * `learnerTicksMax`.
   */
  updateInflightLimit(config: RaftConfig): void {
    this.inflights.bytesMax = this.isThrottled(config)
      ? config.learnerBytesMax
      : config.inflightBytesMax;
  }

  isThrottled({ learnerTicksMax }: RaftConfig): boolean {
    return !this.hasVote && !this.isUrgent && this.ticks < learnerTicksMax;
  }

  /**
   * The size limit of one append. A throttled learner gets smaller ones, so several fit its window.
   */
  appendBytesMax({ appendBytesMax, inflightBytesMax }: RaftConfig): number {
    const { bytesMax } = this.inflights;
    if (bytesMax >= inflightBytesMax) return appendBytesMax;
    return Math.min(appendBytesMax, Math.ceil(bytesMax / LEARNER_MESSAGES));
  }

  tick(config: RaftConfig, isPaused: boolean = false): void {
    if (this.state !== 'snapshot') this.ticks += 1;
    this.#markTicks += 1;
    this.#timedTicks += 1;
    this.#gap.tick();
    if (!this.hasVote) this.updateInflightLimit(config);
    this.appendsInTick = 0;
    this.roundsInTick = 0;
    if (isPaused) return;
    if (this.#trialTicksLeft > 0) this.#trialTicksLeft -= 1;
    this.silentTicks += 1;
    this.appendSilentTicks += 1;
    this.probeTicks += 1;
  }

  noteStall(droppedTicks: number): void {
    this.#timedTicks += droppedTicks;
  }

  /**
   * If the follower has reached its catch-up target, records how long that took and makes
   * `lastIndex` the next target.
   */
  noteLag(lastIndex: LogIndex): void {
    if (this.matchIndex < this.#markIndex) return;
    this.#lagTicks = this.#markTicks;
    this.markEnd(lastIndex);
  }

  /** Begins the next round, unless one is running. Idle time belongs to no round. */
  markEnd(lastIndex: LogIndex): void {
    if (this.matchIndex < this.#markIndex) return;
    this.#markIndex = lastIndex;
    this.#markTicks = 0;
  }

  /**
   * Whether the follower lags the leader by at most `ticks`, judged by how long it last took to
   * reach what had been the end of the leader's log (thesis section 4.2.1).
   */
  isWithin(ticks: number, lastIndex: LogIndex): boolean {
    if (this.matchIndex >= lastIndex) return true;
    const isLate = this.matchIndex < this.#markIndex && this.#markTicks > ticks;
    return !isLate && this.#lagTicks <= ticks;
  }

  /** Records a response of any kind. */
  recordResponse(): void {
    // Ignore a follower that lost data until a quorum has confirmed this leader. It may have
    // forgotten a newer term, and must not keep a deposed leader in office.
    if (this.repair?.isConfirmed === false) return;
    this.#gap.record(this.silentTicks, this.#trialGapTicks);
    this.silentTicks = 0;
    this.hasResponded = true;
  }

  /**
   * Records that the follower has all entries up to `index`. Returns whether matchIndex advanced.
   */
  maybeMatch(index: LogIndex): boolean {
    this.appendSilentTicks = 0;
    const advanced = index > this.matchIndex;
    if (advanced) this.matchIndex = index;
    if (this.#timedIndex !== 0 && index >= this.#timedIndex) {
      this.#timedIndex = 0;
      this.ackTicks = Math.min(this.#timedTicks, 2 * Math.max(this.ackTicks, this.#heartbeatTicks));
    }
    if (this.nextIndex <= this.matchIndex) this.nextIndex = this.matchIndex + 1;
    if (this.state === 'replicate') this.inflights.freeTo(index);
    return advanced;
  }

  /**
   * Handles the rejection of the append at `prevLogIndex`. `hintIndex` is the best guess of the
   * match index. Returns false for a stale rejection of an earlier pipelined message.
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
