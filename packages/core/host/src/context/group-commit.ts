/**
 * Group commit: combines the WAL writes of all replicas, with one write in flight at a time. Raft
 * Readys that arrive during a write join the next one. When a write is durable, each replica is
 * notified of its Readys in that write.
 */
import { transferMs } from '@cashe/codec';
import type { Entry } from '@cashe/raft';
import type { GroupRecords, Wal } from '../storage-ports.js';
import type { HostObserver } from '../telemetry/observer.js';

/** The part of a replica that group commit uses. */
export interface CommitClient {
  readonly group: number;
  /** Called when every Raft Ready up to `number` is durable in the WAL. */
  durable(number: number): void;
}

interface Pending {
  /** Undefined if the records belong to no running replica. */
  readonly client: CommitClient | undefined;
  readonly records: GroupRecords;
  /**
   * The sequence number of the Raft Ready that becomes durable with these records, or 0 if none
   * does.
   */
  readonly number: number;
  readonly done: RecordsDone | undefined;
}

/** Called with true once the records are durable, or with false if their replica stopped first. */
type RecordsDone = (counts: boolean) => void;

/** Enough writes that one outlier does not move their median. */
const DURATIONS_KEPT = 15;
/** A node that lacks CPU time needs several loop iterations to notice that a write has ended. */
const STALL_CHECKS_MIN = 8;

export class GroupCommit {
  readonly #durationsMs: number[] = [];
  #writeCount = 0;
  readonly #wal: Wal;
  readonly #nowMs: () => number;
  readonly #onDurable: () => void;
  readonly #onFailed: (error: Error) => void;
  readonly #observer: HostObserver | undefined;
  #pending: Pending[] = [];
  #inFlight: Pending[] = [];
  #completed: Pending[] = [];
  #sinceMs = 0;
  /** Record bytes of the write in flight. */
  #inFlightBytes = 0;
  #stallChecks = 0;
  #failed = false;
  /** Stopped replicas. Their records are no longer written. */
  readonly #ended: WeakSet<CommitClient> = new WeakSet();
  #onIdle: (() => void) | undefined;

  constructor(options: {
    readonly wal: Wal;
    readonly nowMs: () => number;
    /** Called when a write has become durable, to wake the main loop. */
    readonly onDurable: () => void;
    /** Called when a write or fsync has failed. The node must stop. */
    readonly onFailed: (error: Error) => void;
    readonly observer?: HostObserver | undefined;
  }) {
    this.#wal = options.wal;
    this.#nowMs = options.nowMs;
    this.#onDurable = options.onDurable;
    this.#onFailed = options.onFailed;
    this.#observer = options.observer;
  }

  /** How long the in-flight write has been waiting for its fsync. */
  waitingMs(): number {
    return this.#inFlight.length === 0 ? 0 : this.#nowMs() - this.#sinceMs;
  }

  /** The median duration of the latest writes, and the number of all writes. */
  recentWrites(): { readonly medianMs: number; readonly count: number } {
    const sorted = this.#durationsMs.toSorted((a, b) => a - b);
    return { medianMs: sorted[(sorted.length - 1) >> 1] ?? 0, count: this.#writeCount };
  }

  /** Whether the in-flight write has taken `syncMs` longer than a slow disk needs for its bytes. */
  isOverdue(syncMs: number): boolean {
    return this.waitingMs() > syncMs + transferMs(this.#inFlightBytes);
  }

  /** Called at each tick. Returns whether the write is overdue through the disk's fault. */
  checkForStall(syncMs: number): boolean {
    return ++this.#stallChecks >= STALL_CHECKS_MIN && this.isOverdue(syncMs);
  }

  /**
   * Whether the write is overdue even for this disk. After two slow writes in a row, the disk is
   * known to be slow, and the next write gets twice their time in addition.
   */
  isHung(syncMs: number): boolean {
    const before = (back: number): number =>
      this.#durationsMs[(this.#writeCount - back) % DURATIONS_KEPT] ?? 0;
    return this.isOverdue(syncMs + 2 * Math.min(before(1), before(2)));
  }

  /** Leaves out time in which the event loop was blocked, and so could not see a write complete. */
  excuse(ms: number): void {
    this.#sinceMs = Math.min(this.#sinceMs + ms, this.#nowMs());
  }

  /** Whether `flush` would start a write. */
  get isDue(): boolean {
    return !this.#failed && this.#inFlight.length === 0 && this.#pending.length > 0;
  }

  get idle(): boolean {
    return this.#inFlight.length === 0 && this.#pending.length === 0;
  }

  /**
   * Queues the records of `client`'s Ready `number`. Records larger than a WAL block are split into
   * ordered chunks, and the Ready is durable only when the last one is.
   */
  add(client: CommitClient, records: GroupRecords, number: number): void {
    const chunks = this.#splitIntoBlocks(records);
    for (const [i, chunk] of chunks.entries()) {
      const last = i === chunks.length - 1;
      this.#pending.push({ client, records: chunk, number: last ? number : 0, done: undefined });
    }
  }

  /**
   * Splits records into blocks. The new commit index goes in the last chunk. Otherwise a restart
   * between two chunks could treat the old entries that these replace as committed.
   */
  #splitIntoBlocks(records: GroupRecords): readonly GroupRecords[] {
    const { hardState, entries } = records;
    const first = entries[0];
    if (first === undefined || this.#wal.bytesOf(records) <= this.#wal.blockBytesMax) {
      return [records];
    }
    const commitIndex = Math.min(hardState?.commitIndex ?? 0, first.index - 1);
    const earlier = hardState && { ...hardState, commitIndex };
    const chunks: GroupRecords[] = [{ ...records, hardState: earlier, entries: [] }];
    const rest = { ...records, hardState: undefined, snapshot: undefined };
    const last = { ...rest, hardState };
    let chunk: Entry[] = [];
    let bytes = this.#wal.bytesOf({ ...last, entries: [] });
    for (const entry of entries) {
      const size = this.#wal.bytesOf({ ...rest, entries: [entry] });
      if (chunk.length > 0 && bytes + size > this.#wal.blockBytesMax) {
        chunks.push({ ...rest, entries: chunk });
        chunk = [];
        bytes = this.#wal.bytesOf({ ...last, entries: [] });
      }
      chunk.push(entry);
      bytes += size;
    }
    chunks.push({ ...last, entries: chunk });
    return chunks;
  }

  /**
   * Queues records outside any Ready, such as a local snapshot's marker or a tombstone. A stopped
   * replica's records are not written, but `done` is still called.
   */
  addRecords(client: CommitClient | undefined, records: GroupRecords, done: RecordsDone): void {
    if (client !== undefined && this.#ended.has(client)) done(false);
    else this.#pending.push({ client, records, number: 0, done });
  }

  /**
   * Notifies replicas of completed writes, at the start of a main loop iteration. `notify` runs
   * each notification.
   */
  deliver(notify: (group: number, step: () => void) => void): void {
    const completed = this.#completed;
    if (completed.length === 0) return;
    this.#completed = [];
    for (const { client, number, done } of completed) {
      if (client === undefined || this.#ended.has(client)) {
        done?.(client === undefined);
        continue;
      }
      notify(client.group, () => {
        if (number > 0) client.durable(number);
        done?.(true);
      });
    }
  }

  /** Discards a stopped replica's queued records. A write already in flight still completes. */
  forget(client: CommitClient): void {
    this.#ended.add(client);
    const dropped = this.#pending.filter((pending) => pending.client === client);
    this.#pending = this.#pending.filter((pending) => pending.client !== client);
    for (const { done } of dropped) done?.(false);
  }

  /**
   * Calls `run` once no write is in flight. Use only after the host has stopped, so that no write
   * follows.
   */
  whenIdle(run: () => void): void {
    if (this.#inFlight.length === 0) run();
    else this.#onIdle = run;
  }

  /** Starts the next write, of about one block, unless one is in flight. */
  flush(): void {
    if (!this.isDue) return;
    let bytes = 0;
    let count = 0;
    for (const chunk of this.#pending) {
      const chunkBytes = this.#wal.bytesOf(chunk.records);
      if (count > 0 && bytes + chunkBytes > this.#wal.blockBytesMax) break;
      bytes += chunkBytes;
      count += 1;
    }
    this.#inFlightBytes = bytes;
    this.#stallChecks = 0;
    this.#inFlight = this.#pending.splice(0, count);
    this.#sinceMs = this.#nowMs();
    const records = this.#inFlight.map((chunk) => chunk.records);
    try {
      this.#wal.append(records, (error) => this.#written(error));
    } catch (error) {
      // The WAL rejected the records as invalid. Nothing was written, and no further write is
      // attempted.
      this.#inFlight = [];
      this.#failed = true;
      throw error;
    }
  }

  #written(error: Error | undefined): void {
    const written = this.#inFlight;
    this.#inFlight = [];
    this.#onIdle?.();
    if (error !== undefined) {
      this.#failed = true;
      this.#onFailed(error);
      return;
    }
    for (const chunk of written) this.#completed.push(chunk);
    this.#durationsMs[this.#writeCount++ % DURATIONS_KEPT] = this.#nowMs() - this.#sinceMs;
    if (this.#observer !== undefined) this.#observe(this.#observer, written);
    this.#onDurable();
  }

  #observe(observer: HostObserver, written: readonly Pending[]): void {
    let entryCount = 0;
    for (const { records } of written) entryCount += records.entries.length;
    observer.blockWritten(this.#nowMs() - this.#sinceMs, this.#inFlightBytes, entryCount);
  }
}
