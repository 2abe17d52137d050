/**
 * The overlay: the writes of the commands that are evaluated for one log entry, buffered on top of
 * the store. Reads fall through to the store. Each write also records its effect for the log, and
 * can be undone back to a savepoint.
 */
import {
  type Bytes,
  countsAsData,
  databaseOfStored,
  EffectKind,
  type EffectList,
  encodeTags,
  IDEMPOTENCY_DATABASE,
  idempotencyCharge,
  isIdempotencyRecord,
  isQuietEffect,
  type KeyPage,
  type KeyView,
  type LibraryTable,
  NewEffect,
  poolOfRecord,
  type RecordPool,
  type StoredValue,
  type TagEdit,
} from '@cashe/codec';
import { LimitError } from '../errors.js';
import type { Speculation } from '../scripts/speculation.js';
import type { Publication, ShardView } from './environment.js';
import { flushBits, leavesLocks } from './flush-bits.js';
import { StringDraft } from './string-draft.js';
import { CollectionValue, Draft, draftOf, PatchedValue, stringValue } from './values.js';

/** A script could otherwise fill the node's memory with the versions that a rollback needs. */
const HELD_BYTES_MAX = 256 * 1024 * 1024;
/** A round may create this much with copies and patches, however little memory its shard has. */
const GROWN_BYTES_MIN = 32 * 1024 * 1024;

/**
 * `apply` copies a patched string once per round, but once per change on a replica where the key is
 * watched. Each further change counts this part of the string, which bounds that replica's pause.
 */
const REPATCHED_PART: number = 1 / 64;

const noKeys: ReadonlySet<Bytes> = new Set();

export interface Savepoint {
  readonly undoCount: number;
  readonly functionCalls: number;
  readonly effectCount: number;
  readonly publicationCount: number;
  readonly outputBytes: number;
  readonly heldBytes: number;
  readonly grownBytes: number;
  readonly libraries: LibraryTable | undefined;
}

/** The buffered value of each written key. Null marks a deleted key. */
type Written = Map<Bytes, StoredValue | null>;

type Undo =
  | {
      readonly key: Bytes;
      readonly previous: StoredValue | null | undefined;
      /** The size of `previous` and the position of its draft, which may have been edited since. */
      readonly previousBytes: number;
      readonly position: number;
      readonly tagBytes: number;
    }
  | { readonly key: undefined; readonly written: Written; readonly flushed: number }
  | { readonly key: undefined; readonly invalidTag: string };

export type Footprint = Pick<StoredValue, 'dataBytes' | 'expireAtMs' | 'type'>;

export class Overlay {
  speculation: Speculation | undefined = undefined;
  readonly view: KeyView;
  readonly effects: NewEffect[] = [];
  readonly publications: Publication[] = [];
  /** The size of all effects and publications. */
  outputBytes = 0;
  /** The table that replaces the store's function libraries, if any. */
  libraries: LibraryTable | undefined;
  /** Changes whenever the result of a `lookup` may change. */
  version = 0;
  /** See `MemoryLoans`. A unit runs to its end if it could fit, so that it asks for memory once. */
  borrowableBytes = 0;
  #written: Written = new Map();
  /**
   * The `flushBits` of the buffered flushes. The keys in the store that they delete are hidden.
   */
  #flushed = 0;
  /** The store's keys with one of these tags are hidden too. */
  #invalidTags: Set<string> | undefined;
  readonly #undo: Undo[] = [];
  /** The index in `#undo` of the first write after the last savepoint. */
  #undoStart = 0;
  /** How many keys the buffered writes add to each database. Kept from the first `size` on. */
  #addedKeys: Int32Array | undefined;
  /** Numbers the current change. */
  #change = 0;
  #heldBytes = 0;
  #grownBytes = 0;
  /** The memory of the buffered idempotency records, by pool. A rollback does not return it. */
  readonly #poolBytes: number[] = [];
  #recordDataBytes = 0;
  /** The keys that have had only quiet writes. A rollback does not bring a key back. */
  #quietKeys: Set<Bytes> | undefined;

  constructor(view: KeyView) {
    this.view = view;
  }

  lookup(key: Bytes, isUse: boolean): StoredValue | undefined {
    const written = this.#written.size === 0 ? undefined : this.#written.get(key);
    if (written !== undefined) return written ?? undefined;
    const stored =
      this.#flushed !== 0 && this.#hides(key) ? undefined : this.view.lookup(key, isUse);
    return this.#invalidTags !== undefined && this.#isInvalid(stored) ? undefined : stored;
  }

  #isInvalid(stored: StoredValue | undefined): boolean {
    return stored?.metadata?.().tags.some((tag) => this.#invalidTags!.has(tag)) === true;
  }

  /** Buffered values have no tags, so the caller lists the `writtenKeys` that have this one. */
  invalidateTag({ tag, wildcards, writtenKeys }: TagEdit): void {
    for (const key of writtenKeys) this.set(key, null);
    this.#invalidTags ??= new Set();
    for (const invalidTag of [tag, ...wildcards]) {
      if (!this.#invalidTags.has(invalidTag)) this.#undo.push({ key: undefined, invalidTag });
      this.#invalidTags.add(invalidTag);
    }
    this.version++;
    this.record(EffectKind.INVALIDATE_TAG, '', '', encodeTags([tag]), 0, 0);
  }

  idempotencyBytesLeft(key: Bytes, pool: RecordPool): number {
    return (this.view.idempotencyBytesLeft?.(key, pool) ?? Infinity) - (this.#poolBytes[pool] ?? 0);
  }

  get roomForRecords(): number {
    return (this.view.roomForRecords ?? 0) - this.#recordDataBytes;
  }

  putIdempotencyRecord(key: Bytes, value: Bytes, ttlMs: number): void {
    const pool = poolOfRecord(value);
    const bytes = idempotencyCharge(key.length + value.length);
    const dataBytes = countsAsData(pool) ? bytes : 0;
    this.#poolBytes[pool] = (this.#poolBytes[pool] ?? 0) + bytes;
    this.#recordDataBytes += dataBytes;
    this.set(key, stringValue(value, this.view.nowMs + ttlMs), dataBytes);
    this.record(EffectKind.PUT, key, '', value, ttlMs, 0);
  }

  /** Whether a buffered write or flush has changed the key. */
  hasChanged(key: Bytes): boolean {
    if (this.#written.has(key)) return true;
    return this.#hides(key) && this.view.lookup(key, false) !== undefined;
  }

  /** Like `hasChanged`, but ignores quiet writes. */
  hasVisibleChange(key: Bytes): boolean {
    return this.hasChanged(key) && this.#quietKeys?.has(key) !== true;
  }

  /** Precedes a quiet write. */
  markQuiet(key: Bytes): void {
    this.#quietKeys ??= new Set();
    if (!this.hasChanged(key)) this.#quietKeys.add(key);
  }

  /**
   * Replaces the key's value, or deletes the key if it is null. The caller records the effect.
   * `tagBytes` is the memory for any tags that the write adds, or for a record that counts as data.
   */
  set(key: Bytes, value: StoredValue | null, tagBytes: number = 0): void {
    const previous = this.#written.get(key);
    const previousBytes = previous?.dataBytes ?? 0;
    const position = draftOf(previous)?.position ?? 0;
    this.#undo.push({ key, previous, previousBytes, position, tagBytes });
    if (value === previous) return;
    if (this.#addedKeys !== undefined) this.#countKey(this.#addedKeys, key, previous, value);
    this.#written.set(key, value);
    this.version++;
  }

  /** Returns the draft through which to edit the key's collection `value`. */
  editable(key: Bytes, value: StoredValue): Draft {
    if (value instanceof CollectionValue && !value.draft.isClosed) {
      this.#listEdit(key, value);
      return value.draft;
    }
    const draft = new Draft(value.elements!);
    this.set(key, new CollectionValue(value.type, draft, value.expireAtMs));
    return draft;
  }

  /**
   * Patches the key's string `value`. Returns the bytes that this makes the node copy. Unless
   * `isInPlace`, that includes a copy of the whole string in each round.
   */
  patch(key: Bytes, value: StoredValue, offset: number, bytes: Bytes, isInPlace: boolean): number {
    const isDrafted = value instanceof PatchedValue;
    const draft = isDrafted ? value.draft : new StringDraft(value.parts ?? value.value);
    if (isDrafted) this.#listEdit(key, value);
    else this.set(key, new PatchedValue(draft, value.expireAtMs));
    const heldBytes = isDrafted ? draft.lengthMax : 0;
    const gapBytes = Math.max(0, offset - draft.length);
    this.grow(gapBytes);
    draft.patch(offset, bytes);
    // A replica must still copy the string if a reader or a snapshot uses the old one.
    const addedBytes = draft.lengthMax - heldBytes;
    this.holdCopy(addedBytes);
    const repatchedBytes = draft.change === this.#change ? 0 : REPATCHED_PART * heldBytes;
    draft.change = this.#change;
    this.record(EffectKind.PATCH, key, '', bytes, offset, 0);
    return bytes.length + (isInPlace ? gapBytes : 2 * addedBytes) + repatchedBytes;
  }

  /**
   * Counts bytes that `apply` stores although no effect contains them, or frees if negative. It
   * evicts only after the round, so a tiny entry could otherwise exhaust every replica's memory.
   */
  grow(bytes: number): void {
    this.#grownBytes = Math.max(0, this.#grownBytes + bytes);
    if (
      this.#grownBytes <= GROWN_BYTES_MIN ||
      this.#grownBytes <= this.view.chargeMax + this.borrowableBytes
    )
      return;
    throw new LimitError("OOM the new strings would exceed their shard's memory (cache.max_bytes)");
  }

  /** Counts a copy of a string that stays in memory although no effect contains it. */
  holdCopy(bytes: number): void {
    this.#heldBytes += bytes;
    if (this.#heldBytes <= HELD_BYTES_MAX) return;
    throw new LimitError(
      `ERR the command patches or copies strings of more than ${HELD_BYTES_MAX} bytes in all, ` +
        'so nothing has changed',
    );
  }

  /** Precedes an edit in place. A rollback must find the key among the writes that it undoes. */
  #listEdit(key: Bytes, value: StoredValue): void {
    const isListed = this.#undo.length > this.#undoStart && this.#undo.at(-1)!.key === key;
    if (!isListed) this.set(key, value);
  }

  /** Returns the effects since the savepoint as one change, or undefined if there are none. */
  finishChange({ effectCount }: Savepoint): EffectList | undefined {
    this.#change++;
    return this.effects.length > effectCount ? this.effects.slice(effectCount) : undefined;
  }

  record(
    kind: EffectKind,
    key: Bytes,
    argument: Bytes,
    value: Bytes,
    first: number,
    second: number,
  ): void {
    const effect = new NewEffect(kind, key, argument, value, first, second);
    this.effects.push(effect);
    this.outputBytes += effect.encodedBytes;
    if (this.#quietKeys === undefined || isQuietEffect(effect)) return;
    if (kind === EffectKind.FLUSH) this.#quietKeys.clear();
    else this.#quietKeys.delete(kind === EffectKind.COPY ? argument : key);
  }

  publish(publication: Publication): void {
    this.publications.push(publication);
    if (publication.kind !== 'message') return;
    this.outputBytes += publication.channel.length + publication.message.length;
  }

  /** With `shards`, it covers only those, and they hide their stored keys themselves. */
  flush(database: number, keepsLocks: boolean, shards?: readonly ShardView[]): void {
    this.#undo.push({ key: undefined, written: this.#written, flushed: this.#flushed });
    const locks = keepsLocks && database === 0 ? this.#retimedLocks() : noKeys;
    // The database's buffered keys stay in the map, marked as deleted, so that a WATCH of them
    // still sees a change.
    const kept: Written = new Map();
    for (const [key, value] of this.#written) {
      const isCovered =
        value !== null &&
        databaseOf(key) === database &&
        !locks.has(key) &&
        (shards?.some((one) => one.owns(key)) ?? true);
      kept.set(key, isCovered ? null : value);
    }
    this.#written = kept;
    const bits = flushBits(database, keepsLocks);
    if (shards === undefined) this.#flushed |= bits;
    for (const shard of shards ?? []) shard.flush?.(bits);
    this.#addedKeys = undefined;
    this.version++;
  }

  /** The work of a flush, here and in `apply`. */
  flushSteps(database: number): number {
    const locks = database === 0 ? 2 * (this.view.lockCount ?? 0) + this.effects.length / 8 : 0;
    return this.#written.size + locks;
  }

  /** The stored locks that have been written, and are still locks: they only got a new TTL. */
  #retimedLocks(): ReadonlySet<Bytes> {
    const isRetiming = ({ first, kind }: NewEffect): boolean =>
      kind === EffectKind.EXPIRE && first > 0;
    const retimed = this.effects.filter(isRetiming).map(({ strings }) => strings.key);
    const locks = new Set(retimed.filter((key) => this.view.keptLocks?.().has(key)));
    for (const effect of locks.size > 0 ? this.effects : []) {
      const { argument, key } = effect.strings;
      if (!isRetiming(effect)) locks.delete(effect.kind === EffectKind.COPY ? argument : key);
    }
    return locks;
  }

  /** Whether a flush, in the store or buffered, has deleted keys whose memory is not free yet. */
  get isFlushing(): boolean {
    return this.#flushed !== 0 || this.view.isFlushing;
  }

  /** The number of written keys, which `flush` and the end of a `scan` iterate over. */
  get writtenCount(): number {
    return this.#written.size;
  }

  /** The number of keys that the next `size` iterates over. */
  get uncountedKeys(): number {
    return this.#addedKeys === undefined ? this.#written.size : 0;
  }

  size(database: number): number {
    const stored = this.#isFlushed(database)
      ? this.#leftIn(database).size
      : this.view.size(database);
    if (this.#written.size === 0) return stored;
    if (this.#addedKeys === undefined) {
      const added = new Int32Array(IDEMPOTENCY_DATABASE + 1);
      for (const [key, value] of this.#written) this.#countKey(added, key, undefined, value);
      this.#addedKeys = added;
    }
    return stored + this.#addedKeys[database]!;
  }

  /** For the coordinator, whose shards know their flushes. */
  sizeIn(shard: ShardView, database: number): number {
    const added = new Int32Array(IDEMPOTENCY_DATABASE + 1);
    for (const [key, value] of this.#written) {
      if (shard.owns(key)) this.#countKey(added, key, undefined, value);
    }
    return shard.size(database) + added[database]!;
  }

  #countKey(
    added: Int32Array,
    key: Bytes,
    previous: StoredValue | null | undefined,
    value: StoredValue | null,
  ): void {
    const database = databaseOf(key);
    const isStored = previous === undefined && !this.#hides(key);
    const before = isStored ? this.view.lookup(key, false) : previous;
    added[database]! += (value ? 1 : 0) - (before ? 1 : 0);
  }

  /**
   * Keys that exist only in the overlay are returned with the last page. A client's scan of a
   * `shard` may end after they are stored, so it gets each with the page where it will be.
   */
  scan(database: number, cursor: number, count: number, prefix: Bytes, shard?: ShardView): KeyPage {
    const page = this.#isFlushed(database)
      ? { keys: [...this.#leftIn(database)], cursor: 0 }
      : (shard ?? this.view).scan(database, cursor, count, prefix);
    const hidesTags = this.#invalidTags !== undefined;
    if (this.#written.size === 0 && !hidesTags) return page;
    const keys = page.keys.filter((key) =>
      hidesTags ? this.lookup(key, false) !== undefined : this.#written.get(key) !== null,
    );
    if (page.cursor !== 0 && shard === undefined) return { keys, cursor: page.cursor };
    for (const [key, value] of this.#written) {
      if (value === null || databaseOf(key) !== database || shard?.owns(key) === false) continue;
      if (shard !== undefined && !this.#isInPage(key, cursor, page.cursor)) continue;
      if (this.#hides(key) || this.view.lookup(key, false) === undefined) keys.push(key);
    }
    return { keys, cursor: page.cursor };
  }

  /**
   * SCAN returns a key that its own request has created with the page where the store will have it.
   * A later page comes from the store, whose cursor may have passed the key by then.
   */
  #isInPage(key: Bytes, start: number, end: number): boolean {
    const cursor = start === 0 && end === 0 ? 0 : this.view.cursorOf?.(key);
    return cursor === undefined ? end === 0 : cursor >= start && (end === 0 || cursor < end);
  }

  savepoint(): Savepoint {
    this.#undoStart = this.#undo.length;
    return {
      undoCount: this.#undo.length,
      functionCalls: this.speculation?.calls ?? 0,
      effectCount: this.effects.length,
      publicationCount: this.publications.length,
      outputBytes: this.outputBytes,
      heldBytes: this.#heldBytes,
      grownBytes: this.#grownBytes,
      libraries: this.libraries,
    };
  }

  rollBack(savepoint: Savepoint): void {
    if (this.#undo.length > savepoint.undoCount) this.#undoWrites(savepoint.undoCount);
    this.#undoStart = savepoint.undoCount;
    this.effects.length = savepoint.effectCount;
    this.publications.length = savepoint.publicationCount;
    this.outputBytes = savepoint.outputBytes;
    this.#heldBytes = savepoint.heldBytes;
    this.#grownBytes = savepoint.grownBytes;
    this.#change++;
    this.libraries = savepoint.libraries;
    if (this.speculation && this.speculation.calls > savepoint.functionCalls)
      this.speculation.version++;
  }

  #undoWrites(undoCount: number): void {
    const restored = new Map<Bytes, readonly [Draft | StringDraft, position: number]>();
    while (this.#undo.length > undoCount) {
      const undo = this.#undo.pop()!;
      if ('invalidTag' in undo) {
        this.#invalidTags!.delete(undo.invalidTag);
        continue;
      }
      if (undo.key === undefined) {
        this.#written = undo.written;
        this.#flushed = undo.flushed;
        continue;
      }
      const { key, previous } = undo;
      if (previous === undefined) this.#written.delete(key);
      else this.#written.set(key, previous);
      const draft = draftOf(previous);
      if (draft !== undefined) restored.set(key, [draft, undo.position]);
      else restored.delete(key);
    }
    for (const [draft, position] of restored.values()) draft.rewind(position);
    this.#addedKeys = undefined;
    this.version++;
  }

  /**
   * Visits each key that was written since the savepoint, with its value then and now. Returns the
   * memory for the tags and idempotency records that those writes add to the cache.
   */
  forEachChange(
    savepoint: Savepoint,
    visit: (key: Bytes, before: Footprint | undefined, after: Footprint | undefined) => void,
  ): number {
    const seen = this.#undo.length > savepoint.undoCount + 1 ? new Set<Bytes>() : undefined;
    let tagBytes = 0;
    for (let at = savepoint.undoCount; at < this.#undo.length; at++) {
      const undo = this.#undo[at]!;
      if (undo.key === undefined) continue;
      tagBytes += undo.tagBytes;
      if (isIdempotencyRecord(undo.key) || seen?.has(undo.key)) continue;
      const { key, previous } = undo;
      seen?.add(key);
      const before =
        previous === undefined
          ? this.view.lookup(key, false)
          : previous && {
              dataBytes: undo.previousBytes,
              expireAtMs: previous.expireAtMs,
              type: previous.type,
            };
      visit(key, before ?? undefined, this.#written.get(key) ?? undefined);
    }
    return tagBytes;
  }

  /** Whether a buffered flush has deleted what the store has under the key. */
  #hides(key: Bytes): boolean {
    const database = databaseOf(key);
    return this.#isFlushed(database) && !this.#leftIn(database).has(key);
  }

  /** The stored keys that the buffered flushes of the database have left. */
  #leftIn(database: number): ReadonlySet<Bytes> {
    return (leavesLocks(this.#flushed, database) && this.view.keptLocks?.()) || noKeys;
  }

  #isFlushed(database: number): boolean {
    return (this.#flushed & (1 << database)) !== 0;
  }
}

/** Flushes, scans and counts do not see idempotency records. */
function databaseOf(key: Bytes): number {
  return isIdempotencyRecord(key) ? IDEMPOTENCY_DATABASE : databaseOfStored(key);
}
