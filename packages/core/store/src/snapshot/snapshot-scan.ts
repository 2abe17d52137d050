import {
  type AccessPolicy,
  bytesOfBinary,
  createWriter,
  type Declaration,
  type EntryPayload,
  encodeLibraries,
  formatOfSettings,
  type LibraryTable,
  settingsInUse,
} from '@cashe/codec';
import { isResharded } from '../cluster/shards.js';
import type { FrozenTree } from '../collections/frozen-trees.js';
import type { StateDigests } from '../digest/state-digests.js';
import type { Engine } from '../engine/engine.js';
import { NONE } from '../engine/records.js';
import { encodeEntry } from '../log/entry.js';
import type { StagedEntry } from '../log/parts.js';
import type { CachedBatch } from '../sessions/session.js';
import type { SessionTable } from '../sessions/session-table.js';
import type { GroupsState, SlotState } from '../slots/types.js';
import { encodeSteps } from '../spans/span-table.js';
import type { StoreParts } from '../store-parts.js';
import type { NodeRecord, PlacedReplica, StateMachine } from '../types.js';
import {
  SnapshotField,
  type Writer,
  writeAccess,
  writeBanned,
  writeBatch,
  writeDeclaration,
  writeInvalidTag,
  writeNode,
  writeRecord,
  writeReplica,
  writeSession,
} from './format.js';
import { type SnapshotHeader, writeHeader } from './header.js';
import { writeGroups, writeSlots } from './slots-format.js';

const FRAMING_BYTES = 4096;
const SPAN_PIECE_BYTES = 65_536;
/** LRU order is random in memory, so this many records' keys and values are loaded together. */
const PREFETCHED = 32;

/**
 * The parts of the store that a snapshot reads. The engine and the session list must already be in
 * copy-on-write mode (`beginSnapshot`).
 */
interface ScanSource
  extends Pick<StoreParts, 'engine' | 'genesis' | 'sessions' | 'slots'>,
    Pick<
      StateMachine,
      'access' | 'accessRevision' | 'declaration' | 'settings' | 'settingsRevision'
    >,
    Pick<StateMachine, 'appliedIndex' | 'bannedIds' | 'groups' | 'nodes' | 'placement'> {
  readonly loggedFormat: number;
  readonly staged: StagedEntry;
  readonly digests: StateDigests;
}

/** Serializes a snapshot chunk by chunk. The constructor captures the snapshot point cheaply. */
export class SnapshotScan {
  private readonly header: SnapshotHeader;
  private readonly nodes: readonly NodeRecord[];
  private readonly bannedIds: readonly string[];
  private readonly placement: readonly PlacedReplica[];
  /** Encoded at once, because there may be too many for the JavaScript heap. */
  private readonly invalidTags: Uint8Array;
  /**
   * The table of groups and this group's slot state. Each is undefined if no split has changed it.
   */
  private readonly groups: GroupsState | undefined;
  private readonly slots: SlotState | undefined;
  private readonly access: AccessPolicy;
  private readonly declaration: Declaration | undefined;
  private readonly libraries: LibraryTable;
  private readonly sessions: SessionTable;
  private readonly engine: Engine;
  /** The staged parts that are not written yet. */
  private readonly parts: EntryPayload[];
  /** What is not written yet of the state of two-phase commit. */
  private spans: Uint8Array | undefined;
  private started = false;
  private recordCount = 0;
  private sessionsDone = false;
  /** A copy of the current session's cached responses, as the session may change between chunks. */
  private batches: readonly CachedBatch[] = [];
  private batchOffset = 0;
  /** The rest of the large collection that is being written. */
  private frozen: FrozenTree | undefined = undefined;
  private frozenSize = 0;
  private readonly earlyAboveBytes: number;
  /** The size of the keys, and of the average session, at the snapshot point. */
  private readonly startBytes: number;
  private readonly sessionBytes: number;

  /** See `StateMachine.beginSnapshot` for `earlyAboveBytes`. */
  constructor(source: ScanSource, earlyAboveBytes: number) {
    this.earlyAboveBytes = earlyAboveBytes;
    this.startBytes = source.engine.capacity.bytes;
    this.sessionBytes = Math.ceil(source.sessions.bytes / Math.max(1, source.sessions.size));
    this.engine = source.engine;
    this.sessions = source.sessions;
    this.nodes = source.nodes();
    this.bannedIds = source.bannedIds();
    this.placement = source.placement();
    const invalidTags = createWriter();
    for (const tag of source.engine.tags.invalidTags()) writeInvalidTag(invalidTags, tag);
    this.invalidTags = invalidTags.finish();
    const groups = source.groups();
    this.groups = isResharded(groups) ? groups : undefined;
    this.slots = source.slots.isInitial ? undefined : source.slots.state;
    this.access = source.access();
    this.declaration = source.declaration();
    this.libraries = source.engine.libraries.table;
    this.parts = [...source.staged.parts];
    const { steps } = source.engine.spans;
    this.spans = steps.length === 0 ? undefined : encodeSteps(steps);
    this.header = headerOf(source);
  }

  /** See `StateMachine.snapshotBytes`. */
  get bytes(): number {
    const { earlyAboveBytes, frozen } = this;
    if (frozen === undefined || !Number.isFinite(earlyAboveBytes)) return this.extraBytes;
    // Nothing can be written early until this collection ends. A reserve that shrinks with it slows
    // writes evenly, which would otherwise use up the budget and then wait for all the rest.
    return this.extraBytes + (2 * earlyAboveBytes * frozen.tree.size) / this.frozenSize;
  }

  private get extraBytes(): number {
    const { capacity, list } = this.engine;
    const keptBytes = list.keptBytes + this.sessions.list.preImageCount * this.sessionBytes;
    return Math.max(0, keptBytes - Math.max(0, this.startBytes - capacity.bytes));
  }

  end(): void {
    if (this.frozen !== undefined) this.engine.collections.frozen.drop(this.frozen);
  }

  /**
   * Returns the next chunk, which exceeds `bytesMax` by at most one message; undefined at the end.
   */
  next(bytesMax: number): Uint8Array | undefined {
    const writer = createWriter(bytesMax + FRAMING_BYTES);
    if (!this.started) {
      this.started = true;
      writeHeader(writer, this.header);
      writeAccess(writer, this.access);
      if (this.declaration !== undefined) writeDeclaration(writer, this.declaration);
      for (const node of this.nodes) writeNode(writer, node);
      for (const nodeId of this.bannedIds) writeBanned(writer, nodeId);
      for (const replica of this.placement) writeReplica(writer, replica);
      writer.raw(this.invalidTags);
      if (this.slots !== undefined) writeSlots(writer, this.slots);
      if (this.groups !== undefined) writeGroups(writer, this.groups);
      if (this.libraries.version > 0) {
        writer.bytesAlways(SnapshotField.libraries, bytesOfBinary(encodeLibraries(this.libraries)));
      }
    }
    while (this.parts.length > 0 && writer.length < bytesMax) {
      writer.bytesAlways(SnapshotField.stagedPart, encodeEntry(this.parts.shift()!));
    }
    while (this.spans !== undefined && writer.length < bytesMax) {
      writer.bytesAlways(SnapshotField.spans, this.spans.subarray(0, SPAN_PIECE_BYTES));
      this.spans = this.spans.length === 0 ? undefined : this.spans.subarray(SPAN_PIECE_BYTES);
    }
    while (!this.sessionsDone && writer.length < bytesMax) this.writeNextSession(writer);
    this.writeRecords(writer, bytesMax);
    return writer.length === 0 ? undefined : writer.finish();
  }

  get progress(): number {
    return this.recordCount / Math.max(1, this.header.entries);
  }

  private writeRecords(writer: Writer, bytesMax: number): void {
    const { engine } = this;
    const { collections, list } = engine;
    for (let count = 0; writer.length < bytesMax; count++) {
      if (count % PREFETCHED === 0) engine.prefetch.items(list.upcoming(PREFETCHED), 0);
      if (this.frozen !== undefined) {
        this.writeElements(writer, this.frozen, bytesMax);
        continue;
      }
      const isOver = list.preImageCount > 0 && this.extraBytes > this.earlyAboveBytes;
      const early = isOver ? list.nextEarly() : NONE;
      const record = early === NONE ? list.nextInSnapshot() : early;
      if (record === NONE) return;
      this.recordCount++;
      writeRecord(writer, engine, record, early !== NONE);
      this.frozen = collections.freeze(record);
      this.frozenSize = this.frozen?.tree.size ?? 0;
    }
  }

  private writeElements(writer: Writer, frozen: FrozenTree, bytesMax: number): void {
    const { tree } = frozen;
    let rank = 0;
    while (rank < tree.size && writer.length < bytesMax) {
      const { run, size } = tree.runFrom(rank);
      writer.bytesAlways(SnapshotField.elements, run);
      rank += size;
    }
    this.engine.collections.frozen.drop(frozen, rank);
    if (tree.size === 0) this.frozen = undefined;
  }

  private writeNextSession(writer: Writer): void {
    const batch = this.batches[this.batchOffset];
    if (batch !== undefined) {
      this.batchOffset++;
      writeBatch(writer, batch);
      return;
    }
    const session = this.sessions.list.nextInSnapshot();
    if (session === undefined) {
      this.sessionsDone = true;
      return;
    }
    writeSession(writer, session);
    this.batches = session.batches.slice();
    this.batchOffset = 0;
  }
}

function headerOf(source: ScanSource): SnapshotHeader {
  const { engine, genesis, sessions } = source;
  const { high, low } = source.digests.sum();
  const settings = source.settings();
  return {
    formatVersion: Math.max(source.loggedFormat, formatOfSettings(settingsInUse(settings))),
    groupId: genesis.groupId,
    hashSeed: genesis.hashSeed,
    appliedIndex: source.appliedIndex,
    nowMs: engine.nowMs,
    revision: engine.revision,
    evictions: engine.evictions,
    expiries: engine.expiries,
    summedRevision: engine.edits.firstRevision,
    ttlShare: engine.capacity.hasTtlShare ? 1 : 0,
    leaseMark: engine.hasLeaseMark ? 1 : 0,
    moves: engine.list.moves,
    sessionMoves: sessions.list.moves,
    restartAtMs: engine.restart.atMs,
    restartWalked: engine.restart.walked,
    restartBoundary: engine.restart.boundary,
    nodes: source.nodes().length,
    sessions: sessions.size,
    entries: engine.entries,
    digestHigh: high >>> 0,
    digestLow: low >>> 0,
    settingsRevision: source.settingsRevision(),
    accessRevision: source.accessRevision(),
    groupCount: genesis.groupCount === 1 ? 0 : genesis.groupCount,
    settings,
    flushes: engine.databases.pending,
  };
}
