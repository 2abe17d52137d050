/**
 * One replica of a group on this node: the Raft core, the state machine, and the queues between
 * them. It has no timers of its own. The host calls its steps in order in each iteration of the
 * main loop.
 */

import {
  Code,
  type ControlOp,
  type DerivedLimits,
  type Origin,
  RECENCY_HINTS_MAX,
} from '@cashe/codec';
import type {
  InstallSnapshotRequest,
  LogIndex,
  RaftCore,
  ReplicaId,
  SnapshotMeta,
  SoftState,
} from '@cashe/raft';
import type { StateMachine } from '@cashe/store';
import { AccessGuard } from '../access/access-guard.js';
import { ReplicaCaching } from '../caching/replica-caching.js';
import type { ClusterClock } from '../context/cluster-clock.js';
import type { LoadShedder } from '../context/load-shedder.js';
import { PeriodicPace } from '../context/periodic-pace.js';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import { SizeLimits } from '../context/size-limits.js';
import type { PeerMessage, SnapshotSink } from '../ports.js';
import type { BarrierDone, QueuedRead } from '../reads/reads.js';
import { BackupCuts } from '../snapshot/backup-cuts.js';
import { Snapshots } from '../snapshot/snapshots.js';
import { LookupCounts } from '../telemetry/lookup-counts.js';
import { ChangeReads } from '../watch/change-reads.js';
import type { ControlResult, QueuedWrite } from '../writes/writes.js';
import { Applier } from './applier.js';
import { type CommandExecutor, noExecutor } from './command-executor.js';
import { Inbox } from './inbox.js';
import { Leadership } from './leadership.js';
import { StoredReads } from './log-reads.js';
import type { LogStamp } from './log-stamp.js';
import { Outbox } from './outbox.js';
import type { Proposer } from './proposer.js';
import { ReplicaDigests } from './replica-digests.js';
import type { ReplicaOptions } from './replica-options.js';
import { ReplicaReads } from './replica-reads.js';
import { ReplicaReporter } from './replica-reporter.js';
import { Staleness } from './staleness.js';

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
  readonly reporter: ReplicaReporter;
  readonly staleness: Staleness;
  readonly leadership: Leadership;
  readonly snapshots: Snapshots;
  readonly cuts: BackupCuts;
  readonly reads: ReplicaReads;
  /** Serves watch queries. */
  readonly changes: ChangeReads;
  readonly caching: ReplicaCaching;
  readonly executor: CommandExecutor;
  readonly #context: ReplicaOptions['context'];
  readonly #inbox: Inbox;
  readonly #outbox: Outbox;
  readonly #applier: Applier;
  readonly #storedReads: StoredReads;
  readonly #stamp: LogStamp;
  readonly #limits: SizeLimits;
  readonly #retiredPace = new PeriodicPace();
  #store: StateMachine;
  /** The role, the leader and the term, as of the last Ready. */
  #state: SoftState;
  #logFull = false;
  #nodeMayCampaign = true;

  constructor(options: ReplicaOptions) {
    const { context, snapshotPorts, marker, snapshotBytes = 0 } = options;
    this.group = options.group;
    this.replicaId = options.replicaId;
    this.raft = options.raft;
    this.clusterClock = options.clusterClock;
    this.#store = options.store;
    this.#state = { role: 'follower', leaderId: 0, term: options.raft.status().currentTerm };
    this.#stamp = options.stamp;
    this.#context = context;
    this.#limits = new SizeLimits(context.config.payloadBytesDefault);
    this.access = new AccessGuard(() => this.#store.access(), context.access);
    this.reporter = new ReplicaReporter(options.group, context);
    this.staleness = new Staleness(this, context);
    const resume = (): void => this.#applier.committed.release();
    this.snapshots = new Snapshots(this, context, snapshotPorts, marker, snapshotBytes, resume);
    this.cuts = new BackupCuts(this, context, this.snapshots);
    this.#storedReads = new StoredReads(this, context, snapshotPorts.wal);
    this.#outbox = new Outbox(this, context, this.snapshots);
    const digests = new ReplicaDigests(this, context);
    this.leadership = new Leadership(this, context, {
      digests,
      logStamp: options.stamp,
      wal: snapshotPorts.wal,
      awaitsExpiry: (key) =>
        this.changes.awaitsExpiry(key) ||
        this.caching.awaitsExpiry(key) ||
        this.executor.awaitsExpiry(key),
    });
    const { proposer, writes } = this.leadership;
    this.#applier = new Applier(this, context, writes, digests);
    this.#inbox = new Inbox(this, context, this.#applier, digests);
    this.changes = new ChangeReads(this, context, options.history);
    this.caching = new ReplicaCaching(this, context, () => [
      ...writes.inFlight(),
      ...proposer.held,
    ]);
    this.reads = new ReplicaReads(this, context, {
      logTime: () => this.logTime(),
    });
    this.executor = options.newExecutor?.(this, context) ?? noExecutor;
  }

  get store(): StateMachine {
    return this.#store;
  }
  get limits(): DerivedLimits {
    return this.#limits.of(this.#store.settings());
  }
  get proposer(): Proposer {
    return this.leadership.proposer;
  }
  get memory(): Proposer['memory'] {
    return this.proposer.memory;
  }
  get isLogFull(): boolean {
    return this.#logFull;
  }
  get writeShedder(): LoadShedder {
    return this.leadership.writes.shedder;
  }
  get leads(): boolean {
    return this.#state.role === 'leader';
  }
  get isSettled(): boolean {
    return this.leadership.stamp.isSettled;
  }
  get leaderId(): ReplicaId {
    return this.#state.leaderId;
  }
  get term(): number {
    return this.#state.term;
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
    this.#inbox.add(message);
  }

  /**
   * Starts receiving a snapshot. Returns undefined if the sender is unknown or a transfer is in
   * progress.
   */
  receiveSnapshot(message: InstallSnapshotRequest, sizeBytes: number): SnapshotSink | undefined {
    if (!this.raft.listensTo(message.from)) return undefined;
    const isThrottled = this.#applier.throttlesSnapshot(message.snapshot.configuration);
    const deliver = (): void => this.#inbox.step(message, this.#context.clock.nowMs());
    return this.snapshots.receive(message, { sizeBytes, isThrottled }, deliver);
  }

  write(write: QueuedWrite): boolean {
    this.#context.wake();
    return this.reporter.write(write, this.leadership.writes);
  }

  /** The entry for clients' linearizable reads. Returns false if only the leader can serve it. */
  read(read: QueuedRead): boolean {
    return this.reads.submit(read);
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
    return this.leadership.writes.pushControl(control, deadlineMs, done);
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
    this.reporter.persisted(() => this.raft.status().persistedIndex);
  }

  /** Handles received messages. Returns true if more can be handled in the next loop iteration. */
  stepInbox(): boolean {
    this.#storedReads.deliver();
    this.snapshots.stepInstall();
    return this.#inbox.drain();
  }

  /** See `Staleness.ageMs`. Also undefined while the replica has no keys. */
  ageMs(): number | undefined {
    if (!this.hasKeys) return undefined;
    return this.staleness.ageMs();
  }

  /**
   * Does the periodic work, after the Raft core has had `ticks`. `isNeeded` is true if this node
   * votes in some group, so that commits may wait for it.
   */
  tick(ticks: number = 1, isNeeded: boolean = true): void {
    const nowMs = this.#context.clock.nowMs();
    this.staleness.tick();
    if (!this.#skipsTick(nowMs)) this.#tickActive(ticks, isNeeded, nowMs);
    // Even a retired shard must free the shared WAL, and end the polls of its watchers on time.
    this.snapshots.tick();
    this.changes.tick(ticks);
  }

  #skipsTick(nowMs: number): boolean {
    if (this.group === 0 || this.#store.slots.count > 0) return false;
    if (this.hasRequests || !this.raft.hasVote) this.#retiredPace.keepRunning(nowMs);
    return !this.#retiredPace.take(this.term + this.#store.appliedIndex, nowMs);
  }

  #tickActive(ticks: number, isNeeded: boolean, nowMs: number): void {
    const { proposer, repairs, writes } = this.leadership;
    writes.expire(this.#context.pauses.deadlineClockMs(), proposer.held);
    this.reads.tick(nowMs);
    this.#applier.tick(isNeeded);
    repairs.tick(nowMs);
    this.#watchWallClock();
    proposer.tick(nowMs);
    for (let left = ticks; left > 0; left--) this.#store.tick();
    this.caching.tick(nowMs);
    this.executor.tick(nowMs);
    this.cuts.tick(nowMs);
    this.staleness.report(this.snapshots.work, nowMs);
  }

  /** Whether a message, a write or a read is waiting here. */
  get hasRequests(): boolean {
    return this.leadership.hasWrites || !this.#inbox.isEmpty || this.reads.hasPending;
  }

  /** How many of the next ticks the host may sleep through. */
  idleTicks(): number {
    const ticks = this.raft.idleTicks?.() ?? 0;
    if (ticks === 0 || this.hasRequests) return 0;
    if (this.snapshots.isBusy || this.executor.holdsLog || this.caching.leases.hasWaits) return 0;
    if (!this.leads) return this.#store.hints.size > RECENCY_HINTS_MAX ? 0 : ticks;
    const { clock, config } = this.#context;
    const untilMs = this.clusterClock.stamp(clock.nowMs() + ticks * config.tickMs);
    return this.leadership.stamp.mustReclaim(untilMs) ? 0 : ticks;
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
    this.reporter.committed(ready.committedEntries);
    this.#applier.committed.add(ready.committedEntries);
    this.reads.onReady(ready);
    return this.leads && ready.entries.length > 0 && ready.messages.length > 0;
  }

  /**
   * Applies committed entries and serves reads, each up to a limit. Returns true if work remains.
   * Until `untilMs`, it may exceed `applyStepMs`.
   */
  applyAndServe(untilMs = 0): boolean {
    if (!this.hasKeys) return this.raft.hasReady();
    if (this.#applier.apply(untilMs) > 0) {
      this.raft.applied(this.#store.appliedIndex);
      if (this.leadership.applied(this.#store.appliedIndex)) this.#context.wake();
      this.changes.applied();
      // The executor may respond to clients, so outdated load tokens must be void by then.
      this.caching.applied();
      this.executor.applied();
    }
    this.staleness.applied();
    const more = this.reads.serve();
    return more || this.#applier.hasWork || this.raft.hasReady();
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
    this.#state = state;
    this.#storedReads.forget();
    this.reads.onLeadership();
    this.#store.hints.setRole(this.leads);
    if (this.leads && !led) {
      this.leadership.stamp.lead();
      this.staleness.elected();
    }
    if (led && !this.leads) {
      this.abandonCalls();
      this.leadership.stamp.stepDown();
      this.caching.stepDown();
      this.executor.stepDown();
    }
    this.#context.onLeadership(this, state);
  }

  /** Fails all pending requests now, so that clients can retry on another node. */
  abandonCalls(): void {
    this.proposer.reject(Code.NOT_LEADER, 'this node no longer leads');
    this.leadership.writes.abandon();
    this.executor.abandon();
    this.cuts.abandon();
    this.reads.abandon();
    this.executor.abandonWaits();
    this.caching.leases.abandon();
  }

  // ---- state machine ----

  replaceStore(store: StateMachine): void {
    this.#store = store;
    this.#store.hints.setRole(this.leads);
    this.reads.abandon();
    this.changes.applied();
    this.setMayCampaign(this.#nodeMayCampaign);
  }

  /** Switches to the state machine of the snapshot that the core has installed. */
  #install({ lastIncludedTerm }: SnapshotMeta): void {
    this.#applier.committed.clear();
    this.#stamp.installed(lastIncludedTerm);
    this.#store = this.snapshots.takeInstalled();
    this.#store.hints.setRole(this.leads);
    this.raft.applied(this.#store.appliedIndex);
    this.staleness.installed();
    this.leadership.leases.applied();
    this.changes.restart();
    this.setMayCampaign(this.#nodeMayCampaign);
    this.#context.onMembership();
  }
}
