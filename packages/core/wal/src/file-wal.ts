/**
 * The on-disk write-ahead log (WAL), shared by all Raft groups of a node. Each append is one block,
 * one write and one fdatasync, and a block is written only after the previous block is synced.
 * Preallocating the next segment, reading entries back and deleting segments that snapshots cover
 * all run concurrently with appends. See docs/internals/consensus.md#durability.
 */

import type {
  Clock,
  EntriesDone,
  GroupLog,
  GroupRecords,
  Pinning,
  Scheduler,
  StorageDone,
  Wal,
  WalError,
  WalState,
  WalStatus,
} from '@cashe/host';
import type { LogIndex } from '@cashe/raft';
import {
  BLOCK_HEADER_BYTES,
  type BlockHeader,
  blockBytes,
  SALT_BYTES,
  sealBlock,
} from './block.js';
import { ByteWriter } from './bytes.js';
import type { Directory } from './disk.js';
import { EntryReader } from './entry-reader.js';
import { assert } from './errors.js';
import type { Groups } from './groups.js';
import { encodeRecords, recordBytes } from './records.js';
import type { RecoveredLog } from './recovery.js';
import { retire, type Segment } from './segment.js';
import { SegmentDeleter } from './segment-deleter.js';
import { SegmentPreparer } from './segment-preparer.js';

const BUFFER_BYTES_MIN = 64 * 1024;

export interface WalEnvironment {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Returns unpredictable bytes. Only the simulator uses a seeded generator. */
  random(bytes: number): Uint8Array;
}

export interface WalSizes {
  /** The size of a new segment. `openWal` raises it to hold a checkpoint plus the largest block. */
  readonly segmentBytes: number;
  readonly blockBytesMax: number;
  /** The limit on the WAL's size on disk. Above it, the caller must stop appending entries. */
  readonly walBytesMax: number;
  /** If set, the limit grows beyond `walBytesMax` to this multiple of the node's data. */
  readonly walBytesPerDataByte?: number;
}

export class FileWal implements Wal {
  readonly blockBytesMax: number;
  readonly #environment: WalEnvironment;
  readonly #sizes: WalSizes;
  readonly #groups: Groups;
  readonly #segments: Segment[];
  readonly #directory: Directory;
  /**
   * Blocks are encoded into this. It never shrinks: the sync thread shares it, and rarely collects
   * garbage, so replaced buffers would pile up.
   */
  #buffer: Uint8Array = new Uint8Array(0);
  readonly #preparer: SegmentPreparer;
  readonly #deleter: SegmentDeleter;
  readonly #reader: EntryReader;
  #prepared: Segment | undefined;
  #bytesMax: number;
  #endOffset: number;
  #lastNumber: number;
  #outstanding: StorageDone | undefined = undefined;
  /** Resumes the pending append when the next segment is ready. */
  #onPrepared: (() => void) | undefined = undefined;
  #failure: WalError | undefined = undefined;
  #closed = false;

  /** Do not call this directly. Use `openWal`. */
  constructor(
    directory: Directory,
    recovered: RecoveredLog,
    sizes: WalSizes,
    environment: WalEnvironment,
  ) {
    this.#environment = environment;
    this.#sizes = sizes;
    this.#bytesMax = sizes.walBytesMax;
    this.blockBytesMax = sizes.blockBytesMax;
    this.#groups = recovered.groups;
    this.#segments = [...recovered.segments];
    this.#prepared = recovered.prepared;
    this.#endOffset = recovered.endOffset;
    this.#lastNumber = recovered.lastNumber;
    this.#directory = directory;
    this.#preparer = new SegmentPreparer(directory, environment.scheduler, sizes.segmentBytes);
    this.#deleter = new SegmentDeleter(directory, (error) => this.#fail(error));
    this.#reader = new EntryReader(this.#groups, this.#segments, environment.scheduler);
  }

  /** Must be called first. Creates the first segment if needed and preallocates the next. */
  start(done: StorageDone): void {
    const isEmpty = this.#segments.length === 0;
    // A new WAL fails on a full disk instead of waiting for space, because a node that is still
    // starting cannot report why it is stuck.
    this.#prepareNext({ isFirst: isEmpty });
    if (!isEmpty) {
      this.#environment.scheduler.defer(() => done(this.#failure));
      return;
    }
    this.#outstanding = done;
    this.#rollOver(() => this.#settle(undefined));
  }

  append(records: readonly GroupRecords[], done: StorageDone): void {
    assert(this.#outstanding === undefined, 'one append at a time');
    assert(!this.#closed, 'the log is open');
    if (this.#failure !== undefined) {
      this.#environment.scheduler.defer(() => done(this.#failure));
      return;
    }
    let payloadBytes = 0;
    const appendError = this.#groups.appendError(records);
    assert(appendError === undefined, appendError ?? '');
    for (const one of records) payloadBytes += recordBytes(one);
    assert(payloadBytes <= this.blockBytesMax, 'the records fit a block');
    this.#outstanding = done;
    const bytes = blockBytes(payloadBytes);
    const fits = this.#endOffset + bytes <= this.#current().bytes;
    if (fits) this.#writeRecords(records, payloadBytes);
    else this.#rollOver(() => this.#writeRecords(records, payloadBytes));
  }

  bytesOf(records: GroupRecords): number {
    return recordBytes(records);
  }

  release(group: number, index: LogIndex): void {
    const tracked = this.#groups.get(group);
    if (tracked === undefined || this.#failure !== undefined || this.#closed) return;
    if (tracked.release(index)) this.#deleteReleased();
  }

  bytesSince(group: number): number {
    return this.#groups.get(group)?.bytesSinceSnapshot ?? 0;
  }

  bytesThrough(group: number, index: LogIndex): number {
    return this.#groups.get(group)?.positionOf(index) ?? 0;
  }

  fitTo(dataBytes: number): void {
    const { walBytesMax, walBytesPerDataByte = 0 } = this.#sizes;
    const wanted = Math.max(walBytesMax, Math.ceil(dataBytes * walBytesPerDataByte));
    // After a large deletion the limit stays well above the log, so that writes do not wait.
    const kept =
      wanted < this.#bytesMax ? Math.min(this.#bytesMax, 2 * this.status().diskBytes) : 0;
    this.#bytesMax = Math.max(wanted, kept);
  }

  readEntries(group: number, fromIndex: LogIndex, bytesMax: number, done: EntriesDone): void {
    assert(!this.#closed, 'the log is open');
    this.#reader.read(group, fromIndex, bytesMax, done);
  }

  groupLog(group: number): GroupLog | undefined {
    return this.#groups.get(group)?.view();
  }

  groupLogs(): readonly GroupLog[] {
    return Array.from(this.#groups.all(), (tracked) => tracked.view());
  }

  status(): WalStatus {
    let diskBytes = this.#prepared?.bytes ?? 0;
    for (const segment of this.#segments) diskBytes += segment.bytes;
    return {
      state: this.#state(diskBytes),
      diskBytes,
      diskBytesMax: this.#bytesMax,
      segmentCount: this.#segments.length,
      pinning: this.#segments.length > 1 ? this.#pinning() : undefined,
    };
  }

  close(done: StorageDone): void {
    assert(this.#outstanding === undefined && !this.#closed, 'no append is outstanding');
    this.#closed = true;
    this.#preparer.stop((stopError) => {
      this.#deleter.stop(() => {
        const open = this.#prepared === undefined ? [] : [this.#prepared];
        closeAll([...this.#segments, ...open], stopError, done);
      });
    });
  }

  #state(diskBytes: number): WalState {
    if (this.#failure !== undefined) return 'failed';
    if (this.#preparer.waitingForSpace) return 'waitingForSpace';
    return diskBytes > this.#bytesMax ? 'full' : 'ready';
  }

  #current(): Segment {
    const segment = this.#segments.at(-1);
    assert(segment !== undefined, 'a started log has a segment');
    return segment;
  }

  #writeRecords(records: readonly GroupRecords[], payloadBytes: number): void {
    const segment = this.#current();
    const offset = this.#endOffset;
    const wallTimeMs = Math.max(0, Math.floor(this.#environment.clock.wallMs()));
    const encode = (writer: ByteWriter): void => {
      for (const one of records) encodeRecords(writer, one);
    };
    const header = { payloadBytes, wallTimeMs, checkpoint: false };
    this.#writeBlock(segment, offset, header, encode, () => {
      const location = { segment: segment.sequence, offset };
      for (const one of records) this.#groups.follow(one, location, wallTimeMs);
      // The entries of a removed replica no longer keep their segments from being deleted.
      if (records.some((one) => one.tombstone)) this.#deleteReleased();
      this.#settle(undefined);
    });
  }

  #writeBlock(
    segment: Segment,
    offset: number,
    { payloadBytes, wallTimeMs, checkpoint }: Omit<BlockHeader, 'salt' | 'number'>,
    encode: (writer: ByteWriter) => void,
    next: () => void,
  ): void {
    const total = blockBytes(payloadBytes);
    assert(offset + total <= segment.bytes, 'a block fits its segment');
    if (total > this.#buffer.length) this.#buffer = this.#directory.allocate(bufferSizeFor(total));
    const buffer = this.#buffer;
    const writer = new ByteWriter(buffer, BLOCK_HEADER_BYTES);
    encode(writer);
    assert(
      writer.offset === BLOCK_HEADER_BYTES + payloadBytes,
      'the payload has the precomputed size',
    );
    const number = this.#lastNumber + 1;
    const { salt } = segment;
    const block = sealBlock(buffer, { salt, number, wallTimeMs, payloadBytes, checkpoint });
    this.#preparer.keepUpWith(total);
    segment.file.writeDurably(block, offset, (error) => {
      if (error !== undefined) return this.#fail(error);
      this.#lastNumber = number;
      this.#endOffset = offset + total;
      next();
    });
  }

  /** Switches to the preallocated segment and writes a checkpoint as its first block. */
  #rollOver(next: () => void): void {
    const segment = this.#prepared;
    if (segment === undefined) {
      this.#onPrepared = () => this.#rollOver(next);
      return;
    }
    this.#prepared = undefined;
    const payloadBytes = this.#groups.checkpointBytes();
    const wallTimeMs = Math.max(0, Math.floor(this.#environment.clock.wallMs()));
    const encode = (writer: ByteWriter): void => this.#groups.encodeCheckpoint(writer);
    this.#writeBlock(segment, 0, { payloadBytes, wallTimeMs, checkpoint: true }, encode, () => {
      this.#segments.push(segment);
      this.#deleteReleased();
      this.#prepareNext({ isFirst: false });
      next();
    });
  }

  #prepareNext(options: { readonly isFirst: boolean }): void {
    if (this.#prepared !== undefined) return;
    const sequence = (this.#segments.at(-1)?.sequence ?? 0) + 1;
    const salt = this.#environment.random(SALT_BYTES);
    const name = { sequence, salt, bytes: this.#sizes.segmentBytes };
    this.#preparer.prepare(name, options, (error, segment) => {
      if (error !== undefined || segment === undefined) return this.#fail(error);
      this.#prepared = segment;
      const onPrepared = this.#onPrepared;
      this.#onPrepared = undefined;
      onPrepared?.();
    });
  }

  /** Deletes the segments that no group needs, oldest first. The current segment is kept. */
  #deleteReleased(): void {
    while (this.#segments.length > 1 && this.#pinning() === undefined) {
      const oldest = this.#segments.shift();
      if (oldest === undefined) return;
      for (const tracked of this.#groups.all()) tracked.entries.dropThrough(oldest.sequence);
      this.#deleter.add(oldest);
    }
  }

  #pinning(): Pinning | undefined {
    const oldest = this.#segments[0];
    if (oldest === undefined) return undefined;
    for (const tracked of this.#groups.all()) {
      const index = tracked.pinnedIndex(oldest.sequence);
      if (index !== undefined) return { group: tracked.group, index };
    }
    return undefined;
  }

  /**
   * Fails the pending append and all later appends. A failed write or sync is never retried,
   * because the kernel may have dropped the dirty pages and a second sync could falsely succeed.
   */
  #fail(error: WalError | undefined): void {
    assert(error !== undefined, 'a failure has a reason');
    this.#failure ??= error;
    this.#onPrepared = undefined;
    if (this.#outstanding !== undefined) this.#settle(this.#failure);
  }

  #settle(error: WalError | undefined): void {
    const done = this.#outstanding;
    this.#outstanding = undefined;
    // The append may have overwritten the last entries that kept an old segment from being deleted.
    if (error === undefined) this.#deleteReleased();
    done?.(error);
  }
}

function closeAll(
  segments: readonly Segment[],
  earlier: WalError | undefined,
  done: StorageDone,
): void {
  let left = segments.length;
  let failure = earlier;
  if (left === 0) done(failure);
  for (const segment of segments) {
    retire(segment, (error) => {
      failure ??= error;
      left -= 1;
      if (left === 0) done(failure);
    });
  }
}

function bufferSizeFor(bytes: number): number {
  let size = BUFFER_BYTES_MIN;
  while (size < bytes) size *= 2;
  return size;
}
