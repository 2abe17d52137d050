/**
 * The storage engine of one group: hash index, LRU order, expiry, eviction, state digest and
 * copy-on-write snapshots. It knows nothing about log entries or the session table, and its
 * decisions depend only on the calls made to it. Record numbers, memory addresses and the layout of
 * heaps and hash tables may differ between replicas.
 */

import {
  type Bytes,
  binaryOfText,
  bytesOfBinary,
  type ChangeKind,
  Code,
  EXTENDED_KEY_MARK,
  IDEMPOTENCY_PREFIX_BYTES,
  KEY_BYTES_MAX,
  type KeySpan,
  type Settings,
  wildcardsOf,
  writeBinary,
} from '@cashe/codec';
import { Collections } from '../collections/collections.js';
import { ElementTree } from '../collections/element-tree.js';
import { layoutOf, runOf } from '../collections/layouts.js';
import type { DigestSum } from '../digest/digest-sum.js';
import { Hash64 } from '../digest/hash.js';
import { StateMachineError } from '../error.js';
import { FREE_RECORDS_MIN } from '../limits.js';
import { KeyOrder } from '../order/key-order.js';
import { RecencyHints } from '../recency-hints.js';
import { recordBytes } from '../record-bytes.js';
import { KeySlots } from '../slots/key-slots.js';
import { SlotCounts } from '../slots/slot-counts.js';
import type { KeyWatcher } from '../slots/types.js';
import { SpanTable } from '../spans/span-table.js';
import { Capacity } from './capacity.js';
import type { Changes } from './changes.js';
import { Databases } from './databases.js';
import { FieldTtlTable } from './field-ttl-table.js';
import { IdempotencyUsage } from './idempotency-usage.js';
import { KeyHashes } from './key-hashes.js';
import { cursorOfHash, KeyIndex } from './key-index.js';
import type { KeyEvent, KeyListener } from './key-listener.js';
import { KeyTraces } from './key-traces.js';
import { Libraries } from './libraries.js';
import { Locks, UNKNOWN_HOLDER } from './locks.js';
import type { PageMemory } from './page-memory.js';
import { type Item, Pages } from './pages.js';
import { Prefetch } from './prefetch.js';
import { RecencyList } from './recency-list.js';
import { RecordDigests } from './record-digests.js';
import { Counter, NONE, Records, STRING_TYPE } from './records.js';
import { RestoreOrder } from './restore-order.js';
import { addSum, StringEdits } from './string-edits.js';
import { Tags } from './tags.js';
import { later, TtlRestart } from './ttl-restart.js';
import { TtlTable } from './ttl-table.js';
import { type Content, hashContent, type RestoredRecord, type Write } from './written.js';

export class Engine {
  /**
   * The group's replicated clock: the timestamp of the log entry being applied, or of the last one.
   */
  nowMs = 0;
  /**
   * The session whose batch is being applied. It becomes the holder of any lock the batch writes.
   */
  session: number = UNKNOWN_HOLDER;
  /** Whether the entry being applied has `FeatureFormat.checkedTtls`. */
  checksTtls = false;
  /** Whether the entry being applied has `FeatureFormat.checkedTtlRemovals`. */
  checksTtlRemovals = false;
  /**
   * Whether the entry being applied has `FeatureFormat.wildcardTags`. Only then does an
   * invalidation also look up the wildcard tags of its own prefixes, which are at most nine and are
   * stored like other tags. The leader gives an entry with an invalidation that format once all
   * members have it, so older entries apply as they always did.
   */
  matchesWildcards = false;
  /** Whether the entry being applied has `FeatureFormat.loadMarks`. */
  marksLoads = false;
  /** See `StateMachine.hasLeaseMark`. */
  hasLeaseMark = false;
  revision = 0;
  evictions = 0;
  expiries = 0;
  /** Evicted collections that had no TTL. Only for monitoring: snapshots do not include it. */
  evictedCollections = 0;
  /** Tests lower this, so that records move in small stores too. */
  freeRecordsMin: number = FREE_RECORDS_MIN;
  readonly capacity: Capacity;
  readonly records: Records = new Records();
  readonly pages: Pages;
  readonly ttlTable: TtlTable;
  readonly fieldTtls: FieldTtlTable;
  readonly tags: Tags;
  readonly locks: Locks;
  readonly collections: Collections;
  readonly spans: SpanTable = new SpanTable();
  readonly libraries: Libraries = new Libraries();
  readonly idempotency: IdempotencyUsage;
  readonly databases: Databases;
  /** Counts all records except the flushed ones. */
  readonly slotCounts: SlotCounts;
  readonly digests: RecordDigests;
  readonly list: RecencyList;
  readonly hints: RecencyHints = new RecencyHints(this);
  readonly restart: TtlRestart;
  readonly restoreOrder: RestoreOrder;
  readonly prefetch: Prefetch;
  readonly order: KeyOrder;
  readonly edits: StringEdits;
  /** Receives every change; undefined while nothing is watched. */
  changes: Changes | undefined = undefined;
  /** Local to this replica. It is not called for keys in slots that another group owns. */
  keyListener: KeyListener | undefined = undefined;
  /** The index of database 0. */
  private readonly index: KeyIndex;
  /** Each database has its own index, so that a scan does not pass the keys of the others. */
  private readonly indexes: (KeyIndex | undefined)[];
  private readonly hashes: KeyHashes;
  private readonly hash: Hash64 = new Hash64();
  /** True during a transaction, whose changes share one revision. */
  private inTransaction = false;
  private inEffects = false;
  /** A scratch buffer that is large enough for any key. */
  private readonly keyBuffer: Uint8Array = new Uint8Array(
    IDEMPOTENCY_PREFIX_BYTES + KEY_BYTES_MAX + 2,
  );
  private readonly traces: KeyTraces = new KeyTraces();
  /** The last revision that flushed a database or invalidated a tag. Local; 0 after a restore. */
  private hiddenAt = 0;
  walk: KeyWatcher | undefined = undefined;
  /** Lets the store change its own replicated state just before a database is flushed. */
  onFlush: ((database: number) => void) | undefined = undefined;
  /** Whether this group owns the slot. Undefined while it can have no keys of other slots. */
  ownsSlot: ((slot: number) => boolean) | undefined = undefined;
  /** Whether another group owns the key's slot. Undefined until a split affects this group. */
  isForeign: ((key: KeySpan) => boolean) | undefined = undefined;

  constructor(settings: Settings, seed: number, pageMemory?: PageMemory) {
    this.pages = new Pages(this.records, pageMemory);
    this.ttlTable = new TtlTable(this.records, this.pages, (record, id) =>
      this.records.setTtlId(record, id),
    );
    this.fieldTtls = new FieldTtlTable(this);
    this.edits = new StringEdits(this.records, this.pages);
    this.index = new KeyIndex(this.pages);
    this.indexes = [this.index];
    this.capacity = new Capacity(settings);
    this.idempotency = new IdempotencyUsage(this.capacity);
    this.slotCounts = new SlotCounts(new KeySlots(settings), {
      end: () => this.records.end,
      keyOf: (record) => {
        const counts = this.records.isLive(record) && !this.databases.isFlushed(record);
        return counts ? this.pages.peek(record) : undefined;
      },
    });
    this.tags = new Tags(this.records, this.capacity, seed);
    this.locks = new Locks(this.capacity);
    this.digests = new RecordDigests(this.records, this.ttlTable, this.tags, this.locks);
    this.collections = new Collections(this.capacity, pageMemory);
    this.list = new RecencyList(
      this.records,
      this.pages,
      this.ttlTable,
      this.tags,
      this.locks,
      this.collections,
    );
    this.order = new KeyOrder(this.records, this.pages, this.list);
    this.databases = new Databases(this.records, this.list);
    this.restart = new TtlRestart(this.records, this.ttlTable, this.list, this.digests);
    this.restoreOrder = new RestoreOrder(this);
    this.hashes = new KeyHashes(seed);
    this.prefetch = new Prefetch(this.hashes, this.index, this.records, this.pages);
  }

  /** Includes the idempotency records. */
  get entries(): number {
    return this.capacity.entries + this.idempotency.count;
  }

  get sum(): DigestSum {
    return this.digests.sum;
  }

  get hasTtls(): boolean {
    return this.ttlTable.size > 0 || this.restart.isInProgress;
  }

  /** Returns the number of the database's keys that are not flushed, in the group's own slots. */
  sizeOf(database: number): number {
    const { ownsSlot } = this;
    return ownsSlot ? this.slotCounts.count(database, ownsSlot) : this.databases.size(database);
  }

  /** Returns the cluster time at which a record expires, or 0 if it has no TTL. */
  expiryOf(record: number): number {
    return this.restart.expiryOf(record);
  }

  /** Whether the record is logically deleted: by TTLs, a tag's invalidation or a flush. */
  isExpired(record: number, atMs: number): boolean {
    if (this.records.arePlain) return false;
    if (this.tags.isInvalid(record) || this.databases.isFlushed(record)) return true;
    if (this.fieldTtls.isEmptyAt(record, atMs)) return true;
    if (this.records.ttlIdOf(record) === NONE) return false;
    return this.expiryOf(record) <= atMs;
  }

  /** A held shard reclaims nothing, so a restart of TTLs could still revive an expired record. */
  mayRevive(record: number): boolean {
    if (this.spans.prepared === undefined || this.records.ttlIdOf(record) === NONE) return false;
    return this.expiryOf(record) <= this.nowMs;
  }

  /** Returns the key's record even if it has expired, or NONE. */
  stored(key: KeySpan): number {
    const { bytes, keyStart, keyEnd } = key;
    return this.indexAt(bytes, keyStart).find(this.hashes.of(key), bytes, keyStart, keyEnd);
  }

  /** Returns the record of a key given as a binary string, even if it has expired, or NONE. */
  storedBinary(key: Bytes): number {
    const { keyBuffer } = this;
    if (key.length > keyBuffer.length) return NONE;
    const end = writeBinary(key, keyBuffer, 0);
    return this.indexAt(keyBuffer, 0).find(this.hashes.at(keyBuffer, 0, end), keyBuffer, 0, end);
  }

  /** Requires a key that is short enough to be stored. */
  cursorOf(key: Bytes): number {
    return cursorOfHash(this.hashes.at(this.keyBuffer, 0, writeBinary(key, this.keyBuffer, 0)));
  }

  traceOf(key: Bytes, exists: boolean): number {
    if (key.length > this.keyBuffer.length) return 0;
    const end = writeBinary(key, this.keyBuffer, 0);
    this.startTraces();
    return this.traces.revisionOf(this.hashes.at(this.keyBuffer, 0, end), exists);
  }

  private startTraces(): void {
    this.traces.fit(this.capacity.settings.bytesMax, this.revision);
  }

  /** A revision since which a record that is not live has been so. An expiry has no revision. */
  hiddenSince(record: number): number {
    const isHidden = this.tags.isInvalid(record) || this.databases.isFlushed(record);
    return isHidden ? this.hiddenAt || this.revision : Infinity;
  }

  indexOf(database: number): KeyIndex {
    this.indexes[database] ??= new KeyIndex(this.pages);
    return this.indexes[database];
  }

  /** Points the hash index at a key's new record. */
  reindex({ bytes, keyStart, keyEnd }: KeySpan, from: number, to: number): void {
    const keyHash = this.hashes.at(bytes, keyStart, keyEnd);
    const index = this.indexAt(bytes, keyStart);
    index.remove(keyHash, from);
    index.insert(keyHash, to);
  }

  /** Returns the index for the key that starts at `keyStart`. */
  private indexAt(bytes: Uint8Array, keyStart: number): KeyIndex {
    return bytes[keyStart] === EXTENDED_KEY_MARK ? this.indexOf(bytes[keyStart + 1]!) : this.index;
  }

  /** Whether the key is live and is not a string. */
  isCollection(key: KeySpan): boolean {
    if (!this.records.hasKinds) return false;
    const record = this.find(key, this.nowMs);
    return record !== NONE && this.records.typeOf(record) !== STRING_TYPE;
  }

  /** Returns the size of the record's key and its value or elements. */
  dataBytesOf(record: number): number {
    return this.pages.dataBytes(record) + this.collections.bytesOf(record);
  }

  /** Returns a collection's elements, for reading until the next write. */
  elementsOf(record: number): ElementTree {
    const tree = this.collections.treeOf(record);
    if (tree !== undefined) return tree;
    const item = this.pages.peek(record);
    const layout = layoutOf(this.records.typeOf(record), item);
    return ElementTree.over(layout, runOf(layout, item));
  }

  /** Returns a collection's elements, which the caller may change and must then write back. */
  editable(record: number): ElementTree {
    const elements = this.elementsOf(record);
    return this.list.needsPreImage(record) ? elements.fork() : elements;
  }

  /** Returns the key's record if it is live at `atMs`, or NONE. */
  find(key: KeySpan, atMs: number): number {
    const record = this.stored(key);
    return record === NONE || this.isExpired(record, atMs) ? NONE : record;
  }

  /** Writes a key. With `content`, which only Redis commands use, the key becomes a collection. */
  set(write: Write, content?: Content, event: KeyEvent = 'set'): Code {
    const { capacity } = this;
    const { bytes, keyStart, keyEnd, valueStart, valueEnd } = write;
    const keyHash = this.hashes.of(write);
    const index = this.indexAt(bytes, keyStart);
    let old = index.find(keyHash, bytes, keyStart, keyEnd);
    const isDue = old !== NONE && this.isExpired(old, this.nowMs);
    const dataBytes = keyEnd - keyStart + valueEnd - valueStart;
    const hasTtl = this.willExpire(isDue ? NONE : old, write);
    const countedBytes = dataBytes + this.tagBytes(isDue ? NONE : old, write);
    if (write.lock && this.lockError(write) !== undefined) return Code.RESOURCE_EXHAUSTED;
    if (!this.inTransaction) {
      const isAdmitted = capacity.evictsAnyKey
        ? write.lock || capacity.keeps(countedBytes, hasTtl)
        : capacity.admits(countedBytes, hasTtl, this.bytesOf(old), this.pinnedBytesOf(old));
      const isLost = hasTtl && !write.lock && !isDue && this.losesWithTtl(old, dataBytes);
      if (!isAdmitted || isLost) return Code.RESOURCE_EXHAUSTED;
      if (!hasTtl && this.needsItsTtl(old, countedBytes)) return Code.RESOURCE_EXHAUSTED;
    }
    this.beginChange();
    if (isDue) {
      this.expire(old);
      old = NONE;
    }
    this.changes?.set(write, content?.type ?? STRING_TYPE, old, this.ttlAfter(old, write));
    if (old === NONE) {
      const record = this.records.create();
      index.insert(keyHash, record);
      if (this.inEffects) this.setDatabase(record, write);
      this.write(record, write, content, this.ttlOf(write), 0);
      if (this.inEffects) this.databases.added(record);
      this.slotCounts.change(record, write, 1);
      this.order.added(record);
    } else {
      this.overwrite(old, write, content);
    }
    capacity.add(dataBytes, hasTtl, content?.tree?.elementBytes ?? 0);
    this.keyListener?.(event, write, this.inEffects);
    this.makeRoom();
    return Code.OK;
  }

  /** Does what `set` would for an edit of a live collection, except what `storeEdits` does. */
  markEdited(record: number, write: Write, isQuiet: boolean): void {
    const { records } = this;
    if (isQuiet) this.changes?.skip();
    else this.changes?.set(write, records.typeOf(record), record, this.ttlAfter(record, write));
    const ttlId = records.ttlIdOf(record);
    const expireAtMs = ttlId === NONE ? 0 : this.expiryOf(record);
    this.digests.subtract(record);
    this.list.detach(record);
    this.hints.forget(record);
    this.locks.remove(record);
    // Both expiry heaps break ties by revision.
    this.fieldTtls.remove(record);
    this.keepVersion(record);
    records.renew(record, this.revision, 0, 0);
    this.list.append(record);
    this.tags.moved(record);
    if (ttlId !== NONE) this.setTtl(record, this.ttlTable.ttlMs(ttlId), expireAtMs);
    this.digests.add(record);
    if (!isQuiet) this.keyListener?.('set', write, true);
  }

  /** Stores a collection's elements after one or more calls of `markEdited`. */
  storeEdits(record: number, item: Item, content: Content): void {
    this.digests.subtract(record);
    this.discount(record);
    this.hashes.of(item);
    this.place(record, item, content, this.records.counter(record, Counter.revision));
    this.records.setContentHash(record, this.hash.high, this.hash.low);
    this.fieldTtls.written(record, item, content);
    this.digests.add(record);
    const treeBytes = content.tree?.elementBytes ?? 0;
    this.capacity.add(this.pages.dataBytes(record), this.hasTtl(record), treeBytes);
  }

  /** Writes a hash that has lost expired fields, under the current revision. */
  setTrimmed(write: Write, content: Content): void {
    this.inTransaction = true;
    this.set(write, content, 'expireFields');
    this.inTransaction = false;
  }

  /**
   * Returns an error message if writing this lock would exceed the lock quota, otherwise undefined.
   */
  lockError(write: Write): string | undefined {
    const { keyStart, keyEnd, valueStart, valueEnd } = write;
    const tagBytes = this.tagBytes(this.find(write, this.nowMs), write);
    const dataBytes = keyEnd - keyStart + valueEnd - valueStart + tagBytes;
    return this.locks.quotaError(this.session, dataBytes, this.stored(write));
  }

  delete(key: KeySpan, kind: ChangeKind = 'delete'): Code {
    const record = this.find(key, this.nowMs);
    if (record === NONE) return Code.NOT_FOUND;
    this.beginChange();
    this.remove(record, kind);
    return Code.OK;
  }

  /** Logically deletes all keys that currently have the tag, or a wildcard tag that covers it. */
  invalidateTag(name: string): Code {
    this.beginChange();
    this.hiddenAt = this.revision;
    this.hideTagged(name);
    if (this.matchesWildcards) for (const wildcard of wildcardsOf(name)) this.hideTagged(wildcard);
    return Code.OK;
  }

  private hideTagged(name: string): void {
    if (!this.tags.invalidate(name, this.revision) || this.keyListener === undefined) return;
    const bytes = bytesOfBinary(binaryOfText(name));
    this.keyListener('tag', { bytes, keyStart: 0, keyEnd: bytes.length }, this.inEffects);
  }

  /** Moves the key to the most recently used end of the LRU list. */
  use(key: KeySpan): void {
    const record = this.find(key, this.nowMs);
    if (record !== NONE) this.renew(record, undefined);
  }

  /** Whether a record without a TTL would be evicted as soon as it had one and this size. */
  losesWithTtl(record: number, dataBytes: number): boolean {
    const { capacity } = this;
    if (!this.checksTtls || !capacity.evictsOnlyTtls || record === NONE || this.hasTtl(record))
      return false;
    const bytes = recordBytes(capacity.settings, dataBytes, true);
    return !capacity.keepsWithTtl(bytes, this.pinnedBytesOf(record));
  }

  /** Whether the memory of keys with a TTL may go to keys without one only within the limits. */
  get guardsTtlShare(): boolean {
    return this.checksTtlRemovals && this.capacity.evictsOnlyTtls;
  }

  /**
   * Whether a record has a TTL, and would not fit without one at this size. It may be in the share
   * beyond the limit, which it would then occupy forever.
   */
  private needsItsTtl(record: number, dataBytes: number): boolean {
    if (record === NONE || !this.guardsTtlShare || !this.hasTtl(record)) return false;
    return !this.capacity.admitsWithoutTtl(dataBytes, this.pinnedBytesOf(record));
  }

  /** Marks the key as used and gives it a new TTL; 0 removes its TTL. */
  touch(key: KeySpan, ttlMs: number): Code {
    const record = this.find(key, this.nowMs);
    if (record === NONE) return Code.NOT_FOUND;
    // The overhead of a TTL could make the entry too large to fit in the cache at all.
    const isKept =
      ttlMs === 0 || this.locks.has(record) || this.capacity.keeps(this.dataBytesOf(record), true);
    const isLost = ttlMs > 0 && this.losesWithTtl(record, this.dataBytesOf(record));
    const lacksRoom = ttlMs === 0 && this.needsItsTtl(record, this.dataBytesOf(record));
    if ((!isKept || isLost || lacksRoom) && !this.inTransaction) return Code.RESOURCE_EXHAUSTED;
    this.beginChange();
    this.renew(record, ttlMs);
    if (this.traces.isStarted) this.traces.add(this.hashes.of(key), true, this.revision);
    this.keyListener?.('touch', key, this.inEffects);
    this.makeRoom();
    return Code.OK;
  }

  /**
   * Runs `change` atomically under one revision and evicts afterwards. The caller has checked that
   * the writes fit.
   */
  atomically(change: () => void): void {
    this.revision++;
    this.inTransaction = true;
    change();
    this.inTransaction = false;
    this.makeRoom();
  }

  /**
   * Starts applying the logged writes of Redis commands. Until `endEffects`, writes are never
   * rejected, do not increment the revision and evict nothing.
   */
  beginEffects(): void {
    // The previous entry may have raised the limits or imported keys.
    this.capacity.settle();
    // Should this replica come to lead, it must judge the WATCHes of its predecessor.
    this.startTraces();
    this.inTransaction = true;
    this.inEffects = true;
  }

  /** Evicts up to `recordsMax` records, and leaves any further excess to `shrinkBatch`. */
  endEffects(recordsMax: number): void {
    this.inTransaction = false;
    this.inEffects = false;
    for (let left = recordsMax; left > 0 && this.capacity.isExceeded; left--) this.evictOne();
    this.capacity.settle();
  }

  /** Only commands reach the other databases, so a lock there is implied even without the mark. */
  isKeptLock(record: number): boolean {
    return this.locks.isDeclared(record) && this.records.databaseOf(record) === 0;
  }

  /** Returns the locks that a flush at this time leaves, in no particular order. */
  keptLocks(atMs: number): number[] {
    const { locks } = this;
    if (locks.declaredCount === 0) return [];
    return locks.records().filter((one) => this.isKeptLock(one) && !this.isExpired(one, atMs));
  }

  /** Sorts records by their last use, which unlike their numbers is the same on every replica. */
  inLruOrder(list: number[]): number[] {
    const stampOf = (record: number): number => this.records.counter(record, Counter.stamp);
    return list.sort((a, b) => stampOf(a) - stampOf(b));
  }

  /** Logically deletes all keys of the database, except for its `keptLocks` if it `keepsLocks`. */
  flush(database: number, keepsLocks: boolean): void {
    this.onFlush?.(database);
    const kept = keepsLocks && database === 0 ? this.keptLocks(this.nowMs) : [];
    this.hiddenAt = this.revision;
    if (this.databases.flush(database, kept.length)) {
      this.slotCounts.clear(database);
      // Using a lock moves it beyond the flush's boundary. Its revision and expiry stay.
      for (const record of this.inLruOrder(kept)) {
        this.renew(record, undefined);
        this.slotCounts.change(record, this.pages.peek(record), 1);
      }
    }
    const bytes = Uint8Array.of(EXTENDED_KEY_MARK, database);
    this.keyListener?.('flush', { bytes, keyStart: 0, keyEnd: bytes.length }, true);
  }

  /** Returns the next logically deleted record to reclaim, earliest expiry first, or NONE. */
  nextExpired(): number {
    const record = this.ttlTable.first();
    if (record !== NONE && this.expiryOf(record) <= this.nowMs) return record;
    return this.tags.areInvalid ? this.tags.nextInvalid() : NONE;
  }

  /**
   * Imports a migrated key, replacing any existing copy. Any eviction is left to later log entries.
   */
  take(key: RestoredRecord, content?: Content): void {
    this.forget(key);
    this.restore(key, content);
    this.order.added(this.stored(key));
    this.revision = Math.max(this.revision, key.revision);
  }

  /** Takes no revision and notifies nobody. Any eviction is left to later writes and entries. */
  putIdempotencyRecord(item: Item, ttlMs: number): void {
    const { bytes, keyStart, keyEnd, valueStart, valueEnd } = item;
    this.take({
      bytes,
      keyStart,
      keyEnd,
      valueStart,
      valueEnd,
      revision: Math.max(1, this.revision),
      version: 1,
      stamp: ++this.list.moves,
      ttlMs,
      expireAtMs: later(this.nowMs, ttlMs),
      tags: [],
      lockHolder: undefined,
    });
  }

  /** Drops the local copy of a key whose slot another group owns. This is not a logical delete. */
  forget(key: KeySpan): void {
    const record = this.stored(key);
    if (record !== NONE) this.remove(record, 'delete');
  }

  /** Does one step of presizing the index for a restore. Returns true when finished. */
  prepare(records: number): boolean {
    return this.index.reserve(records);
  }

  /** Ends a restore, in which the keys may have gone to other databases than `prepare` assumed. */
  finishRestore(): void {
    this.index.fit();
  }

  /**
   * Adds a record from a snapshot or a slot migration. Returns false if its key already exists or
   * its LRU sequence number (stamp) is out of order.
   */
  restore(restored: RestoredRecord, content?: Content, isEarly = false): boolean {
    const { bytes, keyStart, keyEnd, valueStart, valueEnd } = restored;
    const keyHash = this.hashes.of(restored);
    const index = this.indexAt(bytes, keyStart);
    if (index.find(keyHash, bytes, keyStart, keyEnd) !== NONE) return false;
    const { records, ttlTable } = this;
    const record = records.create();
    records.setCounter(record, Counter.version, restored.version - 1);
    records.setCounter(record, Counter.stamp, restored.stamp);
    index.insert(keyHash, record);
    this.setDatabase(record, restored);
    this.place(record, restored, content, restored.revision);
    this.databases.added(record);
    this.databases.restored(record);
    if (!this.databases.isFlushed(record)) this.slotCounts.change(record, restored, 1);
    records.renew(record, restored.revision, this.hash.high, this.hash.low);
    const dataBytes = keyEnd - keyStart + valueEnd - valueStart;
    if (records.isIdempotency(record)) this.idempotency.change(restored, 1);
    else this.capacity.add(dataBytes, restored.expireAtMs !== 0, content?.tree?.elementBytes ?? 0);
    if (restored.expireAtMs !== 0) {
      const ttlId = ttlTable.create(record, restored.ttlMs, restored.expireAtMs);
      records.setTtlId(record, ttlId);
      if (!this.databases.isFlushed(record)) this.databases.countTtl(record, 1);
      if (!this.restart.awaits(record)) ttlTable.put(ttlId);
    }
    this.fieldTtls.written(record, restored, content);
    this.tags.replace(record, restored.tags);
    if (restored.lockHolder !== undefined) this.addLock(record, restored.lockHolder);
    this.digests.add(record);
    this.restoreOrder.add(record, isEarly);
    return this.restoreOrder.isValid;
  }

  /** Marks the record as most recently used. Keeps its TTL if `ttlMs` is undefined. */
  renew(record: number, ttlMs: number | undefined): void {
    this.digests.subtract(record);
    const awaited = this.restart.awaits(record);
    this.list.detach(record);
    this.list.append(record);
    this.tags.moved(record);
    if (ttlMs !== undefined) {
      this.discount(record);
      // Without a TTL the key stops being a lock, or it would occupy the lock quota forever.
      if (ttlMs === 0) this.locks.remove(record);
      this.setTtl(record, ttlMs, 0);
      this.capacity.add(this.pages.dataBytes(record), ttlMs > 0, this.collections.bytesOf(record));
    } else if (awaited) this.restart.settle(record);
    this.digests.add(record);
  }

  private beginChange(): void {
    if (!this.inTransaction) this.revision++;
  }

  private makeRoom(): void {
    while (!this.inTransaction && this.capacity.isExceeded) this.evictOne();
  }

  private overwrite(record: number, write: Write, content: Content | undefined): void {
    const ttlId = this.records.ttlIdOf(record);
    const isKept = write.keepTtl && ttlId !== NONE;
    const ttlMs = isKept ? this.ttlTable.ttlMs(ttlId) : write.keepTtl ? 0 : this.ttlOf(write);
    const keptExpireAtMs = isKept ? this.expiryOf(record) : 0;
    this.digests.subtract(record);
    this.discount(record);
    this.list.detach(record);
    this.hints.forget(record);
    this.locks.remove(record);
    if (this.inEffects) this.keepVersion(record);
    this.write(record, write, content, ttlMs, keptExpireAtMs);
  }

  /**
   * A Redis command or transaction may write a key several times, but the key's version increases
   * only once.
   */
  private keepVersion(record: number): void {
    const { records } = this;
    if (records.counter(record, Counter.revision) !== this.revision) return;
    records.setCounter(record, Counter.version, records.counter(record, Counter.version) - 1);
  }

  /** Whether the key will have a TTL after the write. `old` is the record being overwritten. */
  willExpire(old: number, write: Write): boolean {
    return write.keepTtl && old !== NONE ? this.hasTtl(old) : this.ttlOf(write) > 0;
  }

  /** Returns the key's remaining TTL after the write, or 0 if it will have none. */
  private ttlAfter(old: number, write: Write): number {
    if (!write.keepTtl || old === NONE) return this.ttlOf(write);
    return this.hasTtl(old) ? this.expiryOf(old) - this.nowMs : 0;
  }

  /** Returns an upper bound on the memory that the key's tags are counted as after the write. */
  tagBytes(old: number, { tags }: Write): number {
    if (tags === undefined ? old === NONE : tags.length === 0) return 0;
    return tags === undefined ? this.tags.bytesOfRecord(old) : this.tags.bytesOf(tags);
  }

  hasTtl(record: number): boolean {
    return this.records.ttlIdOf(record) !== NONE;
  }

  /** Returns the TTL of a write without `keepTtl`: its own or the default. 0 means no expiry. */
  private ttlOf({ noTtl, ttlMs }: Write): number {
    return ttlMs > 0 || noTtl ? ttlMs : this.capacity.settings.defaultTtlMs;
  }

  /**
   * Stores a write in a record that is not in the LRU list, and links the record at the most
   * recently used end. Its TTL starts now unless `keptExpireAtMs` is set.
   */
  private write(
    record: number,
    write: Write,
    content: Content | undefined,
    ttlMs: number,
    keptExpireAtMs: number,
  ): void {
    const { hash } = this;
    if (this.inEffects && write.patch !== undefined) this.edits.apply(record, write.patch, hash);
    else this.place(record, write, content, this.revision);
    this.records.renew(record, this.revision, hash.high, hash.low);
    this.list.append(record);
    if (!this.records.arePlain || ttlMs > 0 || write.tags?.length !== 0) {
      this.fieldTtls.written(record, write, content);
      this.tags.replace(record, write.tags);
      this.setTtl(record, ttlMs, keptExpireAtMs);
      if (write.lock) this.addLock(record, this.session);
    }
    this.digests.add(record);
  }

  private addLock(record: number, holder: number): void {
    this.locks.add(record, holder, this.pages.dataBytes(record) + this.tags.bytesOfRecord(record));
  }

  /** Sets or removes the record's TTL, which counts from now unless `keptExpireAtMs` is set. */
  private setTtl(record: number, ttlMs: number, keptExpireAtMs: number): void {
    const { ttlTable, records } = this;
    const expireAtMs = ttlMs === 0 ? 0 : keptExpireAtMs || later(this.nowMs, ttlMs);
    let ttlId = records.ttlIdOf(record);
    if (expireAtMs === 0) {
      if (ttlId === NONE) return;
      ttlTable.release(ttlId);
      records.setTtlId(record, NONE);
      this.databases.countTtl(record, -1);
      return;
    }
    if (ttlId === NONE) {
      ttlId = ttlTable.create(record, ttlMs, expireAtMs);
      records.setTtlId(record, ttlId);
      this.databases.countTtl(record, 1);
    } else {
      ttlTable.change(ttlId, ttlMs, expireAtMs);
    }
    ttlTable.put(ttlId);
  }

  /**
   * Reclaims an expired record if there is one, otherwise evicts the least recently used record
   * that the policy allows. The record just written is not evicted: it is the newest, and
   * `Capacity` has checked that it fits. An op evicts only to make room for what it adds, so
   * the size limit of a log entry also bounds this work.
   */
  evictOne(): void {
    const gone = this.nextExpired();
    if (gone !== NONE) {
      this.expire(gone);
      return;
    }
    const victim = this.list.coldest(this.capacity.evictsOnlyTtls);
    if (victim === NONE)
      throw new StateMachineError('the cache exceeds its limits but has no key to evict');
    if (this.databases.isFlushed(victim)) {
      this.expire(victim);
      return;
    }
    this.evictions++;
    if (this.records.typeOf(victim) !== STRING_TYPE && !this.hasTtl(victim)) {
      this.evictedCollections++;
    }
    this.removeAt(victim, this.prefetch.victimHash(victim), 'evict');
  }

  /** Reclaims a record that is logically deleted. */
  expire(record: number): void {
    if (this.databases.isFlushed(record)) {
      this.remove(record, 'clear');
      return;
    }
    if (!this.records.isIdempotency(record)) this.expiries++;
    if (this.fieldTtls.isEmptyAt(record, this.nowMs)) {
      this.fieldTtls.expiries += this.elementsOf(record).size >> 1;
    }
    this.remove(record, this.tags.isInvalid(record) ? 'invalidate' : 'expire');
  }

  remove(record: number, kind: ChangeKind): void {
    const { bytes, keyStart, keyEnd } = this.pages.peek(record);
    this.removeAt(record, this.hashes.at(bytes, keyStart, keyEnd), kind);
  }

  private removeAt(record: number, keyHash: number, kind: ChangeKind): void {
    const isKey = !this.records.isIdempotency(record);
    if (isKey) {
      if (this.traces.isStarted) this.traces.add(keyHash, false, this.revision);
      this.changes?.removed(kind, record);
      if (this.keyListener !== undefined) this.reportRemoval(this.keyListener, record, kind);
    } else this.idempotency.change(this.pages.peek(record), -1);
    this.order.forget(record);
    this.digests.subtract(record);
    const key = this.pages.peek(record);
    if (!this.databases.isFlushed(record)) this.slotCounts.change(record, key, -1);
    this.walk?.removed(key);
    this.indexAt(key.bytes, key.keyStart).remove(keyHash, record);
    this.list.detach(record);
    this.hints.forget(record);
    const { arePlain } = this.records;
    const ttlId = arePlain ? NONE : this.records.ttlIdOf(record);
    const treeBytes = ttlId === NONE ? 0 : this.collections.bytesOf(record);
    if (ttlId !== NONE) this.ttlTable.release(ttlId);
    if (ttlId !== NONE) this.locks.remove(record);
    if (ttlId !== NONE && !this.databases.isFlushed(record)) this.databases.countTtl(record, -1);
    if (!arePlain) {
      this.fieldTtls.remove(record);
      this.tags.release(record);
      this.collections.replace(record, undefined);
      this.databases.removed(record);
    }
    const dataBytes = this.pages.release(record);
    if (isKey) this.capacity.remove(dataBytes, ttlId !== NONE, treeBytes);
    this.records.release(record);
  }

  private reportRemoval(listener: KeyListener, record: number, kind: ChangeKind): void {
    const key = this.pages.peek(record);
    if (this.databases.isFlushed(record) || this.isForeign?.(key)) return;
    if (kind === 'expire' && this.fieldTtls.isEmptyAt(record, this.nowMs)) {
      listener('expireFields', key, false);
      listener('delete', key, false);
      return;
    }
    const event = kind === 'expire' || kind === 'evict' ? kind : 'delete';
    listener(event, key, this.inEffects && kind === 'delete');
  }

  /**
   * Copies key and value into a page and computes their hash. The hash continues from the state in
   * `hashes`, so this key must be the last one that was hashed there.
   */
  private place(record: number, item: Item, content: Content | undefined, revision: number): void {
    const isSummed = this.edits.isSummed(item.valueEnd - item.valueStart, revision);
    this.hash.startFrom(this.hashes.high, this.hashes.low);
    this.pages.place(record, item, isSummed ? undefined : this.hash);
    if (isSummed) addSum(this.hash, item);
    if (content !== undefined || this.records.hasKinds) this.setContent(record, content);
  }

  private setDatabase(record: number, { bytes, keyStart }: KeySpan): void {
    if (bytes[keyStart] !== EXTENDED_KEY_MARK) return;
    this.records.setExtended(record, bytes[keyStart + 1]!);
  }

  private setContent(record: number, content: Content | undefined): void {
    this.records.setType(record, content?.type ?? STRING_TYPE);
    this.collections.replace(record, content?.tree, content?.type);
    if (content !== undefined) hashContent(this.hash, content);
  }

  /** Returns the record's part of `Capacity.pinnedBytes`, under another policy than `lru`. */
  pinnedBytesOf(record: number): number {
    if (record === NONE) return 0;
    if (!this.capacity.evictsOnlyTtls || this.locks.has(record)) return this.bytesOf(record);
    if (this.hasTtl(record)) return 0;
    return recordBytes(this.capacity.settings, this.dataBytesOf(record), false);
  }

  /** Returns the bytes that the record counts against the cache limit; 0 for NONE. */
  bytesOf(record: number): number {
    if (record === NONE) return 0;
    const { settings } = this.capacity;
    const tagBytes = this.tags.bytesOfRecord(record);
    return recordBytes(settings, this.dataBytesOf(record) + tagBytes, this.hasTtl(record));
  }

  private discount(record: number): void {
    const hasTtl = this.hasTtl(record);
    const treeBytes = hasTtl ? this.collections.bytesOf(record) : 0;
    this.capacity.remove(this.pages.dataBytes(record), hasTtl, treeBytes);
  }
}
