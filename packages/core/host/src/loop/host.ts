/**
 * The host's main loop: one thread drives every replica on this node. I/O callbacks only enqueue
 * work and wake the loop. Each iteration (a "turn") steps all replicas, sends one frame per peer,
 * starts one WAL write and fsync for all groups, then applies committed entries and responds to
 * clients.
 */
import { PAYLOAD_COPIES, SLOT_COUNT } from '@cashe/codec';
import type { InstallSnapshotRequest, ReplicaId } from '@cashe/raft';
import type { NodeRecord } from '@cashe/store';
import type { AccessPorts } from '../access/access-guard.js';
import { GroupCommit } from '../context/group-commit.js';
import { LoadMemory } from '../context/load-memory.js';
import type { ApplyObserver, ReplicaContext } from '../context/replica-context.js';
import { type HostConfig, STALL_TICKS } from '../host-config.js';
import type { NodeMemory } from '../node-memory.js';
import { LongRuns } from '../pauses/long-runs.js';
import { type Pause, Pauses } from '../pauses/pauses.js';
import type {
  Clock,
  GroupNotice,
  Logger,
  PeerIdentity,
  PeerMessage,
  ReplicaAddress,
  Scheduler,
  SnapshotSink,
  Transport,
} from '../ports.js';
import type { Replica } from '../replica/replica.js';
import type { Wal } from '../storage-ports.js';
import type { ActivityObserver } from '../telemetry/activity.js';
import type { HostObserver } from '../telemetry/observer.js';
import type { HostTracer } from '../telemetry/tracer.js';
import { RunningReplicas } from './running-replicas.js';
import { TermFilter } from './term-filter.js';
import { Ticker } from './ticker.js';

interface HostPorts {
  readonly config: HostConfig;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly log: Logger;
  readonly transport: Transport;
  readonly wal: Wal;
  readonly access: AccessPorts;
  readonly memory?: NodeMemory;
  readonly random: () => number;
  /** The member records that this node has applied. */
  readonly members: () => readonly NodeRecord[];
  /** The id of this node's meta group replica. */
  readonly replicaId: ReplicaId;
  /** The time limit of one command, transaction or script. */
  readonly commandMsMax: () => number;
  /** All other nodes. */
  readonly peers: () => readonly PeerIdentity[];
  /** Whether the replica belongs to a current or recent member. */
  readonly isKnown: (replica: ReplicaAddress) => boolean;
  /** Stops the node immediately, because its disk or state cannot be trusted. */
  readonly fatal: (error: Error) => void;
  /** This node has announced a pause of `ms`, or with 0 its end. */
  readonly onOwnPause: (ms: number) => void;
  /** Large work delays other requests for up to `ms`, without a pause. */
  readonly onDeadlinesHeld: (ms: number) => void;
  /** A peer's pause has begun or ended. */
  readonly onPeerPause: () => void;
  readonly onPaused: (pause: Pause) => void;
  readonly onNotice: (notice: GroupNotice) => void;
  readonly onApplied?: ApplyObserver;
  readonly observer?: HostObserver;
  readonly tracer?: HostTracer;
  readonly activity?: ActivityObserver;
  /** Called after the replicas have ticked. After a sleep, one call stands for several `ticks`. */
  readonly onTick: (ticks: number) => void;
  /** Whether `onTick` and `onTurn` have only periodic work. */
  readonly isIdle: () => boolean;
  /** Called at the end of each loop iteration. Returning true schedules another one immediately. */
  readonly onTurn: () => boolean;
}

/**
 * After a stall, no replica starts a campaign for this many loop iterations, so that queued
 * heartbeats are read first. The tick after those may always start one, because on an overloaded
 * machine every tick follows a stall.
 */
const QUIET_TURNS = 2;
/** A backlog is applied for as long as the rest of an iteration took, up to this limit. */
const APPLY_MS_MAX = 40;

export class Host {
  readonly commit: GroupCommit;
  readonly pauses: Pauses;
  readonly context: ReplicaContext;
  readonly #ports: HostPorts;
  readonly #replicas: RunningReplicas;
  readonly #longRuns: LongRuns;
  readonly #terms: TermFilter;
  #scheduled = false;
  #isTurning = false;
  readonly #ticker: Ticker;
  /** The ticks that only the Raft cores have had so far. */
  #sleptTicks = 0;
  /** A busy loop considers sleeping only once per tick. */
  #maySleep = false;
  #ticks = 0;
  #beatAtMs = 0;
  #quietTurns = 0;
  #wasTickQuiet = false;
  /** When the replicas last stopped applying and serving, if they had work left. */
  #yieldedAtMs: number | undefined;
  #stalled = false;
  #stallCount = 0;
  /** Like `#stalled`, but false for a disk that is only as slow as it has been lately. */
  #rejectsWrites = false;
  /**
   * Whether the disk is hung or too full for this node to campaign. Reaching the configured WAL
   * size limit does not count here, although it sets `#rejectsWrites`.
   */
  #cannotLead = false;
  /** Whether one replica has all slots, so that the others are idle. */
  #hasOnlyShard = false;
  #stopped = false;

  constructor(ports: HostPorts) {
    this.#ports = ports;
    this.#terms = new TermFilter(ports.clock, ports.log);
    const { clock, config, scheduler } = ports;
    this.#ticker = new Ticker({ clock, scheduler, tickMs: config.tickMs, wake: () => this.wake() });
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
    this.pauses = new Pauses({
      config: ports.config,
      clock: ports.clock,
      transport: ports.transport,
      self: ports.replicaId,
      peers: ports.peers,
      runIn: (group, work) => this.#replicas.one(group, work),
      onPausedPeers: (peers) => this.#setPaused(peers.flatMap(({ replicas }) => replicas)),
      onAnnounced: ports.onOwnPause,
      onDeadlinesHeld: ports.onDeadlinesHeld,
      // The work may copy the largest payload several times.
      onBegun: () => {
        const bytes = this.replicas.get(0)?.limits.messageBytesMax ?? 0;
        ports.memory?.makeRoom?.(PAYLOAD_COPIES * bytes);
      },
      onEnded: (pause) => this.#pauseEnded(pause),
      wake: () => this.wake(),
    });
    this.#longRuns = new LongRuns({
      clock: ports.clock,
      pauses: this.pauses,
      limitMs: ports.commandMsMax,
      freeBytes: ports.memory?.freeBytes ?? (() => Number.POSITIVE_INFINITY),
    });
    this.context = {
      config: ports.config,
      clock: ports.clock,
      log: ports.log,
      transport: ports.transport,
      commit: this.commit,
      pauses: this.pauses,
      longRuns: this.#longRuns,
      loadMemory: new LoadMemory(
        ports.config.loadTokenBytesMax ?? 128 * 1024 * 1024,
        ports.random,
        ports.memory?.freeBytes,
      ),
      nodeMemory: ports.memory ?? {},
      access: ports.access,
      random: ports.random,
      members: ports.members,
      wake: () => this.wake(),
      send: (group, message) => this.#replicas.send(group, message),
      fail: (group, error) => this.#replicas.fail(group, error),
      fatal: (error) => this.fatal(error),
      onApplied: ports.onApplied,
      observer: ports.observer,
      tracer: ports.tracer,
      activity: ports.activity,
    };
  }

  get replicas(): ReadonlyMap<number, Replica> {
    return this.#replicas.all;
  }

  /** The error that stopped each failed replica, by group. */
  get failures(): ReadonlyMap<number, string> {
    return this.#replicas.failures;
  }

  /** Whether a write to the disk is overdue, or the disk is full. */
  get stalled(): boolean {
    return this.#stalled;
  }

  get stallCount(): number {
    return this.#stallCount;
  }

  get isAsleep(): boolean {
    return this.#ticker.isAsleep;
  }

  add(replica: Replica): void {
    this.wake();
    this.#replicas.add(replica);
  }

  /** Stops the group's replica and discards its queued writes. */
  retire(group: number): void {
    this.#replicas.retire(group);
  }

  start(): void {
    this.#ticker.start();
    this.wake();
  }

  /** Stops the main loop permanently. */
  stop(): void {
    this.#stopped = true;
    this.#ticker.stop();
  }

  /** Schedules a turn. Outside one, call this before giving a Raft core any input. */
  wake(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    if (this.#ticker.isAsleep) this.#endSleep();
    const { scheduler } = this.#ports;
    if (scheduler.soon !== undefined && this.#mayRunImmediately())
      scheduler.soon(() => this.#turn(true));
    else scheduler.defer(() => this.#turn(false));
  }

  /**
   * Whether a loop iteration may run at once, without first letting the event loop read other
   * sockets. It may not directly after another iteration (that would starve I/O), when a tick is
   * due (unread heartbeats would look like silence), or with several shards (waiting lets them
   * share frames and fsyncs). Running at once lowers the latency.
   */
  #mayRunImmediately(): boolean {
    if (this.#isTurning || this.#quietTurns > 0) return false;
    if (this.replicas.size > 1 && !this.#hasOnlyShard) return false;
    return !this.#ticker.isDue;
  }

  fatal(error: Error): void {
    if (this.#stopped) return;
    this.stop();
    this.#ports.fatal(error);
  }

  // ---- transport callbacks ----

  receive(group: number, message: PeerMessage): void {
    if (message.kind === 'groupNotice') {
      if (group === 0) this.#ports.onNotice(message);
      return;
    }
    if (message.kind === 'pauseNotice' || message.kind === 'pauseResponse') {
      this.wake();
      if (group === 0) this.pauses.receive(message);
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
    // A `goneNotice` tells a replica that it was removed from its group. That is permanent, so
    // accept it only from a known replica.
    if (message.kind === 'goneNotice') {
      if (!this.#ports.isKnown({ group, replicaId: message.from })) return undefined;
    }
    return this.#terms.admits(message, group, replica.term) ? replica : undefined;
  }

  /** Called when a connection to a peer is opened or reopened. */
  connected(): void {
    if (this.#stopped) return;
    for (const { changes } of this.replicas.values()) changes.remind();
    this.wake();
  }

  unreachable({ group, replicaId }: ReplicaAddress): void {
    if (this.isAsleep) this.wake();
    this.#replicas.one(group, ({ raft }) => raft.reportUnreachable(replicaId));
  }

  /**
   * Called when a peer refuses a connection. Its process is dead, so replicas that follow it may
   * start an election early.
   */
  connectionRefused({ group, replicaId }: ReplicaAddress): void {
    this.wake();
    if (group === 0) this.pauses.died(replicaId);
    this.#replicas.one(group, ({ raft }) => raft.forgetLeader(replicaId));
  }

  #pauseEnded(pause: Pause): void {
    this.commit.excuse(pause.durationMs);
    const described = { ...pause, command: this.#longRuns.pauseEnded(pause) };
    this.#ports.observer?.paused(described);
    this.#ports.activity?.paused(described);
    this.#ports.onPaused(described);
  }

  #setPaused(paused: readonly ReplicaAddress[]): void {
    for (const { group, raft } of this.replicas.values()) {
      const peers = paused.filter((one) => one.group === group);
      raft.setPaused(new Set(peers.map(({ replicaId }) => replicaId)));
    }
    this.#ports.onPeerPause();
  }

  // ---- one loop iteration ----

  #turn(isImmediate: boolean): void {
    this.#scheduled = false;
    this.#guarded(() => this.#run(isImmediate));
  }

  #guarded(step: () => void): void {
    if (this.#stopped) return;
    this.#isTurning = true;
    try {
      step();
    } catch (error) {
      // An invariant is broken, so nothing this process does from now on can be trusted.
      this.fatal(error as Error);
    }
    this.#isTurning = false;
  }

  #run(isImmediate: boolean): void {
    this.commit.deliver((group, step) => this.#replicas.one(group, step));
    const hasReceived = this.#replicas.each((replica) => replica.stepInbox());
    const isTickDue = this.#maybeTick(isImmediate);
    const more = this.pauses.step() || isTickDue || hasReceived;
    const busySinceMs = this.#ports.clock.nowMs();
    const sentEntries = this.#replicas.each((replica) => {
      replica.propose(this.#rejectsWrites, busySinceMs);
      return replica.takeReady();
    });
    // The host stopped during this iteration. Send and write nothing, because the WAL may be about
    // to be closed or reopened.
    if (this.#stopped) return;
    this.#replicas.release();
    this.#ports.transport.flush();
    // Sockets are flushed only after this callback returns, and the followers' fsync is the
    // critical path. So yield to let the entries go out before finishing the iteration. Not in a
    // pause, though: a tick could end it before its read has been served.
    const mayYield = sentEntries && !this.pauses.isRunning;
    if (mayYield) this.#ports.scheduler.defer(() => this.#guarded(() => this.#finish(more)));
    else this.#finish(more);
  }

  #finish(hasMore: boolean): void {
    // Otherwise a restart could replay one shard's growth, but not the last entry of a quiet shard,
    // which has released the memory for it.
    if (this.replicas.size > 1 && this.commit.isDue) {
      for (const replica of this.replicas.values()) replica.saveCommitIndex();
    }
    this.commit.flush();
    const { clock } = this.#ports;
    const nowMs = clock.nowMs();
    // Reading new requests has no budget, and must not starve the work that completes them.
    const untilMs = nowMs + Math.min(nowMs - (this.#yieldedAtMs ?? nowMs), APPLY_MS_MAX);
    const hasWork = this.#replicas.each((replica) => replica.applyAndServe(untilMs));
    this.#yieldedAtMs = hasWork ? clock.nowMs() : undefined;
    this.#longRuns.step();
    const more = this.#ports.onTurn() || hasWork || hasMore;
    if (this.#quietTurns > 0) this.#quietTurns -= 1;
    if (more || this.#quietTurns > 0) this.wake();
    this.#ticker.sleep(this.#maySleep && !this.#scheduled ? this.#idleTicks() : 0);
    this.#maySleep = this.#ticker.isAsleep;
  }

  /** How many of the next ticks have nothing to do but count. */
  #idleTicks(): number {
    if (this.#stalled || !this.commit.idle || !this.pauses.isIdle) return 0;
    const { heartbeatTicks } = this.#ports.config;
    let ticks = Number.POSITIVE_INFINITY;
    for (const replica of this.replicas.values()) {
      ticks = Math.min(ticks, replica.idleTicks());
      if (replica.leads && this.replicas.size > 1) {
        ticks = Math.min(ticks, heartbeatTicks - 1 - (this.#ticks % heartbeatTicks));
      }
      if (ticks === 0) return 0;
    }
    return this.#ports.isIdle() ? ticks : 0;
  }

  /**
   * The cores get these ticks before the input that has ended the sleep. Afterwards they would
   * count as the leader's silence, and shorten the lease that its heartbeat obtains.
   */
  #endSleep(): void {
    const count = this.#ticker.endSleep();
    this.#ticks += count;
    this.#sleptTicks += count;
    this.#replicas.each(({ raft }) => {
      for (let left = count; left > 0; left--) raft.tick();
      return false;
    });
  }

  /**
   * Runs at most one tick per loop iteration, after received messages. Returns true if another is
   * due.
   */
  #maybeTick(isImmediate: boolean): boolean {
    const isDue = !isImmediate && this.#ticker.isDue;
    const ticks = this.#sleptTicks + (isDue ? 1 : 0);
    if (ticks === 0) return false;
    this.#sleptTicks = 0;
    this.#maySleep = true;
    const lateTicks = isDue ? this.#ticker.take() : 0;
    this.#ports.observer?.ticked?.(lateTicks * this.#ports.config.tickMs);
    if (lateTicks > STALL_TICKS && !this.#wasTickQuiet) this.#quietTurns = QUIET_TURNS;
    const isBehind = isDue && this.#ticker.isDue;
    this.pauses.tick();
    this.#fitLog();
    this.#watchDisk();
    if (isDue) this.#tickCores(Math.floor(lateTicks) - STALL_TICKS - 1);
    const replicas = [...this.replicas.values()];
    const isNeeded = replicas.some(({ raft }) => raft.hasVote);
    this.#hasOnlyShard = replicas.some(({ store }) => store.slots.count === SLOT_COUNT);
    this.#replicas.each((replica) => {
      replica.tick(ticks, isNeeded);
      return false;
    });
    this.#ports.onTick(ticks);
    return isBehind;
  }

  #tickCores(droppedTicks: number): void {
    this.#ticks += 1;
    const { heartbeatTicks, tickMs } = this.#ports.config;
    const { tickedAtMs } = this.#ticker;
    // Slow iterations drop ticks, but the followers of a quiet group go on counting theirs.
    const isOverdue = tickedAtMs - this.#beatAtMs >= 2 * heartbeatTicks * tickMs;
    const isBeat = this.replicas.size > 1 && (isOverdue || this.#ticks % heartbeatTicks === 0);
    if (isBeat) this.#beatAtMs = tickedAtMs;
    this.#wasTickQuiet = this.#quietTurns > 0;
    this.#replicas.each(({ raft }) => {
      if (droppedTicks > 0) raft.reportStall(droppedTicks);
      raft.tick(isBeat, this.#wasTickQuiet);
      return false;
    });
  }

  #fitLog(): void {
    let dataBytes = 0;
    for (const { store } of this.replicas.values()) dataBytes += store.stats().bytes;
    this.#ports.wal.fitTo(dataBytes);
  }

  #watchDisk(): void {
    const { state } = this.#ports.wal.status();
    if (state === 'failed') {
      this.fatal(new Error('the write-ahead log failed with a disk error, so the node must stop'));
      return;
    }
    const waitingMs = Math.round(this.commit.waitingMs());
    const { slowSyncMs } = this.#ports.config;
    const isSlow = this.commit.checkForStall(slowSyncMs);
    // A node at its WAL size limit may still campaign, because it may have the newest log and so be
    // the only node that can win.
    const unfit = (isSlow && this.commit.isHung(slowSyncMs)) || state === 'waitingForSpace';
    const stalled = isSlow || state !== 'ready';
    this.#rejectsWrites = unfit || state !== 'ready';
    for (const replica of this.replicas.values()) replica.setLogFull(state === 'full');
    if (stalled) this.#transferLeaderships(state === 'ready' ? waitingMs / 2 : Infinity);
    if (unfit !== this.#cannotLead) {
      this.#cannotLead = unfit;
      for (const replica of this.replicas.values()) replica.setMayCampaign(!unfit);
    }
    if (stalled === this.#stalled) return;
    this.#stalled = stalled;
    if (stalled) this.#stallCount += 1;
    if (stalled) this.#ports.log.warn('disk stalled: no proposals taken', { waitingMs, state });
    else this.#ports.log.info('disk answers again');
  }

  /**
   * Moves leadership off this node because its disk has stalled. The target must be a voter that
   * recently acknowledged an append, within `ackMsMax`. Otherwise equally slow nodes would pass
   * the leadership around, and never commit a write.
   */
  #transferLeaderships(ackMsMax: number): void {
    const { slowSyncMs, tickMs } = this.#ports.config;
    for (const replica of this.replicas.values()) {
      if (!replica.leads) continue;
      const { lastIndex, transferTarget } = replica.raft.status();
      if (transferTarget !== 0) continue;
      const voters = replica.raft.ablePeers().filter((one) => !one.learner && one.matchIndex > 0);
      const to = voters.find(({ ackTicks, appendSilentTicks }) => {
        return appendSilentTicks * tickMs < slowSyncMs && ackTicks * tickMs <= ackMsMax;
      });
      if (to !== undefined) replica.raft.transferLeadership(to.replicaId);
      // The followers of an idle group need an entry to show that their disks work.
      else if (this.#cannotLead && voters.some((peer) => peer.matchIndex === lastIndex)) {
        replica.logTime();
      }
    }
  }
}
