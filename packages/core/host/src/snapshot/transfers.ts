/**
 * The leader's outgoing snapshot transfers. A follower gets a fresh snapshot if much has been
 * logged since the last one, because a state loads faster than a log. A new replica that only
 * rebalances the cluster gets it rate-limited.
 */
import type { InstallSnapshotRequest, LogIndex, ProgressStatus, ReplicaId } from '@cashe/raft';
import { lacksRedundancy } from '../context/redundancy.js';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import type { Scheduler, SnapshotSource } from '../ports.js';
import { CHUNKS_PER_READ, type SnapshotReader, type Wal } from '../storage-ports.js';
import { type SnapshotFiles, throttled } from './throttle.js';

type Owner = ReplicaView<'reportNoSnapshot' | 'reportSnapshot'>;

export interface TransferCallbacks {
  /**
   * Whether to delay snapshots for new replicas, because a split is about to move the group's keys.
   */
  delaysNewReplicas(group: number): boolean;
}

type Context = TransferCallbacks &
  Pick<ReplicaContext, 'clock' | 'config' | 'log' | 'observer' | 'transport' | 'wake'>;

/** A replica's newest snapshot. `index` is 0 if it has none. */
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
  /** Whether the receiver is a new learner with an empty log. */
  readonly isFirst: boolean;
  sinceMs: number;
  /** The snapshot to send must have an index above this. */
  aboveIndex: LogIndex;
  /** The index of the snapshot being sent, or 0 before the transfer starts. */
  index: LogIndex;
  /**
   * The snapshot has arrived. The log after it is retained until the follower catches up, or makes
   * no progress for `snapshotPinMs`.
   */
  delivered: boolean;
  /** The follower's match index at `sinceMs`, once the snapshot is delivered. */
  matchIndex: LogIndex;
}

/**
 * A follower gets a fresh snapshot if the log since the last one exceeds this fraction of the state
 * size. Below that, replaying the log takes less time than writing a snapshot, unless it is
 * throttled.
 */
const FRESH_FRACTION = 1 / 2;
const FRESH_THROTTLED_FRACTION = 1 / 8;

/**
 * How many `membershipMs` intervals to wait before taking a snapshot for a new replica. If this
 * leader is about to leave the group, it will have transferred leadership by then, and takes no
 * useless snapshot.
 */
const INTERVALS_BEFORE_FIRST = 3;

/** The match index alone does not tell, because a new leader starts with 0 for every member. */
export function isNewReplica({ appliedIndex = 0, learner, matchIndex }: ProgressStatus): boolean {
  return learner && matchIndex === 0 && appliedIndex === 0;
}

export class SnapshotTransfers {
  /** The transfers that have started. */
  count = 0;
  readonly #replica: Owner;
  readonly #context: Context;
  readonly #ports: TransferPorts;
  readonly #transfers: Map<ReplicaId, Transfer> = new Map();

  constructor(replica: Owner, context: Context, ports: TransferPorts) {
    this.#replica = replica;
    this.#context = context;
    this.#ports = ports;
  }

  add(message: InstallSnapshotRequest, taken: TakenSnapshot): void {
    const earlier = this.#transfers.get(message.to);
    if (earlier !== undefined && !earlier.delivered) return;
    const peer = this.#replica.raft.status().progress.find((one) => one.replicaId === message.to);
    const isFirst = peer !== undefined && isNewReplica(peer);
    const sinceMs = this.#context.clock.nowMs();
    const { group, store } = this.#replica;
    const triggerBytes = Math.max(this.#context.config.snapshotTriggerBytes, store.stats().bytes);
    const isOld = this.#ports.wal.bytesSince(group) > triggerBytes * FRESH_FRACTION;
    const aboveIndex = isOld && store.appliedIndex > taken.index ? taken.index : 0;
    const begun = { sinceMs, aboveIndex, index: 0, delivered: false, matchIndex: 0 };
    this.#transfers.set(message.to, { message, isFirst, ...begun });
    this.#context.wake();
  }

  /** Whether a snapshot is on its way to the follower, or being restored there. */
  isSending(to: ReplicaId): boolean {
    const transfer = this.#transfers.get(to);
    return transfer !== undefined && transfer.index > 0 && !transfer.delivered;
  }

  /** Whether a transfer is waiting for a snapshot to be taken. */
  get needSnapshot(): boolean {
    for (const transfer of this.#transfers.values()) {
      if (transfer.index === 0 && this.#isDue(transfer)) return true;
    }
    return false;
  }

  /**
   * Whether transfers may be throttled: they all go to new replicas, and the group has all its
   * voters, responsive and caught up.
   */
  get mayThrottle(): boolean {
    const { raft } = this.#replica;
    const { configuration, progress } = raft.status();
    if (lacksRedundancy(this.#replica, configuration, this.#context)) return false;
    const voters = progress.filter(({ learner }) => !learner);
    const able = raft.ablePeers().filter(({ learner }) => !learner);
    const areFirst = [...this.#transfers.values()].every(({ isFirst }) => isFirst);
    return this.#transfers.size > 0 && areFirst && able.length === voters.length;
  }

  #isDue({ isFirst, sinceMs }: Transfer): boolean {
    const { clock, config } = this.#context;
    return !isFirst || clock.nowMs() - sinceMs >= INTERVALS_BEFORE_FIRST * config.membershipMs;
  }

  tick(taken: TakenSnapshot): void {
    if (this.#transfers.size === 0) return;
    const { progress, firstIndex } = this.#replica.raft.status();
    const { clock, config } = this.#context;
    for (const [to, transfer] of this.#transfers) {
      const matchIndex = progress.find(({ replicaId }) => replicaId === to)?.matchIndex;
      if (transfer.delivered) {
        if (matchIndex !== transfer.matchIndex) transfer.sinceMs = clock.nowMs();
        transfer.matchIndex = matchIndex ?? 0;
        // Once the follower has caught up or is stuck, the normal log retention rules apply again.
        const isCaughtUp = matchIndex === undefined || matchIndex >= firstIndex;
        const isLate = clock.nowMs() - transfer.sinceMs >= config.snapshotPinMs;
        if (isCaughtUp || isLate) this.#transfers.delete(to);
      } else if (matchIndex === undefined) this.#end(transfer, false);
      else if (transfer.index === 0) this.#prepare(transfer, taken);
    }
  }

  #prepare(transfer: Transfer, taken: TakenSnapshot): void {
    const { group, store } = this.#replica;
    if (transfer.isFirst && this.#context.delaysNewReplicas(group)) {
      transfer.sinceMs = this.#context.clock.nowMs();
    }
    if (!this.#isDue(transfer)) {
      const fraction = this.mayThrottle ? FRESH_THROTTLED_FRACTION : FRESH_FRACTION;
      const isOld = this.#ports.wal.bytesSince(group) > store.stats().bytes * fraction;
      transfer.aboveIndex = isOld && store.appliedIndex > taken.index ? taken.index : 0;
    } else if (taken.index > transfer.aboveIndex) this.#start(transfer, taken);
  }

  /**
   * Called when taking a snapshot failed. Falls back to an older one or, if there is none, to the
   * log.
   */
  notTaken({ index }: TakenSnapshot): void {
    for (const [to, transfer] of this.#transfers) {
      transfer.aboveIndex = 0;
      if (index > 0 || !transfer.isFirst) continue;
      this.#transfers.delete(to);
      this.#replica.raft.reportNoSnapshot(to);
    }
  }

  /** The snapshot index of each follower that is being sent a snapshot or recently received one. */
  keptFor({ index }: TakenSnapshot): ReadonlyMap<ReplicaId, LogIndex> {
    const kept = new Map<ReplicaId, LogIndex>();
    for (const [to, transfer] of this.#transfers) kept.set(to, transfer.index || index);
    return kept;
  }

  #start(transfer: Transfer, taken: TakenSnapshot): void {
    const { clock, config, log, observer, transport } = this.#context;
    const { scheduler, snapshots } = this.#ports;
    const startedMs = clock.nowMs();
    transfer.index = taken.index;
    transfer.sinceMs = startedMs;
    const files = throttled(snapshots, {
      clock,
      config,
      scheduler,
      isThrottled: () => this.mayThrottle,
    });
    files.open(taken.file, (error, reader) => {
      if (reader === undefined) {
        log.error('snapshot unreadable', { error: error?.message });
        this.#end(transfer, false);
        return;
      }
      const { clusterClock, group } = this.#replica;
      const { to } = transfer.message;
      const index = reader.meta.lastIncludedIndex;
      this.count += 1;
      log.info('snapshot transfer started', { group, to, index });
      const clusterTime = clusterClock.published(clock.nowMs());
      const message = { ...transfer.message, snapshot: reader.meta, clusterTime };
      transport.sendSnapshot(group, message, sourceOf(reader, files.chunkBytesMax), (delivered) => {
        log.info('snapshot transfer ended', { group, to, index, delivered });
        observer?.snapshot('sent', clock.nowMs() - startedMs, delivered);
        this.#end(transfer, delivered);
      });
    });
  }

  #end(transfer: Transfer, delivered: boolean): void {
    const { to } = transfer.message;
    if (this.#transfers.get(to) !== transfer) return;
    transfer.sinceMs = this.#context.clock.nowMs();
    if (delivered) transfer.delivered = true;
    else this.#transfers.delete(to);
    this.#replica.raft.reportSnapshot(to, delivered);
    this.#context.wake();
  }
}

/** Adapts a snapshot file to the stream that is sent to a peer. */
function sourceOf(reader: SnapshotReader, chunkBytesMax: number): SnapshotSource {
  let rest: Uint8Array | undefined;
  const firstChunkOf = (bytes: Uint8Array): Uint8Array => {
    rest = bytes.length > chunkBytesMax ? bytes.subarray(chunkBytesMax) : undefined;
    return bytes.subarray(0, chunkBytesMax);
  };
  return {
    sizeBytes: reader.bytes,
    read: (done) => {
      if (rest !== undefined) done(undefined, firstChunkOf(rest));
      else
        reader.read((error, bytes) => done(error, bytes && firstChunkOf(bytes)), CHUNKS_PER_READ);
    },
    // The file is read-only, so an error on closing it can be ignored.
    close: () => reader.close(ignoreCloseError),
  };
}

function ignoreCloseError(): void {}
