/**
 * Reads the keys of migrating slots in LRU order while writes continue. A key that is written or
 * used moves to the end of the list and is visited again, and deletions are recorded, so the walk
 * ends with every key's final state. The walk is local to this replica and is not replicated.
 *
 * A large collection is copied from a frozen fork, over as many chunks as it takes. When it is
 * visited again, only its differences from that fork are sent. A fork keeps the leaves that edits
 * replace, so once those take too much memory, changed collections are visited before their turn.
 */
import { type Bytes, binaryOf, type KeySpan, MovedKeysWriter, writeBinary } from '@cashe/codec';
import { ElementTree } from '../collections/element-tree.js';
import { TreeDiff } from '../collections/tree-diff.js';
import type { Engine } from '../engine/engine.js';
import type { Item } from '../engine/pages.js';
import { Counter, NONE } from '../engine/records.js';
import { itemFor } from '../engine/written.js';
import { StateMachineError } from '../error.js';
import {
  GONE_BYTES_MAX,
  GONE_KEYS_MAX,
  KEYS_PER_CHUNK_MAX,
  MIGRATION_CHUNK_BYTES,
  VISITS_PER_STEP_MAX,
} from '../limits.js';
import type { KeyAges } from './key-ages.js';
import type { KeyWalk, KeyWalkOptions, KeyWatcher } from './types.js';

/**
 * The work for one migration chunk is measured in keys. Reading or changing a leaf of a large
 * collection counts as one key. So do this many changed elements, or this many skipped subtrees.
 */
const STEPS_PER_KEY = 4;
const noEntries: Uint8Array = new Uint8Array(0);
/** The memory that the forks may keep is this part of the shard's cache limit. */
const KEPT_PART = 1 / 32;
const noRanks: readonly number[] = [];

/** The progress of sending one large collection to the target group. */
interface Transfer {
  readonly key: Bytes;
  readonly copy: Copy;
  /** What the target had before. */
  readonly base: ElementTree;
  readonly diff: TreeDiff;
  /** Whether the target already has a copy to change. */
  isEdit: boolean;
}

/** A large collection as the target has it, or is being sent it. */
interface Copy {
  readonly tree: ElementTree;
  /** When the target lets the copy expire, in this group's time; 0 for never. */
  expireAtMs: number;
}

export class EngineWalk implements KeyWalk, KeyWatcher {
  isBroken = false;
  readonly #engine: Engine;
  readonly #ages: KeyAges;
  readonly #options: KeyWalkOptions;
  #gone: KeySpan[] = [];
  #goneBytes = 0;
  #writer: MovedKeysWriter | undefined;
  readonly #sent = new Map<Bytes, Copy>();
  #transfer: Transfer | undefined;
  /** `#overheadBytes` before the walk had any fork. */
  readonly #startBytes: number;
  /** The keys of `#sent`, which are checked in turn for an early visit. */
  #turns: Iterator<Bytes, undefined> = this.#sent.keys();
  #isEarly = false;
  /** The work that early visits may do. They get at most half, so that the walk ends. */
  #earlyCredit = 0;
  #seenMoves: number;

  /** An engine supports only one walk at a time. */
  constructor(engine: Engine, ages: KeyAges, options: KeyWalkOptions) {
    this.#ages = ages;
    this.#engine = engine;
    this.#options = options;
    if (engine.walk !== undefined) throw new StateMachineError('a key walk is already in progress');
    this.#startBytes = this.#overheadBytes;
    this.#seenMoves = engine.list.moves;
    engine.walk = this;
    engine.list.startCopy();
  }

  takeArrivals(): number {
    const before = this.#seenMoves;
    this.#seenMoves = this.#engine.list.moves;
    return this.#seenMoves - before;
  }

  get isAtEnd(): boolean {
    const isIdle = this.#gone.length === 0 && this.#transfer === undefined;
    const isSent = (this.#writer?.count ?? 0) === 0;
    return isIdle && isSent && !this.#awaitsReclaim && this.#engine.list.isCopied;
  }

  /**
   * Whether keys deleted by a tag invalidation or a flush have yet to be reclaimed. The walk learns
   * of their deletion only then, so it cannot finish earlier. Frequent flushes in the source shard
   * can thus hold up a split.
   */
  get #awaitsReclaim(): boolean {
    const { databases, tags } = this.#engine;
    return (tags.areInvalid || databases.isFlushing) && !this.#options.keysOnly;
  }

  /** The memory of leaves beyond the size of the live trees. */
  get #overheadBytes(): number {
    const { capacity, collections } = this.#engine;
    return collections.memory.usedBytes - capacity.treeBytes;
  }

  get #mayVisitEarly(): boolean {
    if (this.#sent.size === 0 || this.#earlyCredit <= 0) return false;
    const { bytesMax } = this.#engine.capacity.settings;
    return this.#overheadBytes - this.#startBytes > bytesMax * KEPT_PART;
  }

  stop(): void {
    const engine = this.#engine;
    if (engine.walk !== this) return;
    engine.walk = undefined;
    engine.list.endCopy();
    this.#endTransfer();
    for (const { tree } of this.#sent.values()) tree.release();
    this.#sent.clear();
  }

  /** Called when a key is deleted, expires or is evicted. */
  removed(key: KeySpan): void {
    const { isWanted, keysOnly } = this.#options;
    const { bytes, keyEnd, keyStart } = key;
    if (keysOnly || !isWanted(this.#engine.slotCounts.keySlots.movingSlotAt(key))) return;
    this.#forget(key);
    if (this.#gone.length >= GONE_KEYS_MAX || this.#goneBytes >= GONE_BYTES_MAX) {
      this.isBroken = true;
      return;
    }
    const copy = new Uint8Array(bytes.subarray(keyStart, keyEnd));
    this.#gone.push({ bytes: copy, keyStart: 0, keyEnd: copy.length });
    this.#goneBytes += copy.length;
  }

  /**
   * Does a bounded amount of work. Returns a finished chunk, 'more' if it should be called again,
   * or 'end' if it has caught up. The target applies a chunk's deletions before its keys, so a new
   * deletion ends the current chunk and goes into the next one. `nowMs` is the group's replicated
   * clock.
   */
  next(nowMs: number, visitsMax: number = VISITS_PER_STEP_MAX): Uint8Array | 'more' | 'end' {
    if (this.#gone.length > 0 && this.#writer !== undefined)
      return this.#finish(this.#writer, nowMs);
    const writer = this.#writer ?? new MovedKeysWriter(MIGRATION_CHUNK_BYTES);
    this.#writer = writer;
    // Write all pending deletions before visiting keys, since a deleted key may have been
    // recreated.
    let written = 0;
    while (written < this.#gone.length && writer.length < MIGRATION_CHUNK_BYTES) {
      const key = this.#gone[written++]!;
      writer.gone(key);
      this.#goneBytes -= key.keyEnd;
    }
    this.#gone = this.#gone.slice(written);
    if (this.#gone.length > 0) return this.#finish(writer, nowMs);
    for (let visits = 0; visits < visitsMax; visits++) {
      if (writer.length >= MIGRATION_CHUNK_BYTES || writer.count >= KEYS_PER_CHUNK_MAX) {
        return this.#finish(writer, nowMs);
      }
      const before = visits;
      if (this.#transfer === undefined) this.#isEarly = this.#mayVisitEarly;
      if (this.#transfer !== undefined) {
        visits += this.#sendEdit(this.#transfer, writer);
      } else if (this.#isEarly) {
        this.#visitIfChanged(writer, nowMs);
      } else {
        const record = this.#engine.list.nextCopied();
        if (record === NONE) {
          if (writer.count > 0) return this.#finish(writer, nowMs);
          return this.#awaitsReclaim ? 'more' : 'end';
        }
        this.#visit(record, writer, nowMs);
      }
      const earned = (this.#isEarly ? -1 : 1) * (1 + visits - before);
      this.#earlyCredit = Math.min(VISITS_PER_STEP_MAX, this.#earlyCredit + earned);
      // A large value has started the next chunk.
      if (this.#writer !== writer) return writer.finish(nowMs);
    }
    return 'more';
  }

  #finish(writer: MovedKeysWriter, nowMs: number): Uint8Array {
    this.#writer = undefined;
    return writer.finish(nowMs);
  }

  /** Visits the next of the collections that were sent, unless it still equals its fork. */
  #visitIfChanged(writer: MovedKeysWriter, nowMs: number): void {
    const key = this.#turns.next().value;
    if (key === undefined) {
      this.#turns = this.#sent.keys();
      return;
    }
    const record = this.#engine.storedBinary(key);
    const live = this.#engine.collections.treeOf(record);
    if (live?.root !== this.#sent.get(key)?.tree.root) this.#visit(record, writer, nowMs);
  }

  #visit(record: number, writer: MovedKeysWriter, nowMs: number): void {
    const { collections, databases, pages, tags } = this.#engine;
    const item = pages.peek(record);
    if (!this.#options.isWanted(this.#engine.slotCounts.keySlots.movingSlotAt(item))) return;
    if (this.#options.keysOnly) {
      writer.gone(item);
      return;
    }
    if (tags.isInvalid(record) || databases.isFlushed(record)) return;
    const tree = collections.treeOf(record)?.fork();
    if (tree === undefined) {
      this.#forget(item);
      this.#write(writer, record, item, false, noRanks);
      return;
    }
    const key = binaryOf(item.bytes, item.keyStart, item.keyEnd);
    const sent = this.#sent.get(key);
    // If the TTL was extended but the copy has expired meanwhile, there is nothing left to edit.
    const isLive = sent !== undefined && (sent.expireAtMs === 0 || sent.expireAtMs > nowMs);
    const isEdit = isLive && sent.tree.layout === tree.layout;
    if (!isEdit) sent?.tree.release();
    const base = isEdit ? sent.tree : ElementTree.over(tree.layout, noEntries);
    const copy = { tree, expireAtMs: 0 };
    this.#transfer = { key, copy, base, diff: new TreeDiff(base, tree), isEdit };
    this.#sent.set(key, copy);
  }

  /** Forgets that a large collection was sent, because the target's copy will be replaced. */
  #forget({ bytes, keyStart, keyEnd }: KeySpan): void {
    if (this.#sent.size === 0) return;
    const key = binaryOf(bytes, keyStart, keyEnd);
    this.#sent.get(key)?.tree.release();
    this.#sent.delete(key);
    if (this.#transfer?.key === key) this.#endTransfer();
  }

  #endTransfer(): void {
    this.#transfer?.base.release();
    this.#transfer = undefined;
  }

  /**
   * Writes the next part of a large collection, and returns its cost, counted in visited keys.
   * Every part has the key's current TTL, so that the copy does not expire during a long transfer.
   */
  #sendEdit(transfer: Transfer, writer: MovedKeysWriter): number {
    const engine = this.#engine;
    const record = engine.storedBinary(transfer.key);
    const key = engine.pages.peek(record);
    const { layout } = transfer.copy.tree;
    if (engine.collections.treeOf(record)?.layout !== layout) {
      // The key was written meanwhile, so it will be visited again.
      this.#forget(key);
      return 0;
    }
    const { changeCount, deleted, leafCount, run, skipCount } = transfer.diff.next();
    const item = itemFor(key, layout.header.length + run.length);
    item.bytes.set(run, writeBinary(layout.header, item.bytes, item.valueStart));
    this.#write(writer, record, item, transfer.isEdit, deleted);
    writer.count += leafCount + Math.floor(changeCount / STEPS_PER_KEY);
    transfer.isEdit = true;
    transfer.copy.expireAtMs = engine.expiryOf(record);
    if (transfer.diff.isDone) this.#endTransfer();
    return leafCount + Math.floor(skipCount / STEPS_PER_KEY);
  }

  #write(
    writer: MovedKeysWriter,
    record: number,
    { bytes, keyEnd, keyStart, valueEnd, valueStart }: Item,
    isEdit: boolean,
    deleted: readonly number[],
  ): void {
    const { ttlTable, locks, records, tags } = this.#engine;
    const ttlId = records.ttlIdOf(record);
    // A log entry has room for the largest value, but not for a whole chunk before it.
    const isOwnChunk = valueEnd - valueStart > MIGRATION_CHUNK_BYTES && writer.count > 0;
    const chunk = isOwnChunk ? new MovedKeysWriter(MIGRATION_CHUNK_BYTES) : writer;
    this.#writer = chunk;
    if (this.#options.withAges) chunk.usedAtMs.push(this.#ages.usedAtMs(this.#engine, record));
    chunk.key({
      bytes,
      keyEnd,
      keyStart,
      valueEnd,
      valueStart,
      revision: records.counter(record, Counter.revision),
      version: records.counter(record, Counter.version),
      ttlMs: ttlId === NONE ? 0 : ttlTable.ttlMs(ttlId),
      expireAtMs: ttlId === NONE ? 0 : this.#engine.expiryOf(record),
      tags: tags.namesOf(record),
      lock: locks.has(record),
      isImplied: locks.has(record) && !locks.isDeclared(record),
      type: records.typeOf(record),
      isEdit,
      deleted,
    });
  }
}
