/** The read-only view of an engine's keys against which Redis commands are evaluated. */
import type { ReadStamp, RecordPool, TagArrival } from '@cashe/codec';
import {
  BinaryParts,
  type Bytes,
  binaryOf,
  type CollectionType,
  type CommandUnit,
  EXTENDED_KEY_MARK,
  type KeyPage,
  type KeySpan,
  type KeyView,
  type LibraryTable,
  type OrderedMap,
  type StoredValue,
  type StringParts,
  type ValueType,
  valueTypes,
} from '@cashe/codec';
import { ElementTree } from '../collections/element-tree.js';
import { emptyLayout } from '../collections/layouts.js';
import type { RecencyHints } from '../recency-hints.js';
import { recordBytes } from '../record-bytes.js';
import { dueKeyCount } from './due-keys.js';
import type { Engine } from './engine.js';
import { Counter, NONE } from './records.js';

/**
 * Returns the keys as of the cluster time `atMs`, or the engine's own time if that is later. The
 * view, its values and their forks are valid until the engine changes.
 */
export function createKeyView(engine: Engine, atMs: number, hints?: RecencyHints): KeyView {
  return new EngineView(engine, Math.max(atMs, engine.nowMs), hints);
}

/** A method that reads more of the state must be overridden in `RecordingEngineView`. */
export class EngineView implements KeyView {
  readonly nowMs: number;
  metUnloggedExpiry = false;
  private readonly engine: Engine;
  private readonly hints: RecencyHints | undefined;
  private locks: ReadonlySet<Bytes> | undefined = undefined;

  constructor(engine: Engine, nowMs: number, hints: RecencyHints | undefined) {
    this.engine = engine;
    this.nowMs = nowMs;
    this.hints = hints;
  }

  prefetch(units: readonly CommandUnit[], first: number): number {
    return this.engine.prefetch.commands(units, first);
  }

  lookup(key: Bytes, isUse: boolean): StoredValue | undefined {
    const { engine } = this;
    const record = this.stored(key);
    if (record === NONE || !this.isLive(record)) return undefined;
    if (isUse) this.hints?.note(record);
    const hasExpiredFields = engine.fieldTtls.firstMs(record) <= this.nowMs;
    if (hasExpiredFields && this.nowMs > engine.nowMs) this.metUnloggedExpiry = true;
    return new RecordValue(engine, record, key.length, hasExpiredFields);
  }

  scan(database: number, cursor: number, count: number, prefix: Bytes = ''): KeyPage {
    const { databases, pages } = this.engine;
    const keys: Bytes[] = [];
    this.readsAllKeys();
    if (databases.size(database) === 0) return { keys, cursor: 0 };
    const found: number[] = [];
    const next = this.engine.indexOf(database).scan(cursor, count, found);
    for (let at = 0, prefetched = 0; at < found.length; at++) {
      if (at === prefetched) prefetched = this.engine.prefetch.items(found, at);
      const record = found[at]!;
      const item = pages.peek(record);
      if (!hasPrefix(item, prefix) || !this.isLive(record) || this.engine.isForeign?.(item))
        continue;
      keys.push(binaryOf(item.bytes, item.keyStart, item.keyEnd));
    }
    return { keys, cursor: next };
  }

  cursorOf(key: Bytes): number {
    return this.engine.cursorOf(key);
  }

  size(database: number): number {
    this.readsAllKeys();
    const stored = this.engine.sizeOf(database);
    const due = dueKeyCount(this.engine, database, this.nowMs);
    // Commands look up no key in an empty database.
    if (due > 0 && due === stored) this.metUnloggedExpiry = true;
    return stored - due;
  }

  keptLocks(): ReadonlySet<Bytes> {
    const { engine } = this;
    this.readsAllKeys();
    if (this.locks !== undefined) return this.locks;
    const locks = new Set<Bytes>();
    for (const record of engine.keptLocks(this.nowMs)) {
      const item = engine.pages.peek(record);
      if (!engine.isForeign?.(item)) locks.add(binaryOf(item.bytes, item.keyStart, item.keyEnd));
    }
    this.locks = locks;
    return locks;
  }

  get lockCount(): number {
    return this.engine.locks.declaredCount;
  }

  private readsAllKeys(): void {
    if (this.engine.spans.heldKeys?.size) this.metUnloggedExpiry = true;
  }

  arrivalOf(tags: readonly Bytes[], revision: number): TagArrival {
    const { arrivals, prepared, preparedEffects } = this.engine.spans;
    return arrivals.since(revision, tags, prepared, preparedEffects);
  }

  stampOf(keys: readonly Bytes[]): ReadStamp {
    return this.engine.spans.marks.stampOf(keys, this.engine.revision);
  }

  changedAt(key: Bytes): number {
    const { engine } = this;
    const record = this.stored(key);
    if (record === NONE) return engine.traceOf(key, false);
    if (!this.isLive(record)) return engine.hiddenSince(record);
    if (engine.fieldTtls.firstMs(record) <= this.nowMs) return Infinity;
    return Math.max(engine.records.counter(record, Counter.revision), engine.traceOf(key, true));
  }

  get libraries(): LibraryTable {
    if (this.engine.spans.holdsAll) this.metUnloggedExpiry = true;
    return this.engine.libraries.table;
  }

  emptyMap(type: CollectionType, isCompact: boolean): OrderedMap {
    return ElementTree.over(emptyLayout(type, isCompact), noEntries);
  }

  chargeOf(key: Bytes, dataBytes: number, hasTtl: boolean): number {
    return recordBytes(this.engine.capacity.settings, key.length + dataBytes, hasTtl);
  }

  get chargeMax(): number {
    const { reservedBytes, settings } = this.engine.capacity;
    return settings.bytesMax - reservedBytes;
  }

  get keysMax(): number | undefined {
    const { reservedEntries, settings } = this.engine.capacity;
    return settings.entriesMax === 0 ? undefined : settings.entriesMax - reservedEntries;
  }

  get evictsAnyKey(): boolean {
    return this.engine.capacity.evictsAnyKey;
  }

  get evictsOnlyTtls(): boolean {
    return this.engine.capacity.evictsOnlyTtls;
  }

  get bytesLeft(): number {
    const { evictsAnyKey, pinnedBytes, settings } = this.engine.capacity;
    return evictsAnyKey ? Infinity : settings.bytesMax - pinnedBytes;
  }

  get entriesLeft(): number {
    const { evictsAnyKey, pinnedEntries, settings } = this.engine.capacity;
    const { entriesMax } = settings;
    return evictsAnyKey || entriesMax === 0 ? Infinity : entriesMax - pinnedEntries;
  }

  idempotencyBytesLeft(key: Bytes, pool: RecordPool): number {
    return this.engine.idempotency.bytesLeft(key, pool);
  }

  get roomForRecords(): number {
    return this.engine.capacity.roomForRecords;
  }

  get isFlushing(): boolean {
    return this.engine.databases.isFlushing;
  }

  get reserveBytes(): number {
    return this.engine.capacity.reserveBytes;
  }

  get reserveEntries(): number {
    return this.engine.capacity.reserveEntries;
  }

  /** Returns the key's record even if it has expired, or NONE. */
  private stored(key: Bytes): number {
    const { engine } = this;
    if (engine.spans.heldKeys?.has(key)) this.metUnloggedExpiry = true;
    if (engine.spans.holdsAll) this.metUnloggedExpiry = true;
    return engine.storedBinary(key);
  }

  private isLive(record: number): boolean {
    const { engine } = this;
    if (!engine.isExpired(record, this.nowMs)) return true;
    this.metUnloggedExpiry ||= !engine.isExpired(record, engine.nowMs) || engine.mayRevive(record);
    return false;
  }
}

function hasPrefix({ bytes, keyStart, keyEnd }: KeySpan, prefix: Bytes): boolean {
  const start = bytes[keyStart] === EXTENDED_KEY_MARK ? keyStart + 2 : keyStart;
  if (keyEnd - start < prefix.length) return false;
  for (let at = 0; at < prefix.length; at++) {
    if (bytes[start + at] !== prefix.charCodeAt(at)) return false;
  }
  return true;
}

const noEntries: Uint8Array = new Uint8Array(0);

class RecordValue implements StoredValue {
  readonly type: ValueType;
  readonly hasExpiredFields: boolean;
  private readonly engine: Engine;
  private readonly record: number;
  private readonly keyBytes: number;
  private text: Bytes | undefined = undefined;
  private map: OrderedMap | undefined = undefined;

  constructor(engine: Engine, record: number, keyBytes: number, hasExpiredFields: boolean) {
    this.hasExpiredFields = hasExpiredFields;
    this.type = valueTypes[engine.records.typeOf(record)]!;
    this.engine = engine;
    this.record = record;
    this.keyBytes = keyBytes;
  }

  get value(): Bytes {
    if (this.type !== 'string') return '';
    if (this.text === undefined) {
      const { bytes, valueStart, valueEnd } = this.engine.pages.peek(this.record);
      this.text = binaryOf(bytes, valueStart, valueEnd);
    }
    return this.text;
  }

  get isLock(): boolean {
    return this.engine.locks.has(this.record);
  }

  get parts(): StringParts {
    const { bytes, valueStart, valueEnd } = this.engine.pages.peek(this.record);
    return new BinaryParts(bytes.subarray(valueStart, valueEnd));
  }

  get elements(): OrderedMap | undefined {
    if (this.type === 'string') return undefined;
    this.map ??= this.engine.elementsOf(this.record).borrow();
    return this.map;
  }

  get dataBytes(): number {
    return this.engine.dataBytesOf(this.record) - this.keyBytes;
  }

  get expireAtMs(): number {
    return this.engine.expiryOf(this.record);
  }

  fullTtlMs(): number {
    const ttlId = this.engine.records.ttlIdOf(this.record);
    return ttlId === NONE ? 0 : this.engine.ttlTable.ttlMs(ttlId);
  }

  metadata(): { readonly revision: number; readonly tags: readonly string[] } {
    const { records, tags } = this.engine;
    const revision = records.counter(this.record, Counter.revision);
    return { revision, tags: tags.namesOf(this.record) };
  }
}
