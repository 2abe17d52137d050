/**
 * Effects: the primitive changes that evaluated commands put into the log. `apply` knows only
 * these, so most new commands need no new log format. See `Effect` in log.proto.
 */

import { IDEMPOTENCY_PREFIX_BYTES, isIdempotencyRecordAt } from '../cluster/slot.js';
import { CodecError, unknownField } from '../errors.js';
import { INTEGER_MAX, KEY_BYTES_MAX, VALUE_BYTES_MAX_LIMIT } from '../limits.js';
import { tagsError } from '../ops/key.js';
import type { KeySpan } from '../ops/key-span.js';
import { pushed } from '../wire/memory.js';
import { type Cursor, readLength, readVarint } from '../wire/varint.js';
import { createReader } from '../wire/wire.js';
import { type Bytes, binaryOf, binaryOfText } from './binary.js';
import { bytesField } from './binary-fields.js';
import { COMPACT_MARK } from './compact-mark.js';
import { valueTypes } from './key-view.js';
import { decodeLibraries, type LibraryTable } from './libraries.js';
import { DATABASE_COUNT, isStoredKey } from './stored-key.js';

/**
 * The kinds of primitive writes. The comments name the fields of an effect. Keys are in the form
 * that `storedKeyOf` returns. A TTL counts from the log entry's cluster time; 0 means no expiry.
 */
export const EffectKind = {
  /**
   * Sets `key` to the string `value` with a TTL of `first` ms, and removes its tags. If `second` is
   * 1 or IMPLIED_LOCK and there is a TTL, the key becomes a lock, or nothing happens if there are
   * too many.
   */
  PUT: 1,
  /** Replaces the existing `key`'s value with the string `value`, keeping its TTL and tags. */
  UPDATE: 2,
  /** Like UPDATE, but overwrites only from offset `first`, after padding with zeros if needed. */
  PATCH: 3,
  /** Deletes the existing `key`. */
  DELETE: 4,
  /** Sets the TTL of the existing `key` to `first` ms. */
  EXPIRE: 5,
  /**
   * Replaces `key` with an empty collection of type `valueTypes[second]` and TTL `first`. `value`
   * is COMPACT_MARK, or empty for the plain layout.
   */
  CREATE: 6,
  /**
   * Sets the element `argument` of the existing collection `key` to `value`. `first` is 1 if the
   * write is quiet; see `isQuietEffect`.
   */
  PUT_ELEMENT: 7,
  /** Deletes the elements at positions `first` up to but excluding `second` from `key`. */
  DELETE_ELEMENTS: 8,
  /** Copies the existing `key`, with its expiry and tags, to the key named by `argument`. */
  COPY: 9,
  /** Deletes all keys of the database whose number is `first`. `second` is 0 or KEEPS_LOCKS. */
  FLUSH: 10,
  /** Replaces the tags of the existing `key` with those in `value`; see `encodeTags`. */
  TAG: 11,
  /** Replaces the function libraries with the table in `value`; see `encodeLibraries`. */
  LIBRARIES: 12,
  /** Deletes all keys that have the one tag in `value`; see `encodeTags`. */
  INVALIDATE_TAG: 13,
} as const;
export type EffectKind = (typeof EffectKind)[keyof typeof EffectKind];

/**
 * In a PUT of `FeatureFormat.keptLocks`: the key only may be a lock, as after SET NX. It is never
 * evicted, but a flush or a clear removes it, as in Redis.
 */
export const IMPLIED_LOCK = 2;
/** In a FLUSH of `FeatureFormat.keptLocks`: the keys of `KeyView.keptLocks` stay. */
export const KEEPS_LOCKS = 1;

/**
 * A quiet write is bookkeeping, such as the time of a consumer's last read or a renewal by the SDK.
 * The key gets a new revision, so that premises and migrations see the write. WATCH, watches and
 * client-side caches do not count it as a change.
 */
export function isQuietEffect({ kind, first }: Pick<DecodedEffect, 'kind' | 'first'>): boolean {
  return kind === EffectKind.PUT_ELEMENT && first === 1;
}

/** Encodes the `value` of a TAG effect: each of the distinct tags as the string field 1. */
export function encodeTags(tags: readonly string[]): Bytes {
  return tags.map((tag) => bytesField(1, binaryOfText(tag))).join('');
}

/** Returns the tags in an effect's value. Throws a CodecError if they are malformed. */
export function tagsOfEffect({
  bytes,
  valueStart,
  valueEnd,
}: Pick<DecodedEffect, 'bytes' | 'valueEnd' | 'valueStart'>): string[] {
  const reader = createReader(bytes, valueStart, valueEnd);
  const tags: string[] = [];
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field !== 0x0a) throw new CodecError('a log entry has a malformed list of tags');
    tags.push(reader.string());
  }
  return tags;
}

/** Returns the table of a LIBRARIES effect. Throws a CodecError if it is malformed. */
export function librariesOfEffect({ bytes, valueStart, valueEnd }: DecodedEffect): LibraryTable {
  return decodeLibraries(binaryOf(bytes, valueStart, valueEnd));
}

/** A zero-copy view of an effect in a log entry. */
export class DecodedEffect implements KeySpan {
  bytes: Uint8Array;
  kind: EffectKind = EffectKind.PUT;
  keyStart = 0;
  keyEnd = 0;
  argumentStart = 0;
  argumentEnd = 0;
  valueStart = 0;
  valueEnd = 0;
  first = 0;
  second = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

/**
 * Decodes concatenated effects, which form a `cashe.raft.v1.EffectList`. Throws a CodecError if
 * they are malformed.
 */
export function decodeEffects(
  bytes: Uint8Array,
  start: number = 0,
  end: number = bytes.length,
): DecodedEffect[] {
  const cursor = { bytes, pos: start };
  let effects: DecodedEffect[] | undefined;
  while (cursor.pos < end) {
    const tag = bytes[cursor.pos++];
    const length = readLength(cursor, end);
    if (tag !== 0x0a || length < 0) throw new CodecError('malformed list of effects');
    effects = pushed(effects, readEffect(cursor, cursor.pos + length));
  }
  return effects ?? [];
}

function readEffect(cursor: Cursor, end: number): DecodedEffect {
  const effect = new DecodedEffect(cursor.bytes);
  let kind = 0;
  for (let last = 0; cursor.pos < end; ) {
    const tag = cursor.bytes[cursor.pos++]!;
    const hasLength = (tag & 7) === 2;
    const number = hasLength ? readLength(cursor, end) : readVarint(cursor, end);
    if (tag <= last || number < 0) {
      throw new CodecError('a key change in a log entry has a malformed or out-of-order field');
    }
    last = tag;
    const start = cursor.pos;
    if (hasLength) cursor.pos += number;
    if (tag === 0x08) kind = number;
    else if (tag === 0x12) {
      effect.keyStart = start;
      effect.keyEnd = cursor.pos;
    } else if (tag === 0x1a) {
      effect.argumentStart = start;
      effect.argumentEnd = cursor.pos;
    } else if (tag === 0x22) {
      effect.valueStart = start;
      effect.valueEnd = cursor.pos;
    } else if (tag === 0x28) effect.first = number;
    else if (tag === 0x30) effect.second = number;
    else throw unknownField('Effect', tag);
  }
  effect.kind = kind as EffectKind;
  checkEffect(effect);
  return effect;
}

/** Throws a CodecError if the effect is invalid in any state. */
export function checkEffect(effect: DecodedEffect): void {
  const { kind } = effect;
  if (kind < EffectKind.PUT || kind > EffectKind.INVALIDATE_TAG) {
    throw new CodecError(`Effect: kind ${kind} is unknown`);
  }
  if (!isValid(effect)) {
    throw new CodecError(
      `a key change (kind ${kind}) in a log entry has a field that is out of range`,
    );
  }
}

function isValid(effect: DecodedEffect): boolean {
  const { bytes, kind, first, second } = effect;
  if (!(first >= 0 && first <= INTEGER_MAX && second >= 0 && second <= INTEGER_MAX)) return false;
  if (kind === EffectKind.FLUSH) return first < DATABASE_COUNT;
  if (kind === EffectKind.LIBRARIES) return librariesOfEffect(effect).version > 0;
  if (kind === EffectKind.INVALIDATE_TAG) return tagsOfEffect(effect).length === 1;
  if (!isKey(bytes, effect.keyStart, effect.keyEnd)) return false;
  if (isIdempotencyRecordAt(bytes, effect.keyStart)) return kind === EffectKind.PUT && first > 0;
  if (kind === EffectKind.CREATE) {
    const mark = binaryOf(bytes, effect.valueStart, effect.valueEnd);
    return second >= 1 && second < valueTypes.length && (mark === '' || mark === COMPACT_MARK);
  }
  if (kind === EffectKind.COPY) return isKey(bytes, effect.argumentStart, effect.argumentEnd);
  if (kind === EffectKind.PATCH) {
    return first + effect.valueEnd - effect.valueStart <= VALUE_BYTES_MAX_LIMIT;
  }
  if (kind === EffectKind.TAG) {
    const tags = tagsOfEffect(effect);
    return tagsError(tags) === undefined && new Set(tags).size === tags.length;
  }
  return kind !== EffectKind.DELETE_ELEMENTS || first <= second;
}

/**
 * Allows two bytes over the key limit, for the prefix that `storedKeyOf` may add. A key in another
 * form would make the next snapshot unreadable.
 */
function isKey(bytes: Uint8Array, start: number, end: number): boolean {
  const prefixBytes = 2 + (isIdempotencyRecordAt(bytes, start) ? IDEMPOTENCY_PREFIX_BYTES : 0);
  return (
    end > start && end - start <= KEY_BYTES_MAX + prefixBytes && isStoredKey(bytes, start, end)
  );
}

/** Whether the effect is a flush or a table of functions, neither of which has a key. */
export function isShardWide({ kind }: { readonly kind: EffectKind }): boolean {
  return kind === EffectKind.FLUSH || kind === EffectKind.LIBRARIES;
}
