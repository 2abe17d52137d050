/**
 * Announced pauses. Work that blocks the event loop for longer than the election timeout is first
 * announced to all peers, which then do not count this node's silence as a failure. Only liveness
 * depends on a notice: a lost one costs an election. See docs/internals/consensus.md#pauses.
 */
import type { CommandArgs, Origin } from '@cashe/codec';
import type { ReplicaId } from '@cashe/raft';
import type { HostConfig } from '../host-config.js';
import type { Clock, PauseMessage, PeerIdentity, Transport } from '../ports.js';
import { PAUSE_MS_MAX, PausedPeers } from './paused-peers.js';

/**
 * `command`: a long command or script. `apply` and `transfer`: a very large change or message.
 * `lua`: the start of the interpreter.
 */
type PauseReason = 'command' | 'apply' | 'transfer' | 'lua';

export interface PauseRequest {
  readonly reason: PauseReason;
  /** An upper bound on the work's duration. Peers resume their failure detection after it. */
  readonly msMax: number;
  /** The group whose replica does the work. If that replica stops, the work is dropped. */
  readonly group?: number | undefined;
}

/** A pause of this node that has ended. */
export interface Pause {
  readonly reason: PauseReason;
  readonly group: number | undefined;
  /** The Unix time at which it began, in ms. */
  readonly wallMs: number;
  readonly durationMs: number;
  /** The command that ran long in it. For a transaction, its slowest command. */
  readonly command?: LongCommand | undefined;
}

export interface LongCommand {
  readonly origin: Origin;
  readonly args: CommandArgs;
  /** False if it reached a limit and was rolled back. */
  readonly hasFinished: boolean;
}

interface PausePorts {
  readonly config: HostConfig;
  readonly clock: Clock;
  readonly transport: Pick<Transport, 'send' | 'isConnected'>;
  /** The id of this node's meta group replica. */
  readonly self: ReplicaId;
  peers(): readonly PeerIdentity[];
  /** Runs `work` so that an error in it stops only the group's replica. */
  runIn(group: number, work: () => void): void;
  /** This node has announced a pause of `ms`, or with 0 its end. */
  onAnnounced(ms: number): void;
  onDeadlinesHeld(ms: number): void;
  onPausedPeers(peers: readonly PeerIdentity[]): void;
  /** Called in each pause, before its work. */
  onBegun(): void;
  onEnded(pause: Pause): void;
  wake(): void;
}

interface Job extends PauseRequest {
  readonly work: () => void;
}

type Phase =
  | { readonly name: 'idle' }
  | {
      readonly name: 'announced';
      readonly job: Job;
      readonly awaited: Set<ReplicaId>;
      ticksLeft: number;
      turnsLeft: number;
    }
  /** The work has run. The rest of its loop iteration belongs to the pause, so a tick ends it. */
  | { readonly name: 'ran'; readonly job: Job; readonly sinceMs: number; readonly wallMs: number }
  /** Peers wait a little longer, because garbage collection often follows long work. */
  | { readonly name: 'ending'; ticksLeft: number };

/** Loop iterations between a notice and its pause, in which the sockets send what they hold. */
const FLUSH_TURNS = 2;
/** After a pause, deadlines stay suspended for as long as it lasted, plus a margin. */
const GRACE_MARGIN_MS = 100;
const GRACE_MS_MAX = 60_000;

export class Pauses {
  readonly #ports: PausePorts;
  readonly #peers: PausedPeers;
  /** Each replica and each frontend queues a bounded number of jobs. */
  readonly #jobs: Job[] = [];
  /** Peers that left the last notice unacknowledged. A pause does not wait for them. */
  readonly #unresponsive = new Set<ReplicaId>();
  #phase: Phase = { name: 'idle' };
  #number = 0;
  /** Since when this node or any peer has been paused. Undefined if none is. */
  #pausedSinceMs: number | undefined;
  /** The total length of the earlier such periods. */
  #pausedMs = 0;
  /** When the current series of pauses and their grace periods began. */
  #suspendedSinceMs = 0;
  #graceUntilMs = Number.NEGATIVE_INFINITY;

  constructor(ports: PausePorts) {
    this.#ports = ports;
    this.#peers = new PausedPeers(ports.peers, (paused) => {
      this.#account();
      ports.onPausedPeers(paused);
    });
  }

  /**
   * Announces a pause, and runs `work` in a later loop iteration, before the replicas propose.
   * Pauses run one at a time, in order. The replica's state may change before `work` runs.
   */
  run(request: PauseRequest, work: () => void): void {
    this.#jobs.push({ ...request, work });
    this.#ports.wake();
  }

  /** Whether a pause of this node has begun, and no tick has ended it yet. */
  get isRunning(): boolean {
    return this.#phase.name === 'ran';
  }

  get isIdle(): boolean {
    return this.#phase.name === 'idle' && this.#jobs.length === 0 && this.#peers.isEmpty;
  }

  /** The time for which the other node may still be paused, or 0. */
  pauseLeftMs(nodeId: string): number {
    return Math.max(0, this.#peers.untilMs(nodeId) - this.#ports.clock.nowMs());
  }

  /** Whether another node has announced a pause that has not ended. */
  isPaused(nodeId: string): boolean {
    return this.pauseLeftMs(nodeId) > 0;
  }

  /**
   * The time against which to check deadlines. It stands still during a pause of any node, and
   * afterwards while the delayed requests are served. It then jumps to the real time, which it
   * never trails by more than the longest pause.
   */
  deadlineClockMs(): number {
    const nowMs = this.#ports.clock.nowMs();
    if (this.#pausedSinceMs === undefined && nowMs >= this.#graceUntilMs) return nowMs;
    return Math.max(this.#suspendedSinceMs, nowMs - PAUSE_MS_MAX);
  }

  /** A clock that stands still during a pause of any node, and never makes up for it. */
  unpausedClockMs(): number {
    return (this.#pausedSinceMs ?? this.#ports.clock.nowMs()) - this.#pausedMs;
  }

  /** Keeps deadlines from passing for `ms`, while large work that delays others goes on. */
  holdDeadlines(ms: number): void {
    const nowMs = this.#ports.clock.nowMs();
    const isRunning = this.#pausedSinceMs === undefined && nowMs >= this.#graceUntilMs;
    if (isRunning) this.#suspendedSinceMs = nowMs;
    this.#graceUntilMs = Math.max(this.#graceUntilMs, nowMs + ms);
    this.#ports.onDeadlinesHeld(ms);
  }

  receive(message: PauseMessage): void {
    const { clock, self, transport, wake } = this.#ports;
    const { from, number } = message;
    if (message.kind === 'pauseResponse') {
      this.#unresponsive.delete(from);
      const phase = this.#phase;
      if (phase.name === 'announced' && number === this.#number) phase.awaited.delete(from);
    } else {
      if (message.ms === 0) this.#peers.end(from);
      else this.#peers.begin(from, message.ms, clock.nowMs());
      transport.send(0, { kind: 'pauseResponse', from: self, to: from, term: 0, number });
    }
    wake();
  }

  /** Called when the process of the node with this meta group replica is certainly dead. */
  died(replicaId: ReplicaId): void {
    this.#peers.died(replicaId);
  }

  tick(): void {
    const { clock, config, onEnded } = this.#ports;
    const phase = this.#phase;
    const nowMs = clock.nowMs();
    this.#peers.expire(nowMs);
    if (this.#peers.seemsCutOff(this.#isConnected, config.electionTicksMax)) {
      this.#peers.endAll();
      this.#graceUntilMs = nowMs;
    }
    if (phase.name === 'ran') {
      this.#phase = { name: 'ending', ticksLeft: 2 * config.heartbeatTicks };
      this.#account();
      const { reason, group } = phase.job;
      onEnded({ reason, group, wallMs: phase.wallMs, durationMs: nowMs - phase.sinceMs });
    } else if (phase.name !== 'idle') {
      phase.ticksLeft -= 1;
      if (phase.name !== 'ending' || phase.ticksLeft > 0) return;
      this.#phase = { name: 'idle' };
      this.#notify(0);
    }
  }

  /** Announces or runs the next job. Returns true if the loop should iterate again at once. */
  step(): boolean {
    const phase = this.#phase;
    if (phase.name === 'ran') return false;
    if (phase.name !== 'announced') return this.#jobs.length > 0 && this.#announce();
    if (phase.turnsLeft-- > 0) return true;
    const awaited = [...phase.awaited].filter((peer) => !this.#peers.has(peer));
    if (awaited.length > 0 && phase.ticksLeft > 0) return false;
    for (const peer of awaited) this.#unresponsive.add(peer);
    this.#begin(phase.job);
    return true;
  }

  readonly #isConnected = (replicaId: ReplicaId): boolean =>
    this.#ports.transport.isConnected({ group: 0, replicaId });

  #announce(): boolean {
    const { config } = this.#ports;
    const job = this.#jobs.shift() as Job;
    const ticksLeft = config.electionTicksMin;
    this.#number += 1;
    const awaited = this.#notify(job.msMax + ticksLeft * config.tickMs).filter((replicaId) => {
      return !this.#unresponsive.has(replicaId) && this.#isConnected(replicaId);
    });
    const waits = { awaited: new Set(awaited), ticksLeft, turnsLeft: FLUSH_TURNS };
    this.#phase = { name: 'announced', job, ...waits };
    return true;
  }

  #begin(job: Job): void {
    const { clock, runIn } = this.#ports;
    this.#phase = { name: 'ran', job, sinceMs: clock.nowMs(), wallMs: clock.wallMs() };
    this.#account();
    this.#ports.onBegun();
    if (job.group === undefined) job.work();
    else runIn(job.group, job.work);
  }

  /** Sends all peers a notice, and returns the ids of their meta group replicas. */
  #notify(ms: number): ReplicaId[] {
    const { peers, self, transport } = this.#ports;
    const notice = { from: self, term: 0, number: this.#number, ms: Math.ceil(ms) };
    const others = peers().flatMap(({ replicas }) => replicas.filter(({ group }) => group === 0));
    for (const { replicaId } of others) {
      transport.send(0, { kind: 'pauseNotice', to: replicaId, ...notice });
    }
    this.#ports.onAnnounced(notice.ms);
    return others.map(({ replicaId }) => replicaId);
  }

  /** Starts or ends a period in which some node is paused. */
  #account(): void {
    const nowMs = this.#ports.clock.nowMs();
    if (this.#phase.name === 'ran' || !this.#peers.isEmpty) {
      if (this.#pausedSinceMs !== undefined) return;
      this.#pausedSinceMs = nowMs;
      if (nowMs >= this.#graceUntilMs) this.#suspendedSinceMs = nowMs;
    } else if (this.#pausedSinceMs !== undefined) {
      const graceMs = Math.min(GRACE_MARGIN_MS + nowMs - this.#pausedSinceMs, GRACE_MS_MAX);
      this.#pausedMs += nowMs - this.#pausedSinceMs;
      this.#pausedSinceMs = undefined;
      this.#graceUntilMs = Math.max(this.#graceUntilMs, nowMs + graceMs);
    }
  }
}
