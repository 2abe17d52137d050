/** Streams the cache entries out of a snapshot without building a state machine, for backups. */
import {
  type Bytes,
  binaryOf,
  databaseOfStored,
  decodeLibraries,
  EXTENDED_KEY_MARK,
  exceedsOldTagLimits,
  HASH_CLOCK,
  isIdempotencyRecordAt,
  type ValueType,
  valueTypes,
} from '@cashe/codec';
import type { Layout } from '../collections/layout.js';
import { layoutOf, runOf } from '../collections/layouts.js';
import { STRING_TYPE } from '../engine/records.js';
import { TagField, TagTable } from '../engine/tag-table.js';
import type { RestoredRecord } from '../engine/written.js';
import { StateMachineError } from '../error.js';
import { SlotTable } from '../slots/slot-table.js';
import { readInvalidTag, readRecord, SnapshotField } from './format.js';
import { genesisOf, readHeader, type SnapshotHeader } from './header.js';
import { bodyOf, MessageBuffer, type SnapshotMessage } from './message-buffer.js';
import { readSlots } from './slots-format.js';

export interface SavedEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The remaining TTL at the time of the backup; undefined if the key does not expire. */
  readonly ttlMs: number | undefined;
  readonly tags: readonly string[];
  readonly lock: boolean;
}

/**
 * A key that `SavedEntry` cannot represent: some or all elements of a collection, or a string whose
 * key only Redis commands can name (an extended key). Neither can be a lock. A function library is
 * saved like a string, with its name as the key and its code as the value.
 */
export interface SavedPart {
  readonly storedKey: Bytes;
  readonly type: ValueType | 'function';
  readonly ttlMs: number | undefined;
  readonly tags: readonly string[];
  /** A string's value, or consecutive elements that are each followed by their value. */
  readonly content: readonly Bytes[];
  readonly isLast: boolean;
  /** For a hash with field TTLs, the time of the backup on the hash's clock. */
  readonly hashTimeMs?: number;
}

/** A part of a large collection is complete once it has this many elements or bytes. */
const PART_ELEMENTS = 1000;
const PART_BYTES: number = 128 * 1024;

type HashClock = Pick<SavedPart, 'hashTimeMs'>;

/** The large collection whose elements are being read. */
interface OpenCollection extends Omit<SavedPart, 'isLast'> {
  readonly layout: Layout;
  readonly clock?: HashClock;
  content: Bytes[];
  bytes: number;
  /** The number of elements that have not been returned in a part yet. */
  left: number;
}

export interface SavedState {
  readonly revision: number;
  /** The number of entries in the snapshot, including expired ones. */
  readonly entries: number;
}

export class SavedEntries {
  private readonly buffer = new MessageBuffer();
  private header: SnapshotHeader | undefined = undefined;
  private invalidTags: TagTable | undefined = undefined;
  /** After a migration, the snapshot may still contain keys of slots that other groups own. */
  private slots: SlotTable | undefined = undefined;
  private open: OpenCollection | undefined = undefined;
  /** The number of records read, including those that were skipped. */
  private records = 0;
  private readonly atMs: number;

  /**
   * Remaining TTLs are computed as of `atMs`, or the snapshot's own time if that is later. The
   * snapshot's time can lag, because an idle shard's clock advances only with log entries.
   */
  constructor(atMs = 0) {
    this.atMs = atMs;
  }

  /** The snapshot's revision and entry count; undefined until its header has been read. */
  get state(): SavedState | undefined {
    return this.header;
  }

  /** Consumes the next chunk and returns the live entries that it completes. */
  push(bytes: Uint8Array): (SavedEntry | SavedPart)[] {
    this.buffer.push(bytes);
    const found: (SavedEntry | SavedPart)[] = [];
    for (let message = this.buffer.take(); message !== undefined; message = this.buffer.take()) {
      const { field } = message;
      if (field !== SnapshotField.elements) this.checkNoneOpen();
      if (field === SnapshotField.header) this.header = readHeader(bodyOf(message));
      else if (this.header === undefined) throw new StateMachineError('snapshot: no header');
      else if (field === SnapshotField.slots) {
        this.slots = new SlotTable(genesisOf(this.header));
        this.slots.restore(readSlots(bodyOf(message)));
      } else if (field === SnapshotField.invalidTag) this.addInvalidTag(message);
      else if (field === SnapshotField.record) this.addEntry(this.header, message, found);
      else if (field === SnapshotField.libraries) this.addLibraries(this.header, message, found);
      else if (field === SnapshotField.elements) this.addElements(bodyOf(message), found);
    }
    return found;
  }

  /** Call after the last chunk. Throws a StateMachineError unless the snapshot was complete. */
  finish(): void {
    this.checkNoneOpen();
    if (this.buffer.bytes > 0 || this.records !== this.header?.entries) {
      throw new StateMachineError('snapshot: it is incomplete');
    }
  }

  private checkNoneOpen(): void {
    if (this.open !== undefined) throw wrongSize();
  }

  private addInvalidTag(message: SnapshotMessage): void {
    const { invalidBefore, name } = readInvalidTag(bodyOf(message));
    this.invalidTags ??= new TagTable(this.header?.hashSeed ?? 0);
    const tag = this.invalidTags.findOrAdd(name);
    this.invalidTags.fields.setCounter(tag, TagField.invalidBefore, invalidBefore);
  }

  /** Every shard has a copy of the libraries. The owner of slot 0 has the newest one. */
  private addLibraries(
    header: SnapshotHeader,
    message: SnapshotMessage,
    found: (SavedEntry | SavedPart)[],
  ): void {
    const { map } = (this.slots ?? new SlotTable(genesisOf(header))).state;
    if (map[0] !== header.groupId) return;
    const part = { type: 'function', ttlMs: undefined, tags: [], isLast: true } as const;
    for (const { name, code } of decodeLibraries(binaryOf(bodyOf(message))).libraries) {
      found.push({ ...part, storedKey: name, content: [code] });
    }
  }

  private addEntry(
    header: SnapshotHeader,
    message: SnapshotMessage,
    found: (SavedEntry | SavedPart)[],
  ): void {
    const record = readRecord(message);
    this.records++;
    if (this.slots !== undefined && !this.slots.has(record)) return;
    const { bytes, keyStart, keyEnd, revision, tags, ttlMs, valueStart, valueEnd } = record;
    const nowMs = Math.max(header.nowMs, this.atMs);
    const leftMs = ttlMs === 0 ? undefined : expiryOf(header, record) - nowMs;
    if (leftMs !== undefined && leftMs <= 0) return;
    if (tags.some((name) => (this.invalidTags?.invalidBefore(name) ?? 0) > revision)) return;
    if (isIdempotencyRecordAt(bytes, keyStart) || isFlushed(header, record)) return;
    if (record.type === STRING_TYPE && bytes[keyStart] !== EXTENDED_KEY_MARK) {
      const key = bytes.subarray(keyStart, keyEnd);
      const value = bytes.subarray(valueStart, valueEnd);
      found.push({ key, value, ttlMs: leftMs, tags, lock: record.lockHolder !== undefined });
      return;
    }
    const content: Bytes[] = [];
    const storedKey = binaryOf(bytes, keyStart, keyEnd);
    const part = { storedKey, type: valueTypes[record.type]!, ttlMs: leftMs, tags, content };
    if (record.type === STRING_TYPE) {
      found.push({ ...part, content: [binaryOf(bytes, valueStart, valueEnd)], isLast: true });
      return;
    }
    const layout = layoutOf(record.type, record);
    unpackChecked(layout, runOf(layout, record), content);
    if (record.treeSize === 0) found.push({ ...part, ...this.clockOf(part), isLast: true });
    else this.open = { ...part, layout, bytes: 0, left: record.treeSize };
  }

  /**
   * Reads more elements of the current collection. Skips them if it has expired or been deleted.
   */
  private addElements(run: Uint8Array, found: (SavedEntry | SavedPart)[]): void {
    const { open } = this;
    if (open === undefined) return;
    const { content, storedKey, tags, ttlMs, type } = open;
    const start = content.length;
    unpackChecked(open.layout, run, content);
    for (let at = start; at < content.length; at++) open.bytes += content[at]!.length;
    const size = content.length / 2;
    if (size > open.left) throw wrongSize();
    const isLast = size === open.left;
    if (!isLast && size < PART_ELEMENTS && open.bytes < PART_BYTES) return;
    const clock = open.clock ?? this.clockOf(open);
    found.push({ storedKey, type, ttlMs, tags, content, isLast, ...clock });
    // Readers use the tags of the first part. Repeating many could outweigh the elements.
    const repeated = exceedsOldTagLimits(tags) ? [] : tags;
    this.open = isLast
      ? undefined
      : { ...open, clock, tags: repeated, content: [], bytes: 0, left: open.left - size };
  }

  /** Takes the first part of a collection. */
  private clockOf({ content, type }: Pick<SavedPart, 'content' | 'type'>): HashClock {
    if (type !== 'hash' || content[0] !== HASH_CLOCK) return {};
    return { hashTimeMs: Math.max(this.header!.nowMs, this.atMs) + Number(content[1]) };
  }
}

/** `unpack` trusts the lengths in its input, and may never return if one is malformed. */
function unpackChecked(layout: Layout, run: Uint8Array, items: Bytes[]): void {
  layout.check(run);
  layout.unpack(run, 0, run.length, items);
}

function wrongSize(): StateMachineError {
  return new StateMachineError('snapshot: a collection does not have the size that it declares');
}

function isFlushed({ flushes }: SnapshotHeader, record: RestoredRecord): boolean {
  if (flushes === undefined) return false;
  const database = databaseOfStored(binaryOf(record.bytes, record.keyStart, record.keyEnd));
  return record.stamp <= flushes.boundaries[database]!;
}

/** Returns the record's expiry. If all TTLs were being reset, the stored expiry may be outdated. */
function expiryOf(header: SnapshotHeader, record: RestoredRecord): number {
  const { restartAtMs, restartWalked, restartBoundary } = header;
  const { expireAtMs, stamp, ttlMs } = record;
  const isRestarting = stamp > restartWalked && stamp <= restartBoundary;
  return isRestarting ? restartAtMs + ttlMs : expireAtMs;
}
