/**
 * The turn loop: one thread serves every replica of this node. I/O callbacks only enqueue and wake
 * it; a turn steps all replicas, sends one batch per peer and starts one write with one sync for
 * all of them, then applies what is committed and answers.
 */
import type { InstallSnapshotRequest, SoftState } from '@cashe/raft';
import type { NodeRecord } from '@cashe/store';
import type { AccessPorts } from '../access/access-guard.js';
import { RunningReplicas } from '../node/running-replicas.js';
import type {
  Clock,
  GroupNotice,
  Logger,
  PeerMessage,
  ReplicaAddress,
  Scheduler,
  SnapshotSink,
  TimerHandle,
  Transport,
} from '../ports.js';
import type { Replica } from '../replica/replica.js';
import type { ApplyObserver, ReplicaContext, ReplicaView } from '../replica/replica-context.js';
import type { Wal } from '../storage-ports.js';
import type { HostObserver } from '../telemetry/observer.js';
import type { HostTracer } from '../telemetry/tracer.js';
import { GroupCommit } from './group-commit.js';
import { type HostConfig, STALL_TICKS } from './host-config.js';
import { TermFilter } from './term-filter.js';

interface HostPorts {
  readonly config: HostConfig;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly log: Logger;
  readonly transport: Transport;
  readonly wal: Wal;
  readonly access: AccessPorts;
  /** As far as this node has applied. */
  readonly members: () => readonly NodeRecord[];
  /** Whether the replica is one of a node that is, or lately was, a member. */
  readonly isKnown: (replica: ReplicaAddress) => boolean;
  readonly putsOffNewReplicas: ReplicaContext['putsOffNewReplicas'];
  /** The node must stop at once: its disk or its state cannot be trusted (R10, R12, R39). */
  readonly fatal: (error: Error) => void;
  readonly onLeadership: (replica: ReplicaView, state: SoftState) => void;
  readonly onMembership: (replica: ReplicaView) => void;
  readonly onNotice: (notice: GroupNotice) => void;
  readonly onApplied?: ApplyObserver;
  readonly observer?: HostObserver;
  readonly tracer?: HostTracer;
  /** Once per tick, after the replicas' own. */
  readonly onTick: () => void;
  /** At the end of each turn; true: it has more to do at once. */
  readonly onTurn: () => boolean;
}

/** Turns that drain them. */
const QUIET_TURNS = 2;

export class Host {
  readonly commit: GroupCommit;
  readonly context: ReplicaContext;
  readonly #ports: HostPorts;
  readonly #replicas: RunningReplicas;
  readonly #terms: TermFilter;
  #scheduled = false;
  #isTurning = false;
  #ticker: TimerHandle | undefined;
  /** When the next tick is due, and when the last one ran. */
  #nextTickMs = 0;
  #tickedAtMs = 0;
  #ticks = 0;
  #quietTurns = 0;
  #stalled = false;
  /** Too slow or without space to lead at all: stalled, but not merely at the log's bound. */
  #unfit = false;
  #stopped = false;

  constructor(ports: HostPorts) {
    this.#ports = ports;
    this.#terms = new TermFilter(ports.clock, ports.log);
    this.commit = new GroupCommit({
      wal: ports.wal,
      nowMs: () => ports.clock.nowMs(),
      onDurable: () => this.wake(),
      onFailed: (error) => this.fatal(error),
      observer: ports.observer,
    });
    this.#replicas = new RunningReplicas({
      log: ports.log,
      transport: ports.transport,
      fatal: (error) => this.fatal(error),
      forget: (replica) => this.commit.forget(replica),
    });
    this.context = {
      config: ports.config,
      clock: ports.clock,
      log: ports.log,
      transport: ports.transport,
      commit: this.commit,
      access: ports.access,
      members: ports.members,
      putsOffNewReplicas: ports.putsOffNewReplicas,
      watchedIn: (group) => this.replicas.get(group)?.changes.watched ?? [],
      wake: () => this.wake(),
      send: (group, message) => this.#replicas.send(group, message),
      fail: (group, error) => this.#replicas.fail(group, error),
      fatal: (error) => this.fatal(error),
      onLeadership: ports.onLeadership,
      onMembership: ports.onMembership,
      onApplied: ports.onApplied,
      observer: ports.observer,
      tracer: ports.tracer,
    };
  }

  get replicas(): ReadonlyMap<number, Replica> {
    return this.#replicas.all;
  }

  /** Why a group has no replica here that runs, by group (R49). */
  get failures(): ReadonlyMap<number, string> {
    return this.#replicas.failures;
  }

  /** True while the disk is too slow or too full to take proposals (R9). */
  get stalled(): boolean {
    return this.#stalled;
  }

  add(replica: Replica): void {
    this.#replicas.add(replica);
    this.wake();
  }

  /** Nothing of the group's replica runs any more, and nothing of it is written. */
  retire(group: number): void {
    this.#replicas.retire(group);
  }

  start(): void {
    this.#tickedAtMs = this.#ports.clock.nowMs();
    this.#nextTickMs = this.#tickedAtMs + this.#ports.config.tickMs;
    this.#ticker = this.#ports.scheduler.every(this.#ports.config.tickMs, () => this.wake());
    this.wake();
  }

  /** No turn runs after this. */
  stop(): void {
    this.#stopped = true;
    this.#ticker?.cancel();
  }

  wake(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    const { scheduler } = this.#ports;
    if (scheduler.soon !== undefined && this.#mayHurry()) scheduler.soon(() => this.#turn(true));
    else scheduler.defer(() => this.#turn(false));
  }

  /**
   * Whether a turn may come before the other sockets were read: not right behind another one (R34),
   * not where it would judge silence (R7), and not where groups share its messages and its sync.
   */
  #mayHurry(): boolean {
    if (this.#isTurning || this.#quietTurns > 0 || this.replicas.size > 1) return false;
    return this.#ports.clock.nowMs() < this.#nextTickMs;
  }

  fatal(error: Error): void {
    if (this.#stopped) return;
    this.stop();
    this.#ports.fatal(error);
  }

  // ---- what the transport enqueues ----

  receive(group: number, message: PeerMessage): void {
    if (message.kind === 'groupNotice') {
      if (group === 0) this.#ports.onNotice(message);
      return;
    }
    this.#receiver(group, message)?.receive(message);
  }

  receiveSnapshot(
    group: number,
    message: InstallSnapshotRequest,
    sizeBytes: number,
  ): SnapshotSink | undefined {
    return this.#receiver(group, message)?.receiveSnapshot(message, sizeBytes);
  }

  #receiver(group: number, message: PeerMessage): Replica | undefined {
    const replica = this.replicas.get(group);
    if (replica === undefined) return undefined;
    // It ends the node for good (R8). Whoever may say so was asked, hence is known.
    if (message.kind === 'goneNotice') {
      if (!this.#ports.isKnown({ group, replicaId: message.from })) return undefined;
    }
    return this.#terms.admits(message, group, replica.term) ? replica : undefined;
  }

  /** A connection to a peer is open, for the first time or again. */
  connected(): void {
    if (this.#stopped) return;
    for (const { changes } of this.replicas.values()) changes.remind();
    this.wake();
  }

  unreachable({ group, replicaId }: ReplicaAddress): void {
    this.#replicas.one(group, ({ raft }) => raft.reportUnreachable(replicaId));
  }

  /** The peer's process is gone: whoever follows it may look for a new leader at once (R7). */
  refused({ group, replicaId }: ReplicaAddress): void {
    this.#replicas.one(group, ({ raft }) => raft.forgetLeader(replicaId));
    this.wake();
  }

  // ---- the turn ----

  #turn(isHurried: boolean): void {
    this.#scheduled = false;
    this.#guarded(() => this.#run(isHurried));
  }

  #guarded(step: () => void): void {
    if (this.#stopped) return;
    this.#isTurning = true;
    try {
      step();
    } catch (error) {
      // A broken invariant: nothing this process does from here on can be trusted (R10).
      this.fatal(error as Error);
    }
    this.#isTurning = false;
  }

  #run(isHurried: boolean): void {
    this.commit.deliver((group, step) => this.#replicas.one(group, step));
    const hasReceived = this.#replicas.each((replica) => replica.stepInbox());
    const more = (!isHurried && this.#maybeTick()) || hasReceived;
    const sentEntries = this.#replicas.each((replica) => {
      replica.propose(this.#stalled);
      return replica.takeReady();
    });
    // It stopped on the way: nothing leaves any more, and the log is another's to write.
    if (this.#stopped) return;
    this.#replicas.release();
    this.#ports.transport.flush();
    // Sockets are written after this turn, and the followers' disks are waited for longest: their
    // entries leave before this node goes on.
    if (sentEntries) this.#ports.scheduler.defer(() => this.#guarded(() => this.#finish(more)));
    else this.#finish(more);
  }

  #finish(hasMore: boolean): void {
    this.commit.flush();
    const hasWork = this.#replicas.each((replica) => replica.applyAndServe());
    const more = this.#ports.onTurn() || hasWork || hasMore;
    if (this.#quietTurns > 0) this.#endQuietTurn();
    if (more) this.wake();
  }

  /**
   * At most one tick per turn, after what was received; a few late ones are made up for in the
   * turns that follow, more are dropped: a stall is no silence of the leader (R7).
   */
  #maybeTick(): boolean {
    const { tickMs } = this.#ports.config;
    const nowMs = this.#ports.clock.nowMs();
    if (nowMs < this.#nextTickMs) return false;
    const lateTicks = (nowMs - this.#tickedAtMs) / tickMs - 1;
    this.#tickedAtMs = nowMs;
    this.#nextTickMs = Math.max(this.#nextTickMs + tickMs, nowMs - STALL_TICKS * tickMs);
    this.#tick(lateTicks);
    return nowMs >= this.#nextTickMs;
  }

  #tick(lateTicks: number): void {
    if (lateTicks > STALL_TICKS) {
      this.#quietTurns = QUIET_TURNS;
      this.#setMayCampaign();
    }
    this.#watchDisk();
    this.#ticks += 1;
    const isBeat = this.replicas.size > 1 && this.#ticks % this.#ports.config.heartbeatTicks === 0;
    const isNeeded = [...this.replicas.values()].some(({ raft }) => raft.hasVote);
    this.#replicas.each((replica) => {
      replica.tick(isBeat, isNeeded);
      return false;
    });
    this.#ports.onTick();
  }

  #endQuietTurn(): void {
    this.#quietTurns -= 1;
    if (this.#quietTurns === 0) this.#setMayCampaign();
    else this.wake();
  }

  #setMayCampaign(): void {
    const may = this.#quietTurns === 0 && !this.#unfit;
    for (const { raft } of this.replicas.values()) raft.setMayCampaign(may);
  }

  #watchDisk(): void {
    const { state } = this.#ports.wal.status();
    if (state === 'failed') {
      this.fatal(new Error('the log could not be written or prepared: it is never retried'));
      return;
    }
    const waitingMs = Math.round(this.commit.waitingMs());
    // A log at its bound (R6) may be the newest: unless it leads, nothing commits what fills it.
    const unfit = waitingMs > this.#ports.config.slowSyncMs || state === 'waitingForSpace';
    const stalled = unfit || state !== 'ready';
    for (const replica of this.replicas.values()) replica.setLogFull(state === 'full');
    if (stalled && this.replicas.size > 0) this.#handOver();
    if (unfit !== this.#unfit) {
      this.#unfit = unfit;
      this.#setMayCampaign();
    }
    if (stalled === this.#stalled) return;
    this.#stalled = stalled;
    if (stalled) this.#ports.log.warn('disk stalled: no proposals taken', { waitingMs, state });
    else this.#ports.log.info('disk answers again');
  }

  /** R9: only to a follower whose disk has just shown that it works. */
  #handOver(): void {
    const ticks = this.#ports.config.slowSyncMs / this.#ports.config.tickMs;
    for (const replica of this.replicas.values()) {
      if (!replica.leads) continue;
      if (replica.raft.status().transferTarget !== 0) continue;
      const to = replica.raft
        .ablePeers()
        .find((peer) => !peer.learner && peer.matchIndex > 0 && peer.appendSilentTicks < ticks);
      if (to !== undefined) replica.raft.transferLeadership(to.replicaId);
    }
  }
}
