/**
 * Cluster time: the milliseconds since bootstrap, carried by log entries and the leader's messages.
 * It is not wall time. Each replica's estimate is a lower bound of one leader's clock, and becomes
 * invalid once a later leader has stamped entries. That leader may have started from a lower time,
 * and a TTL that it set must not be judged by a clock that is ahead of its own. See
 * docs/internals/store.md#cluster-time-and-expiry.
 *
 * A new leader continues from the highest of its last entry's time, its own estimate, and those
 * that came with its votes. A failover thus extends TTLs by the network delay of the old leader's
 * last message, plus 0.2% of the time since that message, which allows for clock drift.
 */
import { MessageDelay } from './message-delay.js';

interface ObservedTime {
  readonly timeMs: number;
  /** The term of the leader that this time came from. */
  readonly term: number;
}

interface Estimate extends ObservedTime {
  /** The local monotonic time at which `timeMs` was observed. */
  readonly atMs: number;
  /** How fast the estimate advances relative to the local clock. 1 on the leader. */
  readonly rate: number;
}

/** The last timestamp in a new leader's log. */
export interface LastStamp {
  readonly timeMs: number;
  /** The term of the last entry that has a timestamp. */
  readonly term: number;
  /**
   * Wall time since that entry was written. Used only if neither the new leader nor a replica that
   * voted has a valid estimate of cluster time.
   */
  readonly wallGapMs: number;
  /**
   * Whether TTLs keep running while the cluster is down. If so, `wallGapMs` is not capped at one
   * hour.
   */
  readonly countsDowntime?: boolean;
}

/** The timestamp in a leader's message. */
export interface ClockedMessage {
  readonly clusterTime: number;
  readonly term: number;
}

export class ClusterClock {
  readonly messageDelay: MessageDelay = new MessageDelay();
  /** Undefined until this replica has led or received a leader's time since the process started. */
  #estimate: Estimate | undefined;
  #vote: ObservedTime | undefined;
  /**
   * Set while this replica leads but has committed no entry of its term. Holds its previous
   * estimate, which is restored if it steps down in that period.
   */
  #beforeLeading: { readonly estimate: Estimate | undefined } | undefined;
  /**
   * This leader derived its time from the wall clock, and has not yet applied the entry that
   * restarts all TTLs.
   */
  #provisional = false;

  /** This replica's estimate of cluster time, or 0 if it has none. */
  estimate(nowMs: number): number {
    const known = this.#estimate;
    return known === undefined ? 0 : known.timeMs + (nowMs - known.atMs) * known.rate;
  }

  /**
   * The cluster time to put in outgoing messages. A new leader sends 0 (no time) until an entry of
   * its term has committed, and any restart of TTLs is applied, because until then the next leader
   * could start from a different time.
   */
  published(nowMs: number): number {
    return this.#beforeLeading !== undefined || this.#provisional ? 0 : this.stamp(nowMs);
  }

  /**
   * The cluster time against which stale reads check expiry. It is 0, so that nothing counts as
   * expired, while a new leader that found no valid cluster time is about to reset TTLs to their
   * full length.
   */
  hiddenUntil(nowMs: number): number {
    return this.#provisional ? 0 : this.stamp(nowMs);
  }

  /** The term of the leader that this replica's time derives from. */
  get publishedTerm(): number {
    return this.#estimate?.term ?? 0;
  }

  /** Records the time in a message from the leader of `term`. 0 means that the message has none. */
  observe(timeMs: number, term: number, nowMs: number): void {
    if (timeMs === 0) return;
    this.messageDelay.observe(timeMs, term, nowMs);
    const known = this.#estimate;
    if (known !== undefined && term < known.term) return;
    if (known?.term === term && timeMs <= this.estimate(nowMs)) return;
    this.#estimate = { timeMs, atMs: nowMs, term, rate: FOLLOWER_RATE };
  }

  /** Records a voter's estimate (0 if it has none) and the term of the leader that it came from. */
  observeVote(timeMs: number, term: number): void {
    const vote = this.#vote;
    if (timeMs === 0 || (vote !== undefined && term < vote.term)) return;
    if (vote === undefined || term > vote.term || timeMs > vote.timeMs) {
      this.#vote = { timeMs, term };
    }
  }

  /**
   * Starts the clock as leader of `term`. The wall clock is used only if neither this replica nor a
   * voter has a valid estimate. In that case TTLs must restart at full length (only lock TTLs, if
   * `last.countsDowntime` is set), and the time is not sent to peers until the entry that restarts
   * them is applied.
   */
  lead(last: LastStamp, term: number, nowMs: number): void {
    const before = this.#estimate;
    const own = before !== undefined && before.term >= last.term ? this.estimate(nowMs) : 0;
    const vote = this.#vote !== undefined && this.#vote.term >= last.term ? this.#vote.timeMs : 0;
    this.#vote = undefined;
    const isKnown = own > 0 || vote > 0;
    const gapMsMax = last.countsDowntime ? DOWNTIME_MS_MAX : WALL_GAP_MS_MAX;
    const gapMs = isKnown ? 0 : Math.min(Math.max(last.wallGapMs, 0), gapMsMax);
    const timeMs = Math.max(last.timeMs + gapMs, own, vote);
    this.#estimate = { timeMs, atMs: nowMs, term, rate: 1 };
    this.#beforeLeading = { estimate: before };
    this.#provisional = !isKnown && last.timeMs > 0;
  }

  get isProvisional(): boolean {
    return this.#provisional;
  }

  /** Whether this replica leads but has not yet committed an entry of its own term. */
  get isUnsettled(): boolean {
    return this.#beforeLeading !== undefined;
  }

  /**
   * Called once an entry of this leader's term is committed. From then on, every later leader
   * ignores time estimates from earlier terms.
   */
  settle(): void {
    this.#beforeLeading = undefined;
  }

  /**
   * Called once the leader has applied the entry that resets TTLs to their full length. Only from
   * then on may its cluster time be sent to peers.
   */
  confirm(): void {
    this.#provisional = false;
  }

  /**
   * Called on losing leadership. Discards this leader's cluster time if it was never final enough
   * to be sent to peers.
   */
  stepDown(): void {
    if (this.#beforeLeading !== undefined) this.#estimate = this.#beforeLeading.estimate;
    else if (this.#provisional) this.#estimate = undefined;
    this.#beforeLeading = undefined;
    this.#provisional = false;
  }

  /** The estimate in whole ms, for stamping entries and serving reads. */
  stamp(nowMs: number): number {
    return Math.floor(this.estimate(nowMs));
  }
}

/**
 * Two nodes' clock rates differ by at most 0.2 % (500 ppm of slewing plus 500 ppm of drift each),
 * so a follower's estimate advances that much slower than its local clock. Otherwise, since the
 * estimate is a maximum over all messages of a term, a faster clock would run ever further ahead of
 * its leader.
 */
const FOLLOWER_RATE = 1 - 0.002;

/** The largest jump in cluster time when it is derived from the wall clock and all TTLs restart. */
const WALL_GAP_MS_MAX = 3_600_000;
/**
 * The longest downtime added to cluster time. Ten years keeps it far below 2^53, even with an
 * absurd wall clock.
 */
const DOWNTIME_MS_MAX = 10 * 365 * 86_400_000;
