/**
 * The snapshots that a leader sends (R6). A follower that fell behind the log gets the one there
 * is, at once. A new replica gets a fresh one, at leisure (R27): what a group holds is mostly less
 * than its log, and always quicker to read in.
 */
import type { InstallSnapshotRequest, LogIndex, ReplicaId } from '@cashe/raft';
import type { Scheduler } from '../ports.js';
import type { ReplicaContext, ReplicaView } from '../replica/replica-context.js';
import type { Wal } from '../storage-ports.js';
import { sourceOf } from './source.js';
import { paced, type SnapshotFiles } from './throttle.js';

/** The newest snapshot of a replica; index 0: it has none. */
export interface TakenSnapshot {
  readonly index: LogIndex;
  readonly file: string;
}

interface TransferPorts {
  readonly wal: Wal;
  readonly snapshots: SnapshotFiles;
  readonly scheduler: Scheduler;
}

interface Transfer {
  readonly message: InstallSnapshotRequest;
  /** To a replica that has nothing yet, and no vote. */
  readonly isFirst: boolean;
  sinceMs: number;
  /** The snapshot that is sent ends above this. */
  aboveIndex: LogIndex;
  /** Where it ends; 0: not started. */
  index: LogIndex;
  /** It is there: the log behind it is kept until the follower caught up, or for too long. */
  delivered: boolean;
}

/** Of what a group holds: with more log behind a snapshot, a fresh one is less work for all. */
const FRESH_LOG_SHARE = 1 / 8;

/**
 * Looks at the members before one is taken for a new replica: a leader that is to leave has handed
 * over by then, and would have taken it in vain.
 */
const LOOKS_BEFORE_FIRST = 3;

export class SnapshotTransfers {
  readonly #replica: ReplicaView;
  readonly #context: ReplicaContext;
  readonly #ports: TransferPorts;
  readonly #transfers: Map<ReplicaId, Transfer> = new Map();

  constructor(replica: ReplicaView, context: ReplicaContext, ports: TransferPorts) {
    this.#replica = replica;
    this.#context = context;
    this.#ports = ports;
  }

  add(message: InstallSnapshotRequest): void {
    const earlier = this.#transfers.get(message.to);
    if (earlier !== undefined && !earlier.delivered) return;
    const peer = this.#replica.raft.status().progress.find((one) => one.replicaId === message.to);
    const isFirst = peer?.learner === true && peer.matchIndex === 0;
    const sinceMs = this.#context.clock.nowMs();
    const begun = { sinceMs, aboveIndex: 0, index: 0, delivered: false };
    this.#transfers.set(message.to, { message, isFirst, ...begun });
    this.#context.wake();
  }

  /** Somebody waits for a snapshot to be taken. */
  get needSnapshot(): boolean {
    for (const transfer of this.#transfers.values()) {
      if (transfer.index === 0 && this.#isDue(transfer)) return true;
    }
    return false;
  }

  /** All go to new replicas, and the group can do without these: each of its voters answers. */
  get haveTime(): boolean {
    const { raft } = this.#replica;
    const voters = raft.status().progress.filter(({ learner }) => !learner);
    const able = raft.ablePeers().filter(({ learner }) => !learner);
    const areFirst = [...this.#transfers.values()].every(({ isFirst }) => isFirst);
    return this.#transfers.size > 0 && areFirst && able.length === voters.length;
  }

  #isDue({ isFirst, sinceMs }: Transfer): boolean {
    const { clock, config } = this.#context;
    return !isFirst || clock.nowMs() - sinceMs >= LOOKS_BEFORE_FIRST * config.membershipMs;
  }

  tick(taken: TakenSnapshot): void {
    if (this.#transfers.size === 0) return;
    const { progress, firstIndex } = this.#replica.raft.status();
    const { clock, config } = this.#context;
    for (const [to, transfer] of this.#transfers) {
      const matchIndex = progress.find(({ replicaId }) => replicaId === to)?.matchIndex;
      if (transfer.delivered) {
        // Who got a snapshot and the log behind it counts as any other follower again.
        const isCaughtUp = matchIndex === undefined || matchIndex >= firstIndex;
        const isLate = clock.nowMs() - transfer.sinceMs >= config.snapshotPinMs;
        if (isCaughtUp || isLate) this.#transfers.delete(to);
      } else if (matchIndex === undefined) this.#end(transfer, false);
      else if (transfer.index === 0) this.#prepare(transfer, taken);
    }
  }

  #prepare(transfer: Transfer, taken: TakenSnapshot): void {
    const { group, store } = this.#replica;
    if (transfer.isFirst && this.#context.putsOffNewReplicas(group)) {
      transfer.sinceMs = this.#context.clock.nowMs();
    }
    if (!this.#isDue(transfer)) {
      const isOld = this.#ports.wal.bytesSince(group) > store.stats().bytes * FRESH_LOG_SHARE;
      transfer.aboveIndex = isOld && store.appliedIndex > taken.index ? taken.index : 0;
    } else if (taken.index > transfer.aboveIndex) this.#start(transfer, taken);
  }

  /** None could be taken: an old one will do, and without one the core tries the log. */
  notTaken({ index }: TakenSnapshot): void {
    for (const [to, transfer] of this.#transfers) {
      transfer.aboveIndex = 0;
      if (index > 0 || !transfer.isFirst) continue;
      this.#transfers.delete(to);
      this.#replica.raft.reportNoSnapshot(to);
    }
  }

  /** Per follower that is sent a snapshot, or was not long ago: where that one ends. */
  keptFor({ index }: TakenSnapshot): ReadonlyMap<ReplicaId, LogIndex> {
    const kept = new Map<ReplicaId, LogIndex>();
    const sinceMs = this.#context.clock.nowMs() - this.#context.config.snapshotPinMs;
    for (const [to, transfer] of this.#transfers) {
      if (transfer.sinceMs > sinceMs) kept.set(to, transfer.index || index);
    }
    return kept;
  }

  #start(transfer: Transfer, taken: TakenSnapshot): void {
    const { clock, config, log, observer, transport } = this.#context;
    const { scheduler, snapshots } = this.#ports;
    const startedMs = clock.nowMs();
    transfer.index = taken.index;
    transfer.sinceMs = startedMs;
    const files = paced(snapshots, { clock, config, scheduler, isThrottled: () => this.haveTime });
    files.open(taken.file, (error, reader) => {
      if (reader === undefined) {
        log.error('snapshot unreadable', { error: error?.message });
        this.#end(transfer, false);
        return;
      }
      const { clusterClock, group } = this.#replica;
      const { to } = transfer.message;
      const index = reader.meta.lastIncludedIndex;
      log.info('snapshot transfer started', { group, to, index });
      const clusterTime = clusterClock.told(clock.nowMs());
      const message = { ...transfer.message, snapshot: reader.meta, clusterTime };
      transport.sendSnapshot(group, message, sourceOf(reader), (delivered) => {
        log.info('snapshot transfer ended', { group, to, index, delivered });
        observer?.snapshot('sent', clock.nowMs() - startedMs, delivered);
        this.#end(transfer, delivered);
      });
    });
  }

  #end(transfer: Transfer, delivered: boolean): void {
    const { to } = transfer.message;
    if (this.#transfers.get(to) !== transfer) return;
    if (delivered) transfer.delivered = true;
    else this.#transfers.delete(to);
    this.#replica.raft.reportSnapshot(to, delivered);
    this.#context.wake();
  }
}
