/**
 * One replica's linearizable reads: obtains a read index for each, from its own Raft core or from
 * the leader, and serves it against the applied state. See
 * docs/internals/consensus.md#linearizable-reads.
 */

import {
  type Bytes,
  Code,
  isLeadershipConfirmed,
  type Origin,
  type TermReport,
} from '@cashe/codec';
import type { LogIndex, Ready, UnconfirmedIndex } from '@cashe/raft';
import type { AccessGuard } from '../access/access-guard.js';
import type { ReplicaCaching } from '../caching/replica-caching.js';
import type { LoadShedder } from '../context/load-shedder.js';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import { WallOffset } from '../context/wall-offset.js';
import type { ReadIndexRequest, ReadIndexResponse } from '../read-index-messages.js';
import { mayFollowerServe } from '../reads/follower-reads.js';
import { LongRead } from '../reads/long-read.js';
import type { QueryExecutor } from '../reads/queries.js';
import type { Attempt } from '../reads/read-attempt.js';
import { NOT_LEADER, type PendingRead, ReadQueue, type ReadView } from '../reads/read-queue.js';
import { type BarrierDone, BatchRead, type QueuedRead } from '../reads/reads.js';
import type { LookupCounts } from '../telemetry/lookup-counts.js';
import type { ReadConfirmation } from '../telemetry/observer.js';
import { FollowerBarrier } from './follower-barrier.js';
import { LeaseClock } from './lease-clock.js';
import { Pacing } from './pacing.js';
import { ReadIndexClient } from './read-index-client.js';
import type { ReplicaReporter } from './replica-reporter.js';

type Context = Pick<
  ReplicaContext,
  'clock' | 'config' | 'longRuns' | 'observer' | 'pauses' | 'random' | 'send' | 'wake'
>;

/** Queued reads with this many ops do not wait for earlier ones. */
const THROTTLED_OPS_MAX = 64;
/** The client identity under which the node's own read barriers count against quotas. */
const THIS_NODE: Origin = { principal: '', address: '' };
/**
 * Work limit per tick for Redis commands served as stale reads, in steps of about 0.2 µs. They run
 * on arrival, outside the main loop's budgets, so a burst could otherwise delay heartbeats. Beyond
 * the limit they are rejected until the next tick.
 */
const STALE_STEPS_PER_TICK = 100_000;

const NO_VOTERS: readonly number[] = [];

interface ReadsOwner
  extends ReplicaView<
    | 'commitEntry'
    | 'readIndex'
    | 'readIndexNow'
    | 'replicateNow'
    | 'reportedTerm'
    | 'unconfirmedIndex',
    'isDue' | 'nextExpiryMs' | 'order' | 'prefetch' | 'read'
  > {
  readonly access: AccessGuard;
  readonly caching: Pick<ReplicaCaching, 'leases' | 'reads'>;
  readonly executor: QueryExecutor;
  readonly lookups: LookupCounts;
  readonly reporter: Pick<ReplicaReporter, 'traced'>;
}

interface ReadsPorts {
  /** Proposes an entry that advances the log's cluster time, unless one is in flight. */
  logTime(): void;
}

export class ReplicaReads {
  /** Every time that is passed to the Raft core must come from this clock. */
  readonly leaseClock: LeaseClock;
  readonly wallOffset: WallOffset;
  readonly #replica: ReadsOwner;
  readonly #context: Context;
  readonly #ports: ReadsPorts;
  readonly #queue: ReadQueue;
  readonly #client: ReadIndexClient;
  readonly #pacing = new Pacing(THROTTLED_OPS_MAX);
  #lastContext = 0;
  #servesAsFollower = false;
  #staleStepsLeft = STALE_STEPS_PER_TICK;

  constructor(replica: ReadsOwner, context: Context, ports: ReadsPorts) {
    this.#replica = replica;
    this.#context = context;
    this.#ports = ports;
    this.leaseClock = new LeaseClock(context.clock);
    this.wallOffset = new WallOffset(context.clock, replica.clusterClock);
    this.#client = new ReadIndexClient(replica, context);
    this.#queue = new ReadQueue(context.config, {
      get store() {
        return replica.store;
      },
      view: (clusterTimeMs, nowMs) => this.#view(clusterTimeMs, nowMs),
    });
  }

  /** The error message for a read that was over quota. */
  get quotaMessage(): string {
    return this.#queue.quotaMessage;
  }

  /**
   * Whether this replica follows a leader closely enough that serving a read here is no slower than
   * forwarding it.
   */
  get servesAsFollower(): boolean {
    return this.#servesAsFollower;
  }

  /** The work, in steps of about 0.2 µs, left for stale reads by Redis commands in this tick. */
  get staleStepsLeft(): number {
    return this.#staleStepsLeft;
  }

  chargeStaleSteps(steps: number): void {
    this.#staleStepsLeft -= steps;
    // A sleeping loop would renew the budget too late.
    if (this.#staleStepsLeft < STALE_STEPS_PER_TICK / 2) this.#context.wake();
  }

  /**
   * Serves a client's read, before this call returns if it needs no heartbeat round. Returns false
   * if only the leader can serve it.
   */
  submit(read: QueuedRead): boolean {
    const { executor, leads, reporter } = this.#replica;
    if (!leads && !(this.#servesAsFollower && mayFollowerServe(read, executor))) return false;
    if (read.batch.shedOps) this.shedder.reported(read.batch.shedOps);
    const pending = new BatchRead(reporter.traced(read));
    this.#context.observer?.batch('read', pending.opCount);
    const state = read.batch.clientConfirms ? this.#unconfirmedIndex() : undefined;
    pending.unconfirmed = state && this.#leaderReport(state);
    const isAdmitted = state ? this.#admitAt(pending, state.index, 'client') : this.#admit(pending);
    if (!isAdmitted) pending.fail(Code.BUSY, this.quotaMessage);
    return true;
  }

  /** Whether this leader holds a lease, or is the only voter. */
  get needsNoMessages(): boolean {
    const nowMs = this.leaseClock.at(this.#context.clock.nowMs());
    return this.#replica.raft.readIndexNow(nowMs) !== undefined;
  }

  get hasPending(): boolean {
    const queue = this.#queue;
    return queue.hasQueued || queue.hasUnconfirmed || queue.hasConfirmed;
  }

  get shedder(): LoadShedder {
    return this.#queue.shedder;
  }

  /** What this replica contributes when a client confirms a read. */
  termReport(): TermReport | undefined {
    const { group, raft, replicaId } = this.#replica;
    const state = this.#unconfirmedIndex();
    if (state !== undefined) return this.#leaderReport(state);
    const term = raft.reportedTerm();
    return term === 0 ? undefined : followerReport(group, replicaId, term);
  }

  #unconfirmedIndex(): UnconfirmedIndex | undefined {
    const { leads, raft } = this.#replica;
    return leads && !this.needsNoMessages ? raft.unconfirmedIndex() : undefined;
  }

  #leaderReport({ configuration: { voters, votersOutgoing }, term }: UnconfirmedIndex): TermReport {
    const { group, replicaId } = this.#replica;
    return { group, replicaId, term, voters, votersOutgoing };
  }

  #admit(read: PendingRead): boolean {
    const { leads, raft } = this.#replica;
    if (!leads) return this.#enqueue(read);
    const state = raft.readIndexNow(this.leaseClock.at(this.#context.clock.nowMs()));
    return state ? this.#admitAt(read, state.index, state.by) : this.#enqueue(read);
  }

  /** Admits a read that needs no heartbeat round. */
  #admitAt(read: PendingRead, index: LogIndex, by: ReadConfirmation): boolean {
    this.#context.observer?.confirmed(by, 1);
    if (!this.#queue.pushConfirmed(read, index, this.#context.clock.nowMs())) return false;
    if (this.#queue.hasConfirmed) this.#context.wake();
    return true;
  }

  /**
   * Like `submit`, but fails unless this replica leads, and never ends before this call returns.
   */
  barrier(deadlineMs: number, done: BarrierDone, origin: Origin = THIS_NODE): boolean {
    const serve = (): Attempt => {
      if (this.#replica.leads) done(Code.OK, '');
      else done(Code.NOT_LEADER, NOT_LEADER);
      return 'served';
    };
    return this.#enqueue({ origin, deadlineMs, opCount: 0, serve, fail: done });
  }

  #enqueue(read: PendingRead): boolean {
    this.#context.wake();
    return this.#queue.push(read);
  }

  // ---- messages ----

  onRequest(request: ReadIndexRequest): void {
    const replica = this.#replica;
    if (!replica.leads || request.term !== replica.term) return;
    this.noteHints(request.recencyHints);
    if (request.id === 0) return;
    const barrier = new FollowerBarrier(request, replica, this.#context);
    const index = this.#indexConfirmedBy(request);
    if (index === undefined) this.#admit(barrier);
    else this.#admitAt(barrier, index, 'follower');
    barrier.isDeferred = true;
  }

  /** The follower has sent its request after its reads began, so the request reports its term. */
  #indexConfirmedBy({ confirmsTerm, from, term }: ReadIndexRequest): LogIndex | undefined {
    const state = confirmsTerm ? this.#unconfirmedIndex() : undefined;
    if (state === undefined) return undefined;
    const follower = followerReport(this.#replica.group, from, term);
    return isLeadershipConfirmed(this.#leaderReport(state), [follower]) ? state.index : undefined;
  }

  onResponse(response: ReadIndexResponse): void {
    if (!this.#servesAsFollower || !this.#client.accept(response)) return;
    const { clusterTimeMs, id, index, wallMs } = response;
    this.wallOffset.follow(wallMs - clusterTimeMs);
    const count = this.#queue.confirmedThrough(id, index, clusterTimeMs);
    this.#context.observer?.confirmed('leader', count);
  }

  /** Follower only: returns the keys that reads have found and that the leader must be told of. */
  takeHints(): readonly Bytes[] {
    return this.#client.takeHints();
  }

  /** Called after reads were served. A write that follows them must not evict their keys. */
  reportHints(): void {
    if (this.#servesAsFollower) this.#client.sendDueHints();
  }

  /**
   * Leader only: counts the keys as just read, so that its next entry refreshes their LRU order.
   */
  noteHints(keys: readonly Bytes[]): void {
    if (keys.length === 0 || !this.#replica.leads) return;
    const view = this.#replica.store.keyView(0, this.#replica.store.hints);
    for (const key of keys) view.lookup(key, true);
  }

  // ---- the steps of a main loop iteration, in order ----

  tick(nowMs: number): void {
    this.#queue.expire(Math.min(nowMs, this.#context.pauses.deadlineClockMs()));
    this.#pacing.tick();
    this.#staleStepsLeft = STALE_STEPS_PER_TICK;
    const { leads, leaderId } = this.#replica;
    if (leads) return;
    const hasLeader = leaderId !== 0;
    if (hasLeader) this.#client.tick(nowMs, this.#queue.hasUnconfirmed);
    if (hasLeader && this.#isCaughtUp()) this.#servesAsFollower = true;
    else if (this.#servesAsFollower) this.abandon();
  }

  #isCaughtUp(): boolean {
    const { stickinessTicks, tickMs } = this.#context.config;
    if ((this.#replica.ageMs() ?? Infinity) > stickinessTicks * tickMs) return false;
    // The state of a replica whose log contradicts the leader's is wrong at any index.
    return this.#replica.raft.status().conflictIndex === 0;
  }

  /** Starts one ReadIndex request for all queued reads. */
  start(): void {
    const queue = this.#queue;
    if (this.#servesAsFollower) this.#client.commit();
    if (!queue.hasQueued) return;
    if (!this.#replica.leads && !this.#servesAsFollower) {
      queue.abandon();
      return;
    }
    const nowMs = this.#context.clock.nowMs();
    const inFlight = queue.unconfirmedOps;
    if (this.#pacing.holds(inFlight, queue.queuedOps, nowMs)) return;
    if (this.#servesAsFollower) {
      queue.started(this.#client.request(), 'accepted');
    } else {
      const context = ++this.#lastContext;
      queue.started(context, this.#replica.raft.readIndex(context, this.leaseClock.at(nowMs)));
    }
    this.#pacing.started(queue.unconfirmedOps - inFlight, nowMs);
  }

  onReady({ readStates, readsAborted }: Ready): void {
    for (const { context, index, by } of readStates) {
      const count = this.#queue.confirmed(context, index);
      this.#context.observer?.confirmed(by, count);
    }
    if (readStates.length > 0 && this.#queue.hasQueued) this.#context.wake();
    for (const context of readsAborted) this.#queue.aborted(context);
  }

  /** Serves the reads that are ready. Returns true if the work budget ran out first. */
  serve(): boolean {
    const queue = this.#queue;
    const neededMs = queue.serve(this.#context.clock);
    if (neededMs > 0) this.requestLogTime(neededMs);
    this.reportHints();
    const { isIndexing, opsLeft } = queue.budget;
    return queue.hasConfirmed && (opsLeft <= 0 || isIndexing);
  }

  /** Has the leader, which may be this replica, log a cluster time of at least `timeMs`. */
  requestLogTime(timeMs: number): void {
    if (this.#servesAsFollower) this.#client.requestLogTime(timeMs);
    else this.#ports.logTime();
  }

  /** Called when the role, the term or the leader has changed. */
  onLeadership(): void {
    // Another leader's cluster time may be lower than the one that waiting reads were given.
    if (this.#servesAsFollower) this.abandon();
    this.wallOffset.follow(undefined);
  }

  /** Fails all reads, so that their senders retry them elsewhere. */
  abandon(): void {
    this.#servesAsFollower = false;
    this.#client.reset();
    this.#queue.abandon();
  }

  /** The applied state at `clusterTimeMs`, or at the current cluster time if that is 0. */
  #view(clusterTimeMs: number, nowMs: number): ReadView {
    const { access, caching, clusterClock, executor, store } = this.#replica;
    return {
      store,
      access,
      caching: caching.reads,
      leases: caching.leases,
      executor,
      config: this.#context.config,
      wallOffset: this.wallOffset,
      clusterTimeMs: clusterTimeMs || clusterClock.stamp(nowMs),
      leads: this.#replica.leads,
      nowMs,
      hints: store.hints,
      budget: this.#queue.budget,
      looked: this.#looked,
      longRead: this.#longRead,
    };
  }

  readonly #looked = (found: boolean): void => this.#replica.lookups.count(found);

  readonly #longRead = (origin: Origin): LongRead => {
    const read = new LongRead(this.#replica, this.#context, origin);
    this.#context.longRuns.request(read);
    return read;
  };
}

function followerReport(group: number, replicaId: number, term: number): TermReport {
  return { group, replicaId, term, voters: NO_VOTERS, votersOutgoing: NO_VOTERS };
}
