/** The entries in a snapshot's bytes, for whoever wants those and no state machine. */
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
  /** Left at the time of the backup; undefined: it does not expire. */
  readonly ttlMs: number | undefined;
  readonly tags: readonly string[];
  readonly lock: boolean;
}

export interface SavedState {
  readonly revision: number;
  /** Expired ones included. */
  readonly entries: number;
}

export class SavedEntries {
  private readonly buffer = new MessageBuffer();
  private header: SnapshotHeader | undefined = undefined;
  /** By name; what is older and has the tag is gone. */
  private readonly invalidTags = new Map<string, number>();
  /** Where slots moved, others may have keys that are still here (R41). */
  private slots: SlotTable | undefined = undefined;

  private readonly atMs: number;

  /** TTLs are as of cluster time `atMs`: the snapshot of an idle shard has an older time. */
  constructor(atMs = 0) {
    this.atMs = atMs;
  }

  /** What the snapshot says of itself; undefined until its first bytes are here. */
  get state(): SavedState | undefined {
    return this.header;
  }

  /** Takes the next bytes; returns the entries that are whole with them and have not expired. */
  push(bytes: Uint8Array): SavedEntry[] {
    this.buffer.push(bytes);
    const found: SavedEntry[] = [];
    for (let message = this.buffer.take(); message !== undefined; message = this.buffer.take()) {
      const { field } = message;
      if (field === SnapshotField.header) this.header = readHeader(bodyOf(message));
      else if (this.header === undefined) throw new StateMachineError('snapshot: no header');
      else if (field === SnapshotField.slots) {
        this.slots = new SlotTable(genesisOf(this.header));
        this.slots.restore(readSlots(bodyOf(message)));
      } else if (field === SnapshotField.invalidTag) this.addInvalidTag(message);
      else if (field === SnapshotField.record) this.addEntry(this.header, message, found);
    }
    return found;
  }

  private addInvalidTag(message: SnapshotMessage): void {
    const { invalidBefore, name } = readInvalidTag(bodyOf(message));
    this.invalidTags.set(name, invalidBefore);
  }

  private addEntry(header: SnapshotHeader, message: SnapshotMessage, found: SavedEntry[]): void {
    const record = readRecord(message);
    if (this.slots !== undefined && !this.slots.has(record)) return;
    const { bytes, keyStart, keyEnd, revision, tags, ttlMs, valueStart, valueEnd } = record;
    const nowMs = Math.max(header.nowMs, this.atMs);
    const leftMs = ttlMs === 0 ? undefined : expiryOf(header, record) - nowMs;
    if (leftMs !== undefined && leftMs <= 0) return;
    if (tags.some((name) => (this.invalidTags.get(name) ?? 0) > revision)) return;
    const key = bytes.subarray(keyStart, keyEnd);
    const value = bytes.subarray(valueStart, valueEnd);
    found.push({ key, value, ttlMs: leftMs, tags, lock: record.lockHolder !== undefined });
  }
}

/** As the engine has it while leases restart (R16). */
function expiryOf(header: SnapshotHeader, record: RestoredRecord): number {
  const { restartAtMs, restartWalked, restartBoundary } = header;
  const { expireAtMs, stamp, ttlMs } = record;
  const isRestarting = stamp > restartWalked && stamp <= restartBoundary;
  return isRestarting ? restartAtMs + ttlMs : expireAtMs;
}
