/**
 * Manages one replica's snapshots: when to take one, receiving one from the leader, and compacting
 * the log and deleting old files afterwards. See docs/internals/store.md#snapshots.
 */

import type { Entry, InstallSnapshotRequest, LogIndex, ReplicaId, SnapshotMeta } from '@cashe/raft';
import type { StateMachine } from '@cashe/store';
import type { CommitClient } from '../context/group-commit.js';
import type { ReplicaContext, ReplicaSnapshots, ReplicaView } from '../context/replica-context.js';
import type { SnapshotSink } from '../ports.js';
import type { SnapshotMarker, SnapshotReader } from '../storage-ports.js';
import type { SnapshotHistory, SnapshotKind } from '../telemetry/observer.js';
import type { Work } from '../telemetry/progress.js';
import { snapshotBudget } from './budget.js';
import { type InstallingReplica, SnapshotInstall } from './install.js';
import { isWorthSnapshot, retention } from './log-retention.js';
import type { RebuildPorts } from './rebuild.js';
import type { SnapshotLock } from './snapshot-lock.js';
import { type SnapshotFiles, throttled } from './throttle.js';
import { SnapshotTransfers, type TakenSnapshot, type TransferCallbacks } from './transfers.js';
import { type SnapshotWrite, verifySnapshot, writeSnapshot } from './write.js';

type Owner = CommitClient &
  InstallingReplica &
  ReplicaView<'compact' | 'reportNoSnapshot' | 'reportSnapshot' | 'snapshotMeta' | 'unapplied'>;

type Context = TransferCallbacks &
  Pick<
    ReplicaContext,
    'clock' | 'commit' | 'config' | 'fail' | 'log' | 'members' | 'observer' | 'transport' | 'wake'
  >;

export interface SnapshotPorts extends RebuildPorts {
  readonly lock: SnapshotLock;
  /** Between 0 and 1. Randomizes the trigger so that replicas do not all snapshot at once. */
  readonly jitter: number;
}

/** A pending request, such as a backup, for a snapshot that covers `index`. */
interface Wanted {
  readonly index: LogIndex;
  readonly done: SnapshotOpened;
  /** When the replica was last seen to lead. */
  ledAtMs?: number;
}

type SnapshotOpened = (error: Error | undefined, reader: SnapshotReader | undefined) => void;

/**
 * Above this fraction of the WAL size limit, the group that pins the oldest segment takes a
 * snapshot. The rest of the WAL is left for the writes that arrive meanwhile.
 */
const PINNED_FRACTION_MAX = 0.5;

/** Delay before retrying a snapshot that could not be written, for example on a full disk. */
const RETRY_MS = 1000;
/**
 * A failed snapshot that nobody needs any more is retried too, because only a success ends the
 * node's warning. Each attempt may fill the disk, so the pause is this many times as long as it.
 */
const PROBE_PAUSE_FACTOR = 30;
/** A deposed leader, whose disk may hang, has this long to finish the snapshot for a backup. */
const DEPOSED_MS = 10_000;
/** Each kind of failure is logged at most once in this time. */
const FAILURE_LOG_MS = 60_000;

/**
 * Throttling stops after this long without a tick: the replica may have stopped, and its files must
 * be released.
 */
const ENDED_MS = 200;

const superseded: Error = new Error('a backup needs a newer snapshot');

export class Snapshots implements ReplicaSnapshots {
  readonly install: SnapshotInstall;
  readonly #replica: Owner;
  readonly #context: Context;
  readonly #ports: SnapshotPorts;
  readonly #transfers: SnapshotTransfers;
  readonly #wanted: Set<Wanted> = new Set();
  #index: LogIndex;
  #file: string;
  #bytes: number;
  /** The index covered by the newest verified snapshot. */
  #coveredIndex: LogIndex = 0;
  #releasedIndex: LogIndex = 0;
  #taking = false;
  /** The index of the snapshot that is being taken, and whether it has the node's lock. */
  #takingIndex: LogIndex = 0;
  #hasLock = false;
  #isVerifying = false;
  #write: SnapshotWrite | undefined;
  /** Lets the replica apply entries again (see `admits`). */
  readonly #onResume: () => void;
  /** The file that the state was restored from, which has thus been verified. */
  #restoredFile: string;
  /** Whether the unapplied entries are being rewritten to a newer WAL segment (see `#moveTail`). */
  #moving = false;
  /** The state machine of the snapshot that the core has just installed. */
  #installedStore: StateMachine | undefined;
  /** Whether there may be unused snapshot files to delete. */
  #hasUnusedFiles = false;
  #retaining = false;
  #retryAtMs = 0;
  #probeAtMs = 0;
  #failureText = '';
  readonly #failures = new Map<string, { total: number; quietUntilMs: number }>();
  #tickedAtMs = 0;
  #takingSinceMs = 0;
  #takenCount = 0;
  #failuresInARow = 0;
  #lastTaken: SnapshotHistory['last'];

  constructor(
    replica: Owner,
    context: Context,
    ports: SnapshotPorts,
    marker: SnapshotMarker | undefined,
    snapshotBytes: number,
    onResume: () => void,
  ) {
    this.#onResume = onResume;
    this.#replica = replica;
    this.#context = context;
    this.#ports = ports;
    this.#transfers = new SnapshotTransfers(replica, context, ports);
    this.#index = marker?.meta.lastIncludedIndex ?? 0;
    this.#file = marker?.file ?? '';
    this.#bytes = snapshotBytes;
    this.#restoredFile = this.#file;
    this.install = new SnapshotInstall(replica, context, ports);
  }

  get index(): LogIndex {
    return this.#index;
  }

  get history(): SnapshotHistory {
    return {
      count: this.#takenCount,
      sentCount: this.#transfers.count,
      failuresInARow: this.#failuresInARow,
      last: this.#lastTaken,
      runningMs: this.#taking ? this.#context.clock.nowMs() - this.#takingSinceMs : undefined,
      bytes: this.#bytes,
    };
  }

  get #taken(): TakenSnapshot {
    return { index: this.#index, file: this.#file };
  }

  /** Whether files of this replica are being written, read or deleted. */
  get isBusy(): boolean {
    return this.#taking || this.install.isActive || this.#retaining;
  }

  tick(): void {
    this.#tickedAtMs = this.#context.clock.nowMs();
    this.#write?.tick();
    this.#deleteOld();
    this.#transfers.tick(this.#taken);
    this.#releaseLog();
    this.#serveWanted();
    if (this.#due()) this.#take();
    else if (this.#keepsOldLog()) this.#moveTail();
  }

  /**
   * Opens a snapshot that covers `index`, taking one if necessary. Returns a cancel function, after
   * which `done` is not called. It gets an error if the snapshot cannot be written.
   */
  whenCovers(index: LogIndex, done: SnapshotOpened): () => void {
    const wanted = { index, done };
    this.#wanted.add(wanted);
    return () => this.#wanted.delete(wanted);
  }

  /**
   * Starts a snapshot at once, even beside another shard's, unless one covers `index` or is going
   * to. An older one in progress is given up. Returns false if the caller must try again.
   */
  takeNow(index: LogIndex): boolean {
    const covers = (): boolean => (this.#taking ? this.#takingIndex : this.#index) >= index;
    if (covers()) return true;
    this.#write?.cancel(superseded);
    const isDeleting = this.#retaining && !this.#isVerifying;
    if (!this.#taking && !isDeleting && !this.install.isActive) this.#take();
    return covers();
  }

  /** Fails all pending snapshot requests, because the replica is stopping. */
  rejectWanted(): void {
    const wanted = [...this.#wanted];
    this.#wanted.clear();
    const error = new Error('the replica on this node has stopped');
    for (const { done } of wanted) done(error, undefined);
  }

  #serveWanted(): void {
    for (const wanted of this.#wanted) {
      const isCovered = wanted.index <= this.#index && this.#file !== '';
      const obstacle = isCovered ? undefined : this.#obstacleTo(wanted);
      if (!isCovered && obstacle === undefined) continue;
      this.#wanted.delete(wanted);
      if (isCovered) this.#ports.snapshots.open(this.#file, wanted.done);
      else wanted.done(new Error(obstacle), undefined);
    }
  }

  /** Returns why a request should wait no longer. */
  #obstacleTo(wanted: Wanted): string | undefined {
    const { group, leads } = this.#replica;
    const nowMs = this.#context.clock.nowMs();
    if (nowMs < this.#retryAtMs && !this.#taking) {
      return `the leader of shard ${group} cannot write one: ${this.#failureText}`;
    }
    if (leads) wanted.ledAtMs = nowMs;
    const isDeposed = nowMs - (wanted.ledAtMs ?? nowMs) >= DEPOSED_MS;
    return isDeposed ? `the leader of shard ${group} changed before it had written one` : undefined;
  }

  // ---- taking ----

  /** Whether the entry may be applied now. If not, `onResume` is called when it may. */
  admits({ data }: Entry): boolean {
    if (this.#write?.admitsEntry() === false) return false;
    this.#ports.lock.countApplied(data.length);
    return true;
  }

  #due(): boolean {
    if (this.#taking || this.#ports.lock.isHeld) return false;
    if (this.#retaining || this.install.isActive) return false;
    if (this.#context.clock.nowMs() < this.#retryAtMs) return false;
    if (this.#replica.store.appliedIndex <= this.#index) return false;
    if (this.#holdsUpLog()) return true;
    if (this.#transfers.needSnapshot || this.#wanted.size > 0) return true;
    if (this.#failuresInARow > 0 && this.#context.clock.nowMs() >= this.#probeAtMs) return true;
    const trigger = Math.max(this.#context.config.snapshotTriggerBytes, this.#bytes);
    const spread = trigger * (0.9 + 0.2 * this.#ports.jitter);
    return this.#ports.wal.bytesSince(this.#replica.group) >= spread;
  }

  /**
   * Whether the WAL is filling up and this group's old entries keep its oldest segment from being
   * deleted. Without a snapshot, an idle group would eventually block all writes.
   */
  #holdsUpLog(): boolean {
    const { state, diskBytes, diskBytesMax, pinning } = this.#ports.wal.status();
    if (pinning?.group !== this.#replica.group) return false;
    if (state === 'full') return true;
    if (pinning.index <= this.#index) return false;
    if (diskBytes > diskBytesMax * PINNED_FRACTION_MAX) return true;
    const { bytes } = this.#replica.store.stats();
    return isWorthSnapshot(diskBytes, bytes, this.#context.config.snapshotTriggerBytes);
  }

  /**
   * Whether the WAL is filling up and its oldest segment is kept only by entries that this group
   * has not applied yet, which no snapshot can cover.
   */
  #keepsOldLog(): boolean {
    if (this.#moving || this.#taking || this.#replica.store.appliedIndex > this.#index)
      return false;
    const { diskBytes, diskBytesMax, pinning } = this.#ports.wal.status();
    if (pinning?.group !== this.#replica.group || pinning.index <= this.#index) return false;
    return diskBytes > diskBytesMax * PINNED_FRACTION_MAX;
  }

  /**
   * Appends the unapplied entries to the WAL again, so that the old segments that hold them can be
   * deleted. Otherwise a group that has lost its quorum would block the node's other groups. They
   * must fit one block, or a crash could lose some.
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

  /** These failures repeat with every retry until an operator fixes their cause. */
  #logFailure(level: 'error' | 'warn', message: string, fields: object): void {
    const { clock, log } = this.#context;
    const failures = this.#failures.get(message) ?? { total: 0, quietUntilMs: 0 };
    this.#failures.set(message, failures);
    failures.total += 1;
    if (failures.total > 1 && clock.nowMs() < failures.quietUntilMs) return;
    failures.quietUntilMs = clock.nowMs() + FAILURE_LOG_MS;
    log[level](message, { group: this.#replica.group, ...fields, total: failures.total });
  }

  #take(): void {
    const { store, raft, group } = this.#replica;
    const index = store.appliedIndex;
    // The entries need not be durable yet, and under steady writes never all are on a disk that is
    // slower than the quorum's. The snapshot counts only once its marker is, which follows them in
    // the WAL.
    const meta = raft.snapshotMeta(index);
    this.#taking = true;
    this.#takingIndex = index;
    this.#hasLock = this.#ports.lock.tryAcquire();
    const startedMs = this.#context.clock.nowMs();
    this.#takingSinceMs = startedMs;
    const done = (error: Error | undefined, file: string, bytes: number): void => {
      this.#write = undefined;
      if (error !== undefined) {
        this.#endTaking();
        if (error === superseded) return;
        const nowMs = this.#context.clock.nowMs();
        this.#retryAtMs = nowMs + RETRY_MS;
        this.#probeAtMs = nowMs + PROBE_PAUSE_FACTOR * (nowMs - startedMs);
        this.#failureText = error.message;
        this.#logFailure('error', 'snapshot failed', { index, error: error.message });
        this.#observe('taken', startedMs, false);
        this.#failuresInARow += 1;
        this.#transfers.notTaken(this.#taken);
        return;
      }
      const ms = Math.round(this.#context.clock.nowMs() - startedMs);
      this.#context.log.info('snapshot written', { group, index, bytes, ms });
      this.#observe('taken', startedMs, true);
      this.#takenCount += 1;
      this.#failuresInARow = 0;
      this.#lastTaken = { wallMs: this.#context.clock.wallMs(), durationMs: ms };
      this.#mark(meta, file, bytes);
    };
    const mayThrottle = (): boolean => this.#mayThrottle && this.#write?.isUrgent !== true;
    this.#write = writeSnapshot({
      files: this.#throttled(mayThrottle, store.stats().bytes),
      store,
      group,
      meta,
      budget: snapshotBudget(store, this.#context),
      appliedBytes: () => this.#ports.lock.appliedBytes,
      resume: () => {
        this.#onResume();
        this.#context.wake();
      },
      done,
    });
  }

  /**
   * Whether snapshot work may be throttled: only new replicas are waiting for it, no backup is, and
   * the WAL is not filling up.
   */
  get #mayThrottle(): boolean {
    const { diskBytes, diskBytesMax } = this.#ports.wal.status();
    if (diskBytes > diskBytesMax * PINNED_FRACTION_MAX) return false;
    return this.#wanted.size === 0 && this.#transfers.mayThrottle;
  }

  #throttled(hasTime: () => boolean, sizeBytes?: number): SnapshotFiles {
    const { scheduler, snapshots } = this.#ports;
    const { clock, config } = this.#context;
    const isThrottled = (): boolean => clock.nowMs() - this.#tickedAtMs < ENDED_MS && hasTime();
    return throttled(snapshots, { clock, config, scheduler, isThrottled }, sizeBytes);
  }

  #endTaking(): void {
    this.#taking = false;
    if (this.#hasLock) this.#ports.lock.release();
    this.#context.wake();
  }

  #mark(meta: SnapshotMeta, file: string, bytes: number): void {
    if (meta.lastIncludedIndex <= this.#index) {
      // A newer snapshot was installed meanwhile. `retain` deletes this file later.
      this.#endTaking();
      return;
    }
    const { group, replicaId } = this.#replica;
    const snapshot = { meta, file, replacesLog: false };
    const marker = { hardState: undefined, entries: [], snapshot, tombstone: false };
    this.#context.commit.addRecords(this.#replica, { group, replicaId, ...marker }, (counts) => {
      // Release the node-wide snapshot lock first, even if this replica has stopped.
      this.#endTaking();
      // Skip if a newer snapshot was installed while this marker was being written.
      if (!counts || meta.lastIncludedIndex <= this.#index) return;
      this.#index = meta.lastIncludedIndex;
      this.#file = file;
      this.#bytes = bytes;
      this.#replica.raft.compact(meta.lastIncludedIndex);
    });
    this.#context.wake();
  }

  /** Deletes older snapshot files, once the new marker is durable and the new file is verified. */
  #deleteOld(): void {
    const isVerified = this.#coveredIndex >= this.#index;
    if (this.#retaining || (isVerified && !this.#hasUnusedFiles)) return;
    // A snapshot that is being written or received is not recorded in the WAL yet. Wait, so that
    // its file is not deleted as obsolete.
    if (this.#taking || this.install.isActive) return;
    if (this.#replica.raft.status().persistedIndex < this.#index) return;
    this.#retaining = true;
    if (isVerified) this.#retain();
    else if (this.#file === this.#restoredFile) this.#verified(this.#index);
    else this.#verify(this.#index);
  }

  #verify(index: LogIndex): void {
    const files = this.#throttled(() => this.#mayThrottle);
    this.#isVerifying = true;
    verifySnapshot(files, this.#file, (error) => {
      this.#isVerifying = false;
      if (error === undefined) this.#verified(index);
      else this.#context.fail(this.#replica.group, error);
    });
  }

  #verified(index: LogIndex): void {
    this.#coveredIndex = index;
    this.#releaseLog();
    // `takeNow` may have begun a file since. Nothing is deleted until that is verified too.
    if (this.#taking || this.#index > index) {
      this.#retaining = false;
      this.#hasUnusedFiles = true;
    } else {
      this.#retain();
    }
  }

  #retain(): void {
    this.#hasUnusedFiles = false;
    const { group } = this.#replica;
    const files = this.#file === '' ? [] : [this.#file];
    this.#ports.snapshots.retain(group, files, (error) => {
      this.#retaining = false;
      if (error === undefined) return;
      this.#logFailure('warn', 'failed to delete old snapshots', { error: error.message });
    });
  }

  /** Compacts the log that a snapshot covers, except for entries retained for lagging followers. */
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
    this.#context.log.warn('log retention limit reached for lagging replicas', { group, givenUp });
  }

  send(message: InstallSnapshotRequest): void {
    this.#transfers.add(message, this.#taken);
  }

  isSending(to: ReplicaId): boolean {
    return this.#transfers.isSending(to);
  }

  // ---- receiving ----

  /**
   * Starts receiving a snapshot, or returns undefined if busy. `isThrottled` is true for a new
   * replica, which yields to the other groups on its node.
   */
  receive(
    message: InstallSnapshotRequest,
    { sizeBytes, isThrottled }: { readonly sizeBytes: number; readonly isThrottled: boolean },
    deliver: () => void,
  ): SnapshotSink | undefined {
    if (this.install.isActive || this.#retaining) return undefined;
    const startedMs = this.#context.clock.nowMs();
    const ended = (result: Error | boolean): void => {
      this.#hasUnusedFiles = true;
      if (result !== false) this.#observe('installed', startedMs, result === true);
      if (!(result instanceof Error)) return;
      const { from, snapshot } = message;
      const fields = { from, index: snapshot.lastIncludedIndex, error: result.message };
      this.#logFailure('warn', 'snapshot refused', fields);
    };
    const files = this.#throttled(() => isThrottled);
    return this.install.receive({ message, sizeBytes, files, isThrottled, deliver, ended });
  }

  /** What a replica, this one or another, is waiting for. */
  get work(): Work | undefined {
    if (!this.#taking || !this.#transfers.needSnapshot) return this.install.work;
    const done = this.#replica.store.snapshotProgress;
    return { step: 'writing a snapshot for a replica', done, total: 1 };
  }

  stepInstall(): void {
    this.install.step(this.#taking);
  }

  installed(meta: SnapshotMeta): SnapshotMarker {
    const { file, bytes, store } = this.install.installed(meta);
    this.#index = meta.lastIncludedIndex;
    this.#file = file;
    this.#bytes = bytes;
    this.#restoredFile = file;
    this.#installedStore = store;
    this.#failuresInARow = 0;
    const { group } = this.#replica;
    this.#context.log.info('snapshot installed', { group, index: meta.lastIncludedIndex });
    return { meta, file, replacesLog: true };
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
