/**
 * A database as commands see it. Each write is buffered in the overlay, which also records it for
 * the log.
 */
import {
  BinaryParts,
  type Bytes,
  type CollectionType,
  chargeOfTags,
  EDITABLE_BYTES_MIN,
  EffectKind,
  encodeTags,
  FeatureFormat,
  INTEGER_MAX,
  KEEPS_LOCKS,
  KEY_BYTES_MAX,
  keyOfStored,
  LARGE_VALUE_BYTES_MIN,
  type LentValue,
  noKeyGroups,
  SHORT_KEY_BYTES_MAX,
  type StoredValue,
  type StringParts,
  storedKeyOf,
  type ValueType,
  weightOfTags,
} from '@cashe/codec';
import type { Collection, Expiry, Keyspace } from '../command.js';
import { CommandError, WRONG_TYPE } from '../errors.js';
import { BYTES_PER_STEP, STEPS_PER_ACCESS, STEPS_PER_EDIT } from '../limits.js';
import { type KeyspaceUser, OpenCollection } from './open-collection.js';
import type { Overlay } from './overlay.js';
import { copyOf, draftOf, PatchedValue, stringValue, withExpiry } from './values.js';
import { checkCharge, checkSize, expiryAfter } from './write-limits.js';

/** A long key is hashed and compared several times, which costs one step per this many bytes. */
const KEY_BYTES_PER_STEP = 32;
const SWAP_PAGE_KEYS = 1024;
/** Holds a value while two keys of the same name change places. */
const SPARE_KEY = '\xffswapdb';

/** A key that changes its database, and the value that its name has there. */
interface Move {
  readonly from: Bytes;
  readonly to: Bytes;
  readonly value: StoredValue;
  readonly displaced: StoredValue | undefined;
}

export class OverlayKeyspace implements Keyspace {
  readonly index: number;
  readonly #user: KeyspaceUser;
  readonly #overlay: Overlay;

  constructor(user: KeyspaceUser, index: number) {
    this.index = index;
    this.#user = user;
    this.#overlay = user.overlay;
  }

  type(key: Bytes): ValueType | undefined {
    return this.#overlay.lookup(this.#stored(key), false)?.type;
  }

  touch(key: Bytes): boolean {
    return this.#overlay.lookup(this.#stored(key), true) !== undefined;
  }

  get(key: Bytes): Bytes | undefined {
    return this.#read(key)?.value;
  }

  lend(key: Bytes): LentValue | undefined {
    const found = this.#read(key);
    if (found === undefined) return undefined;
    const parts = this.#user.lendsValues && found.dataBytes >= LARGE_VALUE_BYTES_MIN && found.parts;
    return parts instanceof BinaryParts ? parts.bytes : found.value;
  }

  #read(key: Bytes): StoredValue | undefined {
    const found = this.#use(this.#stored(key), 'string');
    if (found !== undefined) this.#user.charge(found.dataBytes / BYTES_PER_STEP);
    return found;
  }

  parts(key: Bytes): StringParts {
    const found = this.#use(this.#stored(key), 'string');
    return found?.parts ?? found?.value ?? '';
  }

  put(key: Bytes, value: Bytes, expiry: Expiry): void {
    const stored = this.#stored(key);
    const old = expiry === 'keep' ? this.#overlay.lookup(stored, false) : undefined;
    if (old?.type === 'string') {
      this.#putString(stored, value, old.expireAtMs);
      this.#overlay.record(EffectKind.UPDATE, stored, '', value, 0, 0);
      return;
    }
    const ttlMs = old === undefined ? this.#ttlOf(expiry) : this.#ttlLeft(old);
    if (ttlMs < 0) {
      this.delete(key);
      return;
    }
    this.#putString(stored, value, this.#expiryAfter(ttlMs));
    this.#overlay.record(EffectKind.PUT, stored, '', value, ttlMs, 0);
  }

  patch(key: Bytes, offset: number, bytes: Bytes): void {
    checkSize(offset + bytes.length, this.#user.environment);
    const stored = this.#stored(key);
    const old = this.#use(stored, 'string');
    const isLarge = Math.max(old?.dataBytes ?? 0, offset + bytes.length) >= EDITABLE_BYTES_MIN;
    if (old === undefined) {
      this.put(key, '\0'.repeat(offset) + bytes, 'default');
      return;
    }
    const overlay = this.#overlay;
    const copiedBytes = overlay.patch(stored, old, offset, bytes, isLarge);
    this.#user.charge(STEPS_PER_ACCESS + copiedBytes / BYTES_PER_STEP);
    checkCharge(overlay, stored, overlay.lookup(stored, false)!);
  }

  delete(key: Bytes): boolean {
    const stored = this.#stored(key);
    const old = this.#overlay.lookup(stored, false);
    if (old === undefined) return false;
    this.#overlay.grow(-stringBytes(old));
    this.#overlay.set(stored, null);
    this.#overlay.record(EffectKind.DELETE, stored, '', '', 0, 0);
    return true;
  }

  expiresAt(key: Bytes): number | undefined {
    const expireAtMs = this.#overlay.lookup(this.#stored(key), false)?.expireAtMs;
    if (expireAtMs === undefined || expireAtMs === 0) return expireAtMs;
    return expireAtMs + this.#user.environment.wallOffsetMs;
  }

  expire(key: Bytes, atMs: number | undefined): void {
    const stored = this.#stored(key);
    const old = this.#overlay.lookup(stored, false);
    if (old === undefined) return;
    const ttlMs = atMs === undefined ? 0 : this.#ttlOf(atMs);
    if (ttlMs < 0) {
      this.delete(key);
      return;
    }
    this.#store(stored, withExpiry(old, this.#expiryAfter(ttlMs)));
    this.#overlay.record(EffectKind.EXPIRE, stored, '', '', ttlMs, 0);
  }

  copy(key: Bytes, to: Bytes, database: number): void {
    const stored = this.#stored(key);
    const target = this.#stored(to, database);
    const old = this.#overlay.lookup(stored, false);
    if (old === undefined || stored === target) return;
    if (old.type === 'string') this.#user.charge(old.dataBytes / BYTES_PER_STEP);
    if (old instanceof PatchedValue) this.#overlay.holdCopy(old.dataBytes);
    this.#overlay.grow(stringBytes(old) - stringBytes(this.#overlay.lookup(target, false)));
    this.#store(target, copyOf(old));
    this.#recordCopy(stored, target, old);
  }

  #recordCopy(from: Bytes, to: Bytes, value: StoredValue): void {
    const user = this.#user;
    const tagCount = value.metadata?.().tags.length ?? 0;
    user.charge(STEPS_PER_EDIT * (weightOfTags(tagCount) - 1));
    this.#overlay.record(EffectKind.COPY, from, to, '', 0, 0);
    user.environment.gathering?.copied(
      this.#overlay.effects.at(-1)!,
      value,
      user.charge.bind(user),
    );
  }

  tag(key: Bytes, tags: readonly string[]): boolean {
    const stored = this.#stored(key);
    const old = this.#overlay.lookup(stored, false);
    if (old === undefined) return false;
    const copiedBytes = old.type === 'string' ? old.dataBytes : 0;
    this.#user.charge(STEPS_PER_EDIT * (1 + tags.length) + copiedBytes / BYTES_PER_STEP);
    const tagBytes = chargeOfTags(tags);
    const value = withExpiry(old, old.expireAtMs);
    checkCharge(this.#overlay, stored, value, tagBytes);
    this.#overlay.set(stored, value, tagBytes);
    this.#overlay.record(EffectKind.TAG, stored, '', encodeTags(tags), 0, 0);
    return true;
  }

  collection(key: Bytes, type: CollectionType): Collection {
    const stored = this.#stored(key);
    return new OpenCollection(this.#user, stored, type, this.#use(stored, type));
  }

  memoryBytes(key: Bytes): number | undefined {
    const stored = this.#stored(key);
    const found = this.#overlay.lookup(stored, false);
    return found && this.#overlay.view.chargeOf(stored, found.dataBytes, found.expireAtMs > 0);
  }

  scan(
    cursor: number,
    count: number,
    prefix: Bytes = '',
  ): { readonly cursor: number; readonly keys: Bytes[] } {
    const user = this.#user;
    const examined = Math.min(count, SWAP_PAGE_KEYS * 8);
    const shard = user.shards?.[0];
    const page = this.#overlay.scan(this.index, cursor, examined, prefix, shard);
    if (shard !== undefined && page.cursor !== 0) user.charge(this.#overlay.writtenCount);
    const iterated = page.cursor === 0 ? this.#overlay.writtenCount + page.keys.length : examined;
    user.charge(STEPS_PER_ACCESS + iterated * 2);
    const keys = page.keys.map(keyOfStored).filter((key) => user.mayRead(key));
    return { cursor: page.cursor, keys };
  }

  peek(key: Bytes): ValueType | undefined {
    const user = this.#user;
    user.charge(STEPS_PER_ACCESS);
    if (key.length > KEY_BYTES_MAX || !user.mayRead(key)) return undefined;
    const { keySlots, ownsSlot } = user.environment;
    if (ownsSlot?.((keySlots?.groups ?? noKeyGroups).slotOf(key, this.index)) === false)
      return undefined;
    const stored = storedKeyOf(this.index, key);
    if (user.shards?.[0]?.owns(stored) === false) return undefined;
    return this.#overlay.lookup(stored, false)?.type;
  }

  size(): number {
    this.#user.charge(STEPS_PER_ACCESS + this.#overlay.uncountedKeys);
    return this.#overlay.size(this.index);
  }

  flush(): void {
    const [user, overlay] = [this.#user, this.#overlay];
    const keepsLocks = this.index === 0 && user.useFormatIfKnown(FeatureFormat.keptLocks);
    user.charge(STEPS_PER_ACCESS + overlay.flushSteps(this.index));
    overlay.flush(this.index, keepsLocks, user.environment.gathering && user.shards);
    overlay.record(EffectKind.FLUSH, '', '', '', this.index, keepsLocks ? KEEPS_LOCKS : 0);
  }

  /** A key's database is part of its stored name, so the keys are moved one by one. */
  swap(database: number): void {
    const overlay = this.#overlay;
    const spare = this.#spareKey(database);
    // Everything is read before the first write, while lookups in the overlay are still cheap.
    const moves = this.#movesOf(this.index, database);
    const returns = this.#movesOf(database, this.index).filter(({ displaced }) => !displaced);
    for (const { from, to, value, displaced } of moves.concat(returns)) {
      this.#store(to, this.#moved(value));
      if (displaced === undefined) {
        overlay.set(from, null);
        this.#recordCopy(from, to, value);
        overlay.record(EffectKind.DELETE, from, '', '', 0, 0);
      } else {
        this.#store(from, this.#moved(displaced));
        this.#recordCopy(to, spare, displaced);
        this.#recordCopy(from, to, value);
        this.#recordCopy(spare, from, displaced);
      }
    }
    if (moves.some(({ displaced }) => displaced))
      overlay.record(EffectKind.DELETE, spare, '', '', 0, 0);
  }

  #spareKey(database: number): Bytes {
    for (let key = SPARE_KEY, suffix = 0; ; key = SPARE_KEY + suffix++) {
      const names = [this.#stored(key), this.#stored(key, database)];
      if (!names.some((name) => this.#overlay.lookup(name, false))) return names[0]!;
    }
  }

  #movesOf(source: number, target: number): Move[] {
    const overlay = this.#overlay;
    this.#user.charge(overlay.uncountedKeys + overlay.writtenCount);
    const isTargetEmpty = overlay.size(target) === 0;
    const moves: Move[] = [];
    let cursor = 0;
    do {
      this.#user.charge(SWAP_PAGE_KEYS * 2);
      const page = overlay.scan(source, cursor, SWAP_PAGE_KEYS, '');
      for (const from of page.keys) {
        const to = this.#stored(keyOfStored(from), target);
        const displaced = isTargetEmpty ? undefined : overlay.lookup(to, false);
        // The coordinator may not have fetched the key yet.
        const value = overlay.lookup(from, false);
        if (value !== undefined) moves.push({ from, to, value, displaced });
      }
      cursor = page.cursor;
    } while (cursor !== 0);
    return moves;
  }

  /** Only a draft is copied, because it belongs to one key. `apply` copies every string. */
  #moved(value: StoredValue): StoredValue {
    this.#user.charge(STEPS_PER_EDIT + stringBytes(value) / BYTES_PER_STEP);
    if (value instanceof PatchedValue) this.#overlay.holdCopy(value.dataBytes);
    return draftOf(value) === undefined ? value : copyOf(value);
  }

  #stored(key: Bytes, database: number = this.index): Bytes {
    if (key.length > SHORT_KEY_BYTES_MAX) this.#checkLong(key);
    this.#user.charge(STEPS_PER_ACCESS);
    this.#user.useKey(key, database);
    return storedKeyOf(database, key);
  }

  #checkLong({ length }: Bytes): void {
    if (length > KEY_BYTES_MAX) {
      throw new CommandError(`ERR the key has ${length} bytes, more than ${KEY_BYTES_MAX}`);
    }
    this.#user.charge(length / KEY_BYTES_PER_STEP);
  }

  #use(stored: Bytes, type: ValueType): StoredValue | undefined {
    const found = this.#overlay.lookup(stored, true);
    this.#user.looked(found !== undefined, stored);
    if (found !== undefined && found.type !== type) throw new CommandError(WRONG_TYPE);
    return found;
  }

  #putString(stored: Bytes, value: Bytes, expireAtMs: number): void {
    checkSize(value.length, this.#user.environment);
    this.#user.charge(value.length / BYTES_PER_STEP);
    this.#store(stored, stringValue(value, expireAtMs));
  }

  #store(stored: Bytes, value: StoredValue): void {
    checkCharge(this.#overlay, stored, value);
    this.#overlay.set(stored, value);
  }

  /** Returns 0 for no expiry, and -1 for an expiry in the past. */
  #ttlOf(expiry: Expiry): number {
    const { defaultTtlMs, view, wallOffsetMs } = this.#user.environment;
    if (typeof expiry === 'string') return defaultTtlMs;
    const ttlMs = Math.min(expiry - wallOffsetMs, INTEGER_MAX) - view.nowMs;
    return ttlMs > 0 ? Math.ceil(ttlMs) : -1;
  }

  #ttlLeft({ expireAtMs }: StoredValue): number {
    return expireAtMs === 0 ? 0 : expireAtMs - this.#overlay.view.nowMs;
  }

  #expiryAfter(ttlMs: number): number {
    return expiryAfter(this.#overlay, ttlMs);
  }
}

function stringBytes(value: StoredValue | undefined): number {
  return value?.type === 'string' ? value.dataBytes : 0;
}
