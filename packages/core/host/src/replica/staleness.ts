/** How far a replica is behind its group: the age of its state, and the progress of a catch-up. */
import type { LogIndex } from '@cashe/raft';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import type { PeerMessage } from '../ports.js';
import { ProgressMeter, type Work } from '../telemetry/progress.js';
import { FollowerLag } from './follower-lag.js';
import { Freshness } from './freshness.js';
import { QuorumContact } from './quorum-contact.js';

type Context = Pick<ReplicaContext, 'clock' | 'config' | 'log'>;

export class Staleness {
  readonly #replica: ReplicaView;
  readonly #context: Context;
  readonly #freshness = new Freshness();
  readonly #quorumContact = new QuorumContact();
  readonly #lag = new FollowerLag();
  readonly #progress: ProgressMeter;

  constructor(replica: ReplicaView, context: Context) {
    this.#replica = replica;
    this.#context = context;
    this.#progress = new ProgressMeter(context.clock, context.log);
  }

  /** The catch-up or the snapshot that is in progress. */
  get work(): ProgressMeter['current'] {
    return this.#progress.current;
  }

  /**
   * The time since this replica last had everything that the leader had committed. Undefined until
   * it has caught up with a leader since it started. A leader that has lost contact with its quorum
   * may have been replaced, so its state ages too.
   */
  ageMs(): number | undefined {
    const { clock, config } = this.#context;
    if (!this.#replica.leads) return this.#freshness.ageMs(clock.nowMs());
    // Followers vote for nobody else so soon after a message from their leader.
    const silentMs = this.#quorumContact.silentMs(clock.nowMs());
    return silentMs <= config.stickinessTicks * config.tickMs ? 0 : silentMs;
  }

  /** Records a message that the current leader has sent. */
  onLeaderMessage(message: PeerMessage, commitIndex: LogIndex, nowMs: number): void {
    if (message.kind === 'heartbeatRequest') this.#freshness.onHeartbeat(commitIndex);
    if (commitIndex !== 0) this.#freshness.onCommitIndex(commitIndex, nowMs);
  }

  /** Records a follower's response in the current term. */
  onResponse({ from }: PeerMessage, nowMs: number): void {
    this.#quorumContact.onResponse(from, nowMs);
  }

  elected(): void {
    this.#quorumContact.elected(this.#context.clock.nowMs());
  }

  applied(): void {
    this.#freshness.applied(this.#replica.store.appliedIndex);
  }

  /** Called after a snapshot is installed. */
  installed(): void {
    this.#lag.skipTo(this.#replica.store.appliedIndex);
  }

  tick(): void {
    const { leads, raft } = this.#replica;
    if (!leads) return;
    const status = raft.status();
    this.#quorumContact.tick(status);
    if (!status.ownTermCommitted || status.appliedIndex < status.commitIndex) return;
    // Otherwise a former leader's age would count from before its term.
    const { clock, config } = this.#context;
    const spanMs = config.electionTicksMax * config.tickMs;
    this.#freshness.led(this.#quorumContact.takeProvenMs(clock.nowMs(), spanMs));
  }

  /** Reports the work on a snapshot, or else the catch-up. */
  report(snapshotWork: Work | undefined, nowMs: number): void {
    const { group, store } = this.#replica;
    const lag = this.#lag.tick(store.appliedIndex, this.#freshness.leaderCommit, nowMs);
    this.#progress.report(group, snapshotWork ?? lag);
  }
}
