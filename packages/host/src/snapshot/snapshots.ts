/**
 * The snapshots of one replica (R6, R38): when to take one, receiving one, and which entries and
 * files may go.
 */
import type { InstallSnapshotRequest, LogIndex, SnapshotMeta } from '@cashe/raft';
import type { StateMachine } from '@cashe/store';
import type { ArrivingSnapshot, Scheduler, SnapshotSink } from '../ports.js';
import { retention } from '../replica/log-retention.js';
import type { ReplicaContext, ReplicaSnapshots, ReplicaView } from '../replica/replica-context.js';
import type { SnapshotMarker, SnapshotReader, SnapshotStore, Wal } from '../storage-ports.js';
import type { SnapshotKind } from '../telemetry/observer.js';
import { type Arrival, type ReceivedSnapshot, receiveSnapshot } from './receive.js';
import { paced, type SnapshotFiles } from './throttle.js';
import { SnapshotTransfers, type TakenSnapshot } from './transfers.js';
import { verifySnapshot, writeSnapshot } from './write.js';

/** One snapshot is taken at a time per node (R6). */
export interface SnapshotSlot {
  busy: boolean;
}

export interface SnapshotPorts {
  readonly wal: Wal;
  readonly snapshots: SnapshotStore;
  readonly scheduler: Scheduler;
  readonly slot: SnapshotSlot;
  /** Between 0 and 1: spreads the trigger so that replicas do not all snapshot at once. */
  readonly jitter: number;
}

/** Who wants one that covers an index. */
interface Wanted {
  readonly index: LogIndex;
  readonly done: SnapshotOpened;
}

type SnapshotOpened = (error: Error | undefined, reader: SnapshotReader | undefined) => void;

/** One that the core has not installed yet. */
interface Received extends ReceivedSnapshot {
  readonly meta: SnapshotMeta;
  ticks: number;
}

/** A turn steps every message long before this many ticks: then the core did not want it. */
const RECEIVED_TICKS_MAX = 100;

/**
 * Of the log's bound: beyond it, whoever keeps the oldest segment is due. The other half has room
 * for what is written while the snapshot is, however large the state.
 */
const PINNED_SHARE_MAX = 0.5;

/** Pause after a snapshot that could not be written, as for a full disk (R9). */
const RETRY_MS = 1000;

/** Without a tick for so long the replica may have ended, and its node waits for the files. */
const ENDED_MS = 200;

export class Snapshots implements ReplicaSnapshots {
  readonly #replica: ReplicaView;
  readonly #context: ReplicaContext;
  readonly #ports: SnapshotPorts;
  readonly #transfers: SnapshotTransfers;
  readonly #wanted: Set<Wanted> = new Set();
  #index: LogIndex;
  #file: string;
  #bytes = 0;
  /** A snapshot that was verified covers everything up to here. */
  #coveredIndex: LogIndex = 0;
  #releasedIndex: LogIndex = 0;
  #taking = false;
  /** The replica began with one that has yet to be read back. */
  #cameAtLeisure = false;
  /** Entries are being written again. */
  #moving = false;
  #receiving: Arrival | undefined;
  #received: Received | undefined;
  /** Of the snapshot that the core has just installed. */
  #installedStore: StateMachine | undefined;
  /** There are files that came in vain. */
  #hasWaste = false;
  #retaining = false;
  #retryAtMs = 0;
  #tickedAtMs = 0;

  constructor(
    replica: ReplicaView,
    context: ReplicaContext,
    ports: SnapshotPorts,
    marker: SnapshotMarker | undefined,
  ) {
    this.#replica = replica;
    this.#context = context;
    this.#ports = ports;
    this.#transfers = new SnapshotTransfers(replica, context, ports);
    this.#index = marker?.meta.lastIncludedIndex ?? 0;
    this.#file = marker?.file ?? '';
  }

  get index(): LogIndex {
    return this.#index;
  }

  get #taken(): TakenSnapshot {
    return { index: this.#index, file: this.#file };
  }

  /** Whether files of this replica are being written, read or deleted. */
  get isBusy(): boolean {
    return this.#taking || this.#receiving !== undefined || this.#retaining;
  }

  /** One that a leader sends, until it is in; undefined: none. */
  get arriving(): ArrivingSnapshot | undefined {
    return this.#receiving?.arriving;
  }

  tick(): void {
    this.#tickedAtMs = this.#context.clock.nowMs();
    if (this.#received !== undefined) this.#dropUnwanted(this.#received);
    this.#deleteOld();
    this.#transfers.tick(this.#taken);
    this.#releaseLog();
    this.#serveWanted();
    if (this.#due()) this.#take();
    else if (this.#keepsOldLog()) this.#moveTail();
  }

  /**
   * Opens a snapshot that covers everything up to `index`, taken now unless there is one. Returns
   * how to give it up: `done` is not called after that.
   */
  whenCovers(index: LogIndex, done: SnapshotOpened): () => void {
    const wanted = { index, done };
    this.#wanted.add(wanted);
    return () => this.#wanted.delete(wanted);
  }

  /** The replica ends: nobody gets one any more. */
  rejectWanted(): void {
    const wanted = [...this.#wanted];
    this.#wanted.clear();
    const error = new Error('the replica on this node has ended');
    for (const { done } of wanted) done(error, undefined);
  }

  #serveWanted(): void {
    for (const wanted of this.#wanted) {
      if (wanted.index > this.#index || this.#file === '') continue;
      this.#wanted.delete(wanted);
      this.#ports.snapshots.open(this.#file, wanted.done);
    }
  }

  // ---- taking ----

  #due(): boolean {
    if (this.#taking || this.#ports.slot.busy) return false;
    if (this.#retaining || this.#received !== undefined) return false;
    if (this.#context.clock.nowMs() < this.#retryAtMs) return false;
    if (this.#replica.store.appliedIndex <= this.#index) return false;
    if (this.#holdsUpLog()) return true;
    if (this.#transfers.needSnapshot || this.#wanted.size > 0) return true;
    const trigger = Math.max(this.#context.config.snapshotTriggerBytes, this.#bytes);
    const spread = trigger * (0.9 + 0.2 * this.#ports.jitter);
    return this.#ports.wal.bytesSince(this.#replica.group) >= spread;
  }

  /** Its old entries fill the log, of all groups: idle ones would otherwise stop all writes. */
  #holdsUpLog(): boolean {
    const { state, diskBytes, diskBytesMax, pinning } = this.#ports.wal.status();
    if (pinning?.group !== this.#replica.group) return false;
    if (state === 'full') return true;
    return diskBytes > diskBytesMax * PINNED_SHARE_MAX && pinning.index > this.#index;
  }

  /** With what no snapshot can cover, since nothing commits it or it was not applied yet. */
  #keepsOldLog(): boolean {
    if (this.#moving || this.#taking || this.#replica.store.appliedIndex > this.#index)
      return false;
    const { diskBytes, diskBytesMax, pinning } = this.#ports.wal.status();
    if (pinning?.group !== this.#replica.group || pinning.index <= this.#index) return false;
    return diskBytes > diskBytesMax * PINNED_SHARE_MAX;
  }

  /**
   * Writes these entries again, where the log is now: a group that has lost its majority would
   * otherwise stop the others of this node (R49). All in one block, or a crash could lose some.
   */
  #moveTail(): void {
    const { group, replicaId, raft } = this.#replica;
    const entries = raft.unapplied();
    const nothing = { hardState: undefined, snapshot: undefined, tombstone: false };
    const records = { group, replicaId, entries, ...nothing };
    const { wal } = this.#ports;
    if (entries.length === 0 || wal.bytesOf(records) > wal.blockBytesMax) return;
    this.#moving = true;
    this.#context.commit.addRecords(this.#replica, records, () => {
      this.#moving = false;
    });
    this.#context.wake();
  }

  #take(): void {
    const { store, raft, group } = this.#replica;
    const index = store.appliedIndex;
    // R38: a snapshot never reaches above what is durable here.
    if (index > raft.status().persistedIndex) return;
    const meta = raft.snapshotMeta(index);
    this.#taking = true;
    this.#ports.slot.busy = true;
    const startedMs = this.#context.clock.nowMs();
    store.seal();
    const files = this.#paced(() => this.#hasTime, store.stats().bytes);
    writeSnapshot(files, store, group, meta, (error, file, bytes) => {
      if (error !== undefined) {
        this.#endTaking();
        this.#retryAtMs = this.#context.clock.nowMs() + RETRY_MS;
        this.#context.log.error('snapshot failed', { group, index, error: error.message });
        this.#observe('taken', startedMs, false);
        this.#transfers.notTaken(this.#taken);
        return;
      }
      const ms = Math.round(this.#context.clock.nowMs() - startedMs);
      this.#context.log.info('snapshot written', { group, index, bytes, ms });
      this.#observe('taken', startedMs, true);
      this.#mark(meta, file, bytes);
    });
  }

  /** Nobody waits for one but new replicas: no member, no backup, and not the log for room. */
  get #hasTime(): boolean {
    const { diskBytes, diskBytesMax } = this.#ports.wal.status();
    if (diskBytes > diskBytesMax * PINNED_SHARE_MAX) return false;
    return this.#wanted.size === 0 && (this.#transfers.haveTime || this.#cameAtLeisure);
  }

  #paced(hasTime: () => boolean, sizeBytes?: number): SnapshotFiles {
    const { scheduler, snapshots } = this.#ports;
    const { clock, config } = this.#context;
    const isThrottled = (): boolean => clock.nowMs() - this.#tickedAtMs < ENDED_MS && hasTime();
    return paced(snapshots, { clock, config, scheduler, isThrottled }, sizeBytes);
  }

  #endTaking(): void {
    this.#taking = false;
    this.#ports.slot.busy = false;
    this.#context.wake();
  }

  #mark(meta: SnapshotMeta, file: string, bytes: number): void {
    if (meta.lastIncludedIndex <= this.#index) {
      // One that was installed meanwhile is newer; `retain` collects the file.
      this.#endTaking();
      return;
    }
    const { group, replicaId } = this.#replica;
    const snapshot = { meta, file, replacesLog: false };
    const marker = { hardState: undefined, entries: [], snapshot, tombstone: false };
    this.#context.commit.addRecords(this.#replica, { group, replicaId, ...marker }, (counts) => {
      // First: the others of this node may take theirs, also if this replica ends here.
      this.#endTaking();
      // Not if a newer one was installed while this marker was being written.
      if (!counts || meta.lastIncludedIndex <= this.#index) return;
      this.#index = meta.lastIncludedIndex;
      this.#file = file;
      this.#bytes = bytes;
      this.#replica.raft.compact(meta.lastIncludedIndex);
    });
    this.#context.wake();
  }

  /** Once the marker is durable and the file was read back: the files before it go (R38). */
  #deleteOld(): void {
    const isVerified = this.#coveredIndex >= this.#index;
    if (this.#retaining || (isVerified && !this.#hasWaste)) return;
    // A file that no marker names yet must not be taken for one that may go.
    if (this.#taking || this.#receiving !== undefined || this.#received !== undefined) return;
    if (this.#replica.raft.status().persistedIndex < this.#index) return;
    this.#retaining = true;
    if (isVerified) this.#retain();
    else this.#verify(this.#index);
  }

  #verify(index: LogIndex): void {
    const files = this.#paced(() => this.#hasTime);
    verifySnapshot(files, this.#file, (error) => {
      if (error !== undefined) {
        this.#context.fail(this.#replica.group, error);
        return;
      }
      this.#coveredIndex = index;
      this.#cameAtLeisure = false;
      this.#releaseLog();
      this.#retain();
    });
  }

  #retain(): void {
    this.#hasWaste = false;
    const { group } = this.#replica;
    const files = this.#file === '' ? [] : [this.#file];
    this.#ports.snapshots.retain(group, files, (error) => {
      this.#retaining = false;
      if (error === undefined) return;
      this.#context.log.warn('old snapshots not deleted', { group, error: error.message });
    });
  }

  /** The log that a snapshot covers goes, but for what followers are served from (R6). */
  #releaseLog(): void {
    if (this.#releasedIndex >= this.#coveredIndex) return;
    const { group, raft, leads } = this.#replica;
    const progress = leads ? raft.status().progress : [];
    const { releaseIndex, givenUp } = retention(this.#coveredIndex, this.#ports.wal.status(), {
      progress,
      transfers: this.#transfers.keptFor(this.#taken),
      followerLogBytesMax: this.#context.config.followerLogBytesMax,
    });
    if (releaseIndex <= this.#releasedIndex) return;
    this.#releasedIndex = releaseIndex;
    this.#ports.wal.release(group, releaseIndex);
    if (givenUp.length === 0) return;
    this.#context.log.warn('the log is kept no longer for replicas far behind', { group, givenUp });
  }

  send(message: InstallSnapshotRequest): void {
    this.#transfers.add(message);
  }

  // ---- receiving ----

  /** `isThrottled`: the replica is new, and other groups of its node come first. */
  receive(
    message: InstallSnapshotRequest,
    { sizeBytes, isThrottled }: { readonly sizeBytes: number; readonly isThrottled: boolean },
    deliver: () => void,
  ): SnapshotSink | undefined {
    if (this.#receiving !== undefined || this.#retaining) return undefined;
    if (this.#received !== undefined) return undefined;
    const { group } = this.#replica;
    const meta = message.snapshot;
    const index = meta.lastIncludedIndex;
    const startedMs = this.#context.clock.nowMs();
    const { scheduler, snapshots: files } = this.#ports;
    // How fast it is written is up to its sender.
    const snapshots = { ...this.#paced(() => isThrottled), begin: files.begin.bind(files) };
    const ended = (result: ReceivedSnapshot | Error | undefined): void => {
      this.#receiving = undefined;
      this.#hasWaste = true;
      if (result === undefined) return;
      this.#observe('installed', startedMs, !(result instanceof Error));
      if (result instanceof Error) {
        const from = message.from;
        this.#context.log.warn('snapshot refused', { group, from, index, error: result.message });
        return;
      }
      this.#cameAtLeisure = isThrottled;
      this.#received = { meta, ...result, ticks: 0 };
      deliver();
    };
    this.#receiving = receiveSnapshot({ snapshots, scheduler, group, meta, sizeBytes, ended });
    return this.#receiving;
  }

  #dropUnwanted(received: Received): void {
    received.ticks += 1;
    if (received.ticks > RECEIVED_TICKS_MAX) this.#received = undefined;
  }

  installed(meta: SnapshotMeta): SnapshotMarker {
    const received = this.#received;
    if (received?.meta.lastIncludedIndex !== meta.lastIncludedIndex) {
      throw new Error('the core installed a snapshot that was not received');
    }
    this.#index = meta.lastIncludedIndex;
    this.#file = received.file;
    this.#installedStore = received.store;
    this.#received = undefined;
    const { group } = this.#replica;
    this.#context.log.info('snapshot installed', { group, index: meta.lastIncludedIndex });
    return { meta, file: received.file, replacesLog: true };
  }

  takeInstalled(): StateMachine {
    const store = this.#installedStore;
    if (store === undefined) throw new Error('no snapshot was installed');
    this.#installedStore = undefined;
    return store;
  }

  #observe(kind: SnapshotKind, startedMs: number, ok: boolean): void {
    this.#context.observer?.snapshot(kind, this.#context.clock.nowMs() - startedMs, ok);
  }
}
