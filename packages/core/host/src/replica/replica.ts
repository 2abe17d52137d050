/**
 * One replica of a group on this node: the Raft core, the state machine, and the queues between
 * them. It has no timers of its own. The host calls its steps in order in each iteration of the
 * main loop.
 */

import {
  Code,
  type ControlOp,
  type DecodedOp,
  type DerivedLimits,
  type Origin,
  RECENCY_HINTS_MAX,
} from '@cashe/codec';
import type {
  Entry,
  InstallSnapshotRequest,
  LogIndex,
  RaftCore,
  ReplicaId,
  Role,
  SnapshotMeta,
  SoftState,
} from '@cashe/raft';
import type { StateMachine } from '@cashe/store';
import { AccessGuard } from '../access/access-guard.js';
import { ReplicaCaching } from '../caching/replica-caching.js';
import { LongWrites } from '../commands/long-writes.js';
import { ReplicaCommands } from '../commands/replica-commands.js';
import type { ClockedMessage, ClusterClock } from '../context/cluster-clock.js';
import type { LoadShedder } from '../context/load-shedder.js';
import { isForCore } from '../context/message-delay.js';
import { PeriodicPace } from '../context/periodic-pace.js';
import { lacksRedundancy } from '../context/redundancy.js';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import { SizeLimits } from '../context/size-limits.js';
import type { PeerMessage, SnapshotSink } from '../ports.js';
import { mayFollowerServe } from '../reads/follower-reads.js';
import { type BarrierDone, BatchRead, type QueuedRead } from '../reads/reads.js';
import { type SnapshotPorts, Snapshots } from '../snapshot/snapshots.js';
import type { SnapshotMarker } from '../storage-ports.js';
import { observed } from '../telemetry/activity.js';
import { LookupCounts } from '../telemetry/lookup-counts.js';
import { ProgressMeter } from '../telemetry/progress.js';
import { BackupCuts } from '../transactions/backup-cuts.js';
import { Coordinator } from '../transactions/coordinator.js';
import { Participant } from '../transactions/participant.js';
import type { SpanRole } from '../transactions/span-role.js';
import type { ChangeHistory } from '../watch/change-history.js';
import { ChangeReads } from '../watch/change-reads.js';
import { CommittedEntries } from '../writes/committed-entries.js';
import { LongApplies } from '../writes/long-applies.js';
import { peekDecoded, takeDecoded } from '../writes/received-entries.js';
import { type ControlResult, type QueuedWrite, Writes } from '../writes/writes.js';
import { CatchUp } from './catch-up-throttle.js';
import { DemandMeter } from './demand-meter.js';
import { FollowerLag } from './follower-lag.js';
import { FollowerRepairs } from './follower-repairs.js';
import { Freshness } from './freshness.js';
import { LeaderStamp } from './leader-stamp.js';
import { LeasePermission } from './lease-permission.js';
import { StoredReads } from './log-reads.js';
import type { LogStamp } from './log-stamp.js';
import { Outbox } from './outbox.js';
import { Proposer } from './proposer.js';
import { QuorumContact } from './quorum-contact.js';
import type { ReplicaCallbacks } from './replica-callbacks.js';
import { ReplicaDigests } from './replica-digests.js';
import { ReplicaReads } from './replica-reads.js';
import { ReplicaReporter } from './replica-reporter.js';
import { RoundProposer } from './round-proposer.js';

export class Replica implements ReplicaView {
  readonly group: number;
  readonly replicaId: ReplicaId;
  readonly raft: RaftCore;
  readonly clusterClock: ClusterClock;
  /**
   * Checks the policy in this group's own state, so a revocation holds even if the meta group's
   * replica lags.
   */
  readonly access: AccessGuard;
  readonly lookups: LookupCounts = new LookupCounts();
  /** Serves watch queries. */
  readonly changes: ChangeReads;
  readonly proposer: Proposer;
  readonly caching: ReplicaCaching;
  readonly commands: ReplicaCommands;
  readonly rounds: RoundProposer;
  readonly reads: ReplicaReads;
  readonly longWrites: LongWrites;
  readonly spans: SpanRole;
  readonly cuts: BackupCuts;
  readonly progress: ProgressMeter;
  readonly #lag = new FollowerLag();
  readonly #context: ReplicaContext & ReplicaCallbacks;
  readonly #writes: Writes;
  readonly #outbox: Outbox;
  readonly #digests: ReplicaDigests;
  readonly snapshots: Snapshots;
  readonly #storedReads: StoredReads;
  readonly demandMeter: DemandMeter;
  readonly #repairs: FollowerRepairs;
  readonly #leaderStamp: LeaderStamp;
  readonly #leases: LeasePermission;
  readonly #stamp: LogStamp;
  readonly #reporter: ReplicaReporter;
  #store: StateMachine;
  readonly #limits: SizeLimits;
  #inbox: PeerMessage[] = [];
  readonly #committed: CommittedEntries;
  readonly #catchUp = new CatchUp();
  readonly #retiredPace = new PeriodicPace();
  #role: Role = 'follower';
  #leaderId: ReplicaId = 0;
  #term = 0;
  readonly #freshness: Freshness = new Freshness();
  readonly #quorumContact: QuorumContact = new QuorumContact();
  #logFull = false;
  #nodeMayCampaign = true;

  constructor(options: {
    readonly group: number;
    readonly replicaId: ReplicaId;
    readonly raft: RaftCore;
    readonly store: StateMachine;
    readonly clusterClock: ClusterClock;
    readonly stamp: LogStamp;
    readonly context: ReplicaContext & ReplicaCallbacks;
    readonly snapshotPorts: SnapshotPorts;
    /** The watch history rebuilt while replaying the log at startup. */
    readonly history?: ChangeHistory | undefined;
    /** The snapshot the state machine was restored from at boot. */
    readonly marker: SnapshotMarker | undefined;
    readonly snapshotBytes?: number;
  }) {
    this.group = options.group;
    this.replicaId = options.replicaId;
    this.raft = options.raft;
    this.clusterClock = options.clusterClock;
    this.#store = options.store;
    this.access = new AccessGuard(() => this.#store.access(), options.context.access);
    this.#stamp = options.stamp;
    this.#context = options.context;
    this.#reporter = new ReplicaReporter(options.group, options.context);
    this.progress = new ProgressMeter(options.context.clock, options.context.log);
    this.#limits = new SizeLimits(options.context.config.payloadBytesDefault);
    this.#writes = new Writes(options.context.config, (isAccepted) =>
      this.rounds.starts.earlyRoundEnded(isAccepted),
    );
    const { context, snapshotPorts, marker, snapshotBytes = 0 } = options;
    const resume = (): void => this.#committed.release();
    this.snapshots = new Snapshots(this, context, snapshotPorts, marker, snapshotBytes, resume);
    this.#storedReads = new StoredReads(this, options.context, options.snapshotPorts.wal);
    this.#repairs = new FollowerRepairs(this, context, snapshotPorts.wal, (replicaId) =>
      this.snapshots.isSending(replicaId),
    );
    const longApplies = new LongApplies(this, options.context, resume);
    this.#committed = new CommittedEntries((entry) => {
      if (!this.snapshots.admits(entry)) return false;
      const known = this.#writes.decodedAt(entry.index, entry.term) ?? peekDecoded(entry);
      return longApplies.admits(entry, known);
    });
    this.#outbox = new Outbox(this, options.context, this.snapshots);
    this.#digests = new ReplicaDigests(this, options.context);
    this.#leaderStamp = new LeaderStamp(
      this,
      options.context,
      this.#digests,
      options.stamp,
      (key) =>
        this.changes.awaitsExpiry(key) ||
        this.caching.awaitsExpiry(key) ||
        this.commands.awaitsExpiry(key),
    );
    this.#leases = new LeasePermission(this);
    this.#term = options.raft.status().currentTerm;
    this.changes = new ChangeReads(this, options.context, options.history);
    this.proposer = new Proposer(this, context, {
      writes: this.#writes,
      leaderStamp: this.#leaderStamp,
      repairs: this.#repairs,
      onAppended: (entries, firstIndex) => {
        this.#leases.appended(entries, firstIndex);
        this.#repairs.appended(entries);
        this.#reporter.appended(entries, firstIndex);
      },
    });
    this.demandMeter = new DemandMeter(this, this.memory.wait);
    this.caching = new ReplicaCaching(this, context, () => [
      ...this.#writes.inFlight(),
      ...this.proposer.held,
    ]);
    this.commands = new ReplicaCommands(this, options.context);
    this.reads = new ReplicaReads(this, options.context, {
      logTime: () => this.logTime(),
      hasWrite: (session, sequence) => this.#writes.has(session, sequence),
    });
    this.rounds = new RoundProposer(this, context, this.proposer);
    this.longWrites = new LongWrites(this, options.context, this.#writes);
    this.cuts = new BackupCuts(this, context, this.snapshots);
    this.spans =
      this.group === 0
        ? new Coordinator(this, context, this.proposer)
        : new Participant(this, context, this.proposer, this.cuts);
  }

  get store(): StateMachine {
    return this.#store;
  }
  get limits(): DerivedLimits {
    return this.#limits.of(this.#store.settings(), this.#context.members());
  }
  get memory(): Proposer['memory'] {
    return this.proposer.memory;
  }
  get isLogFull(): boolean {
    return this.#logFull;
  }
  get writeShedder(): LoadShedder {
    return this.#writes.shedder;
  }
  get leads(): boolean {
    return this.#role === 'leader';
  }
  get isSettled(): boolean {
    return this.#leaderStamp.isSettled;
  }
  get leaderId(): ReplicaId {
    return this.#leaderId;
  }
  get term(): number {
    return this.#term;
  }
  get config(): ReplicaContext['config'] {
    return this.#context.config;
  }
  get nodeMemory(): ReplicaContext['nodeMemory'] {
    return this.#context.nodeMemory;
  }
  get snapshotIndex(): LogIndex {
    return this.snapshots.index;
  }
  /**
   * False while a snapshot replaces the keys. The store then has only the settings, members and
   * permissions, so the replica serves no reads, takes no entries and does not campaign.
   */
  get hasKeys(): boolean {
    return !this.snapshots.install.hasDroppedKeys;
  }

  // ---- inputs; each wakes the host ----

  receive(message: PeerMessage): void {
    if (this.#inbox.length >= this.#context.config.inboxMax) return;
    // While the WAL is full, drop entries until a snapshot frees space. If no snapshot can help,
    // the WAL is full of uncommitted entries, and committing them needs the leader's appends.
    const canShrink = this.#logFull && this.snapshotIndex < this.#store.appliedIndex;
    if (canShrink && message.kind === 'appendEntriesRequest' && message.entries.length > 0) return;
    this.#inbox.push(message);
    this.#context.wake();
  }

  /**
   * Starts receiving a snapshot. Returns undefined if the sender is unknown or a transfer is in
   * progress.
   */
  receiveSnapshot(message: InstallSnapshotRequest, sizeBytes: number): SnapshotSink | undefined {
    if (!this.raft.listensTo(message.from)) return undefined;
    const isThrottled =
      this.#catchUp.isThrottled &&
      this.#store.appliedIndex === 0 &&
      !lacksRedundancy(this, message.snapshot.configuration, this.#context);
    const deliver = (): void => this.#step(message, this.#context.clock.nowMs());
    return this.snapshots.receive(message, { sizeBytes, isThrottled }, deliver);
  }

  write(write: QueuedWrite): boolean {
    this.#context.wake();
    return this.#reporter.write(write, this.#writes);
  }

  /** The entry for clients' linearizable reads. Returns false if only the leader can serve it. */
  read(read: QueuedRead): boolean {
    if (!this.leads && !(this.reads.servesAsFollower && mayFollowerServe(read))) return false;
    if (read.batch.shedOps) this.reads.shedder.reported(read.batch.shedOps);
    const pending = new BatchRead(this.#reporter.traced(read));
    if (!this.reads.submit(pending)) pending.fail(Code.BUSY, this.readQuotaMessage);
    return true;
  }

  /**
   * Read barrier (leader only): calls `done` once everything committed before this call is applied
   * here.
   */
  barrier(deadlineMs: number, done: BarrierDone, origin?: Origin): boolean {
    return this.reads.barrier(deadlineMs, done, origin);
  }

  /** The error message for a read or barrier that was over quota. */
  get readQuotaMessage(): string {
    return this.reads.quotaMessage;
  }

  proposeControl(
    control: ControlOp,
    deadlineMs: number,
    done: (result: ControlResult) => void,
  ): boolean {
    this.#context.wake();
    return this.#writes.pushControl(control, deadlineMs, done);
  }

  /** Wraps the callback of a client's batch, so that the batch is counted once it is served. */
  observed<Response extends { readonly code: Code }>(
    ops: readonly (DecodedOp | undefined)[],
    done: (response: Response) => void,
  ): (response: Response) => void {
    return observed(this.#context, ops, done);
  }

  setLogFull(full: boolean): void {
    this.#logFull = full;
  }

  setMayCampaign(nodeMay: boolean): void {
    this.#nodeMayCampaign = nodeMay;
    this.raft.setMayCampaign(nodeMay && this.hasKeys);
  }

  // ---- the steps of a main loop iteration, in order ----

  saveCommitIndex(): void {
    this.#outbox.saveCommitIndex();
  }

  /** Called when every Raft Ready up to `number` is durable in the WAL. */
  durable(number: number): void {
    this.#outbox.release(number);
    this.#reporter.persisted(() => this.raft.status().persistedIndex);
  }

  /** Handles received messages. Returns true if more can be handled in the next loop iteration. */
  stepInbox(): boolean {
    this.#storedReads.deliver();
    this.snapshots.stepInstall();
    if (this.#inbox.length === 0) return false;
    const nowMs = this.#context.clock.nowMs();
    const messages = this.#catchUp.take(this.#inbox, this.#committed, this.#context);
    for (const message of messages) this.#step(message, nowMs);
    return this.#inbox.length > 0 && messages.length > 0;
  }

  #step(message: PeerMessage, nowMs: number): void {
    if (message.kind === 'appendEntriesRequest' && !this.hasKeys) return;
    const isAccepted = message.to === this.replicaId && this.raft.listensTo(message.from);
    if (isAccepted) this.#observe(message, nowMs);
    this.#reporter.stepped(message);
    // Pass the message to the Raft core even if its sender or recipient is unknown, because the
    // core may reply that the sender was removed from the group.
    const { tickMs } = this.#context.config;
    if (isForCore(message, this.clusterClock.messageDelay, nowMs, tickMs)) this.raft.step(message);
  }

  #observe(message: PeerMessage, nowMs: number): void {
    switch (message.kind) {
      case 'digestReport':
        this.#digests.onReport(message);
        break;
      case 'digestVerdict':
        this.#digests.onDecision(message);
        break;
      case 'readIndexRequest':
        this.reads.onRequest(message);
        break;
      case 'readIndexResponse':
        this.reads.onResponse(message);
        break;
      case 'requestVoteResponse':
        this.clusterClock.observeVote(message.clusterTime, message.clusterTimeTerm);
        break;
      case 'appendEntriesRequest':
        if (message.term >= this.#term) this.#observeLeader(message, message.leaderCommit, nowMs);
        break;
      case 'heartbeatRequest':
        if (message.term >= this.#term) {
          this.#freshness.onHeartbeat(message.commitIndex);
          this.#observeLeader(message, message.commitIndex, nowMs);
        }
        this.reads.onHeartbeat(message);
        break;
      case 'appendEntriesResponse':
      case 'heartbeatResponse':
        if (message.term === this.#term) this.#quorumContact.onResponse(message.from, nowMs);
        break;
      case 'installSnapshotRequest':
        if (message.term >= this.#term) this.#observeLeader(message, 0, nowMs);
        break;
      default:
        break;
    }
  }

  /** Records the cluster time and commit index from a message of the current leader. */
  #observeLeader(from: ClockedMessage, commitIndex: LogIndex, nowMs: number): void {
    this.clusterClock.observe(from.clusterTime, from.term, nowMs);
    if (commitIndex !== 0) this.#freshness.onCommitIndex(commitIndex, nowMs);
  }

  /**
   * The time since this replica last had everything that the leader had committed. Undefined until
   * it has caught up with a leader since it started, and while it has no keys. A leader that has
   * lost contact with its quorum may have been replaced, so its state ages too.
   */
  ageMs(): number | undefined {
    if (!this.hasKeys) return undefined;
    const { clock, config } = this.#context;
    if (!this.leads) return this.#freshness.ageMs(clock.nowMs());
    // Followers vote for nobody else so soon after a message from their leader.
    const silentMs = this.#quorumContact.silentMs(clock.nowMs());
    return silentMs <= config.stickinessTicks * config.tickMs ? 0 : silentMs;
  }

  /**
   * Does the periodic work, after the Raft core has had `ticks`. `isNeeded` is true if this node
   * votes in some group, so that commits may wait for it.
   */
  tick(ticks: number = 1, isNeeded: boolean = true): void {
    const nowMs = this.#context.clock.nowMs();
    if (this.leads) this.#quorumContact.tick(this.raft.status());
    if (!this.#skipsTick(nowMs)) this.#tickActive(ticks, isNeeded, nowMs);
    // Even a retired shard must free the shared WAL, and end the polls of its watchers on time.
    this.snapshots.tick();
    this.changes.tick(ticks);
  }

  #skipsTick(nowMs: number): boolean {
    if (this.group === 0 || this.#store.slots.count > 0) return false;
    if (this.hasRequests || !this.raft.hasVote) this.#retiredPace.keepRunning(nowMs);
    return !this.#retiredPace.take(this.#term + this.#store.appliedIndex, nowMs);
  }

  #tickActive(ticks: number, isNeeded: boolean, nowMs: number): void {
    this.#writes.expire(this.#context.pauses.deadlineClockMs(), this.proposer.held);
    this.reads.tick(nowMs);
    this.rounds.starts.pacing.tick();
    this.#catchUp.tick(isNeeded && this.#onlyRebalances, this.#store.appliedIndex, this.#context);
    this.#repairs.tick(nowMs);
    this.#watchWallClock();
    this.proposer.tick(nowMs);
    for (let left = ticks; left > 0; left--) this.#store.tick();
    this.commands.tick(nowMs);
    this.caching.tick(nowMs);
    this.spans.observe();
    this.cuts.tick(nowMs);
    const lag = this.#lag.tick(this.#store.appliedIndex, this.#freshness.leaderCommit, nowMs);
    this.progress.report(this.group, this.snapshots.work ?? lag);
  }

  /** Whether a message, a write or a read is waiting here. */
  get hasRequests(): boolean {
    const hasWrites = this.#writes.hasQueued || this.proposer.held.length > 0;
    return hasWrites || this.#inbox.length > 0 || this.reads.hasPending;
  }

  /** How many of the next ticks the host may sleep through. */
  idleTicks(): number {
    const ticks = this.raft.idleTicks?.() ?? 0;
    if (ticks === 0 || this.hasRequests || this.snapshots.isBusy || this.spans.holdsLog) return 0;
    if (!this.leads) return this.#store.hints.size > RECENCY_HINTS_MAX ? 0 : ticks;
    const { clock, config } = this.#context;
    const untilMs = this.clusterClock.stamp(clock.nowMs() + ticks * config.tickMs);
    return this.#leaderStamp.mustReclaim(untilMs) ? 0 : ticks;
  }

  /** Whether this is a learner that its group does not need yet. */
  get #onlyRebalances(): boolean {
    if (this.raft.hasVote) return false;
    // A new replica does not know the group's configuration.
    if (this.#store.appliedIndex === 0) return true;
    return !lacksRedundancy(this, this.raft.status().configuration, this.#context);
  }

  /**
   * Proposes queued writes and starts a ReadIndex round. If the disk is `stalled`, rejects the
   * writes instead. `busySinceMs` is when the node's first replica began to propose.
   */
  propose(stalled: boolean, busySinceMs: number): void {
    this.proposer.propose(stalled, busySinceMs);
    this.reads.start();
  }

  /** Processes one Ready. Returns true if this replica leads and is sending new entries. */
  takeReady(): boolean {
    if (!this.raft.hasReady()) return false;
    const ready = this.raft.ready(this.reads.leaseClock.at(this.#context.clock.nowMs()));
    if (ready.softState !== undefined) this.#onSoftState(ready.softState);
    if (ready.entries.length > 0) this.#stamp.appended(ready.entries);
    this.#outbox.send(ready);
    this.#storedReads.start(ready.fetches);
    if (ready.snapshot !== undefined) this.#install(ready.snapshot);
    this.#reporter.committed(ready.committedEntries);
    this.#committed.add(ready.committedEntries);
    this.reads.onReady(ready);
    return this.leads && ready.entries.length > 0 && ready.messages.length > 0;
  }

  /**
   * Applies committed entries and serves reads, each up to a limit. Returns true if work remains.
   * Until `untilMs`, it may exceed `applyStepMs`.
   */
  applyAndServe(untilMs = 0): boolean {
    if (!this.hasKeys) return this.raft.hasReady();
    const apply = (entry: Entry): void => this.#applyEntry(entry);
    const applied = this.#catchUp.apply(this.#committed, this.#context, apply, untilMs);
    if (applied > 0) {
      this.raft.applied(this.#store.appliedIndex);
      this.#leases.applied();
      const isSettledNow = this.#leaderStamp.applied(this.#store.appliedIndex);
      if (isSettledNow || this.#writes.hasQueued) this.#context.wake();
      this.changes.applied();
      this.commands.applied();
      this.caching.applied();
      this.spans.observe();
    }
    this.#freshness.applied(this.#store.appliedIndex);
    const more = this.reads.serve();
    return more || this.#catchUp.hasWork(this.#committed, this.#context) || this.raft.hasReady();
  }

  // ---- leader ----

  /** Proposes an entry that advances cluster time, unless one is in flight. */
  logTime(): void {
    this.proposer.maybeClock(true);
  }

  #watchWallClock(): void {
    const { clock } = this.#context;
    this.#stamp.observeWallOffset(clock.wallMs() - clock.nowMs());
    if (!this.#stamp.precedesWallStep || !this.#store.needsClock()) return;
    this.reads.requestLogTime(this.#store.stats().clusterTimeMs + 1);
  }

  #onSoftState(state: SoftState): void {
    const led = this.leads;
    this.#role = state.role;
    this.#leaderId = state.leaderId;
    this.#term = state.term;
    this.#storedReads.forget();
    this.reads.onLeadership();
    this.#store.hints.setRole(this.leads);
    if (this.leads && !led) {
      this.#leaderStamp.lead();
      this.#quorumContact.elected(this.#context.clock.nowMs());
    }
    if (led && !this.leads) {
      this.abandonCalls();
      this.#leaderStamp.stepDown();
      this.caching.stepDown();
      this.commands.stepDown();
    }
    this.#context.onLeadership(this, state);
  }

  /** Fails all pending requests now, so that clients can retry on another node. */
  abandonCalls(): void {
    this.proposer.reject(Code.NOT_LEADER, 'this node no longer leads');
    this.#writes.abandon();
    this.longWrites.abandon();
    this.spans.abandon();
    this.cuts.abandon();
    this.reads.abandon();
    this.commands.waiters.abandon();
  }

  // ---- state machine ----

  #applyEntry(entry: Entry): void {
    const { index, term, kind, data } = entry;
    const decoded = this.#writes.decodedAt(index, term) ?? takeDecoded(entry);
    const result = kind === 'normal' ? this.#store.apply(index, data, decoded) : undefined;
    if (result === undefined) this.#store.skip(index);
    this.#context.onApplied?.(this.group, entry, result, this.#store);
    // While the session table is nearly empty, responses have `keeps_results`, and their clients
    // need not close their sessions. That bounds what idle clients leave behind.
    this.#writes.applied(index, term, result, this.#store.hasRoomForIdleResults());
    if (result?.metaChanged === true || kind === 'configuration') this.#context.onMembership();
    if (result !== undefined) this.#digests.applied(index, result.digest);
  }

  replaceStore(store: StateMachine): void {
    this.#store = store;
    this.#store.hints.setRole(this.leads);
    this.reads.abandon();
    this.changes.applied();
    this.setMayCampaign(this.#nodeMayCampaign);
  }

  /** Switches to the state machine of the snapshot that the core has installed. */
  #install({ lastIncludedTerm }: SnapshotMeta): void {
    this.#committed.clear();
    this.#stamp.installed(lastIncludedTerm);
    this.#store = this.snapshots.takeInstalled();
    this.#store.hints.setRole(this.leads);
    this.raft.applied(this.#store.appliedIndex);
    this.#lag.skipTo(this.#store.appliedIndex);
    this.#leases.applied();
    this.changes.restart();
    this.setMayCampaign(this.#nodeMayCampaign);
    this.#context.onMembership();
  }
}
