/**
 * Codec of one chunk of a slot migration: keys that are read from the source group's state and
 * written to the target group's log. It is hand-written, because it returns offsets into the input
 * buffer instead of two views per key.
 */

import { valueTypes } from '../commands/key-view.js';
import { isStoredKey } from '../commands/stored-key.js';
import { CodecError, unknownField } from '../errors.js';
import { tagsError } from '../ops/key.js';
import type { KeySpan } from '../ops/key-span.js';
import { createReader, createWriter } from '../wire/wire.js';
import type { WireReader } from '../wire/wire-reader.js';

export interface MovedKey extends KeySpan {
  readonly valueStart: number;
  readonly valueEnd: number;
  readonly revision: number;
  readonly version: number;
  /** The full TTL that the key was given; 0 if it does not expire. */
  readonly ttlMs: number;
  /** When the key expires, on the source group's replicated clock; 0 if it does not expire. */
  readonly expireAtMs: number;
  readonly tags: readonly string[];
  readonly lock: boolean;
  /** With `lock`; see IMPLIED_LOCK. */
  readonly isImplied?: boolean;
  /** An index of `valueTypes`. For a collection, the value holds its encoded elements. */
  readonly type: number;
  /** If true, the target group edits its copy of the collection instead of replacing it. */
  readonly isEdit: boolean;
  /**
   * The ranges of element positions that an edit deletes before it inserts its elements: start,
   * end, start, end…
   */
  readonly deleted: readonly number[];
}

export interface MovedKeys {
  /**
   * The time on the source group's replicated clock, from which the target computes remaining TTLs.
   */
  readonly nowMs: number;
  /** Keys that the source has removed. They are deleted before `keys` are inserted. */
  readonly gone: readonly KeySpan[];
  /** Least recently used first. */
  readonly keys: readonly MovedKey[];
  readonly recency?: KeyRecency | undefined;
}

interface KeyRecency {
  /** For each of `MovedKeys.keys`, or else of `reordered`, the time since it was used. */
  readonly agesMs: readonly number[];
  /** Keys that move to the end of the LRU order. */
  readonly reordered: readonly KeySpan[];
}

const KEY_FRAMING_BYTES = 48;
/** The protobuf tag of a flag without effect, which stored entries may have. */
const COMMANDS_TAG = 0x20;
const RECENCY_TAG = 0x2a;
const noRanks: readonly number[] = [];

export class MovedKeysWriter {
  readonly #writer: ReturnType<typeof createWriter>;
  /** When each key was last used, if the chunk is to carry ages. */
  readonly usedAtMs: number[] = [];
  count = 0;

  constructor(bytesHint: number) {
    this.#writer = createWriter(bytesHint);
  }

  get length(): number {
    return this.#writer.length;
  }

  gone({ bytes, keyStart, keyEnd }: KeySpan): void {
    this.#writer.bytesAlways(1, bytes.subarray(keyStart, keyEnd));
    this.count++;
  }

  key(key: MovedKey): void {
    const { bytes, keyEnd, keyStart, valueEnd, valueStart } = key;
    const writer = this.#writer;
    writer.begin(2, KEY_FRAMING_BYTES + keyEnd - keyStart + valueEnd - valueStart);
    writer.bytes(1, bytes.subarray(keyStart, keyEnd));
    writer.bytes(2, bytes.subarray(valueStart, valueEnd));
    writer.uint(3, key.revision);
    writer.uint(4, key.version);
    writer.uint(5, key.ttlMs);
    writer.uint(6, key.expireAtMs);
    for (const tag of key.tags) writer.string(7, tag);
    writer.bool(8, key.lock);
    writer.uint(9, key.type);
    writer.bool(10, key.isEdit);
    writer.packed(11, key.deleted);
    writer.bool(12, key.isImplied === true);
    writer.end();
    this.count++;
  }

  #writeRecency({ agesMs, reordered }: KeyRecency): void {
    const fields = createWriter();
    fields.packed(1, agesMs);
    for (const { bytes, keyStart, keyEnd } of reordered) {
      fields.bytesAlways(2, bytes.subarray(keyStart, keyEnd));
    }
    this.#writer.bytesAlways(RECENCY_TAG >>> 3, fields.finish());
  }

  finish(nowMs: number, reordered?: readonly KeySpan[]): Uint8Array {
    this.#writer.uint(3, nowMs);
    const agesMs = this.usedAtMs.map((atMs) => Math.max(0, Math.round(nowMs - atMs)));
    if (agesMs.length > 0 || reordered) this.#writeRecency({ agesMs, reordered: reordered ?? [] });
    return this.#writer.finish();
  }
}

/**
 * Throws a CodecError for an unknown field or an invalid key. Log contents are decoded strictly, so
 * that all replicas read them identically.
 */
export function decodeMovedKeys(bytes: Uint8Array): MovedKeys {
  const reader = createReader(bytes);
  const gone: KeySpan[] = [];
  const keys: MovedKey[] = [];
  let nowMs = 0;
  let recency: KeyRecency | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) {
      const keyStart = reader.start();
      gone.push(checked({ bytes, keyStart, keyEnd: reader.pos }));
    } else if (tag === 0x12) keys.push(readKey(reader));
    else if (tag === 0x18) nowMs = reader.uint();
    else if (tag === COMMANDS_TAG) reader.bool();
    else if (tag === RECENCY_TAG) recency = readRecency(reader.view());
    else throw unknownField('MovedKeys', tag);
  }
  if (recency && recency.agesMs.length !== keys.length + recency.reordered.length) {
    throw new CodecError('MovedKeys: the numbers of keys and of ages differ');
  }
  return { gone, keys, nowMs, recency };
}

function readRecency(bytes: Uint8Array): KeyRecency {
  const reader = createReader(bytes);
  const agesMs: number[] = [];
  const reordered: KeySpan[] = [];
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) reader.packed(agesMs);
    else if (tag === 0x12) {
      const keyStart = reader.start();
      reordered.push(checked({ bytes, keyStart, keyEnd: reader.pos }));
    } else throw unknownField('KeyRecency', tag);
  }
  return { agesMs, reordered };
}

function readKey(reader: WireReader): MovedKey {
  let keyStart = 0;
  let keyEnd = 0;
  let valueStart = 0;
  let valueEnd = 0;
  let revision = 0;
  let version = 0;
  let ttlMs = 0;
  let expireAtMs = 0;
  const tags: string[] = [];
  let lock = false;
  let isImplied = false;
  let type = 0;
  let isEdit = false;
  let deleted = noRanks;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) {
      keyStart = reader.start();
      keyEnd = reader.pos;
    } else if (tag === 0x12) {
      valueStart = reader.start();
      valueEnd = reader.pos;
    } else if (tag === 0x18) revision = reader.uint();
    else if (tag === 0x20) version = reader.uint();
    else if (tag === 0x28) ttlMs = reader.uint();
    else if (tag === 0x30) expireAtMs = reader.uint();
    else if (tag === 0x3a) tags.push(reader.string());
    else if (tag === 0x40) lock = reader.bool();
    else if (tag === 0x48) type = reader.uint();
    else if (tag === 0x50) isEdit = reader.bool();
    else if (tag === 0x5a) deleted = readRanks(reader);
    else if (tag === 0x60) isImplied = reader.bool();
    else throw unknownField('MovedKey', tag);
  }
  reader.leave(outer);
  const isWhole = version >= 1 && revision >= version && ttlMs > 0 === expireAtMs > 0;
  if (!isWhole || (lock && ttlMs === 0) || tagsError(tags) !== undefined)
    throw new CodecError('MovedKey: invalid revision, version, TTL or tags');
  if (type >= valueTypes.length) throw new CodecError(`MovedKey: type ${type} is unknown`);
  const { bytes } = reader;
  // The fields are listed one by one: this runs for every key, and an object spread is much slower.
  return checked({
    bytes,
    keyStart,
    keyEnd,
    valueStart,
    valueEnd,
    revision,
    version,
    ttlMs,
    expireAtMs,
    tags,
    lock,
    isImplied,
    type,
    isEdit,
    deleted,
  });
}

function readRanks(reader: WireReader): number[] {
  const ranks: number[] = [];
  reader.packed(ranks);
  if (ranks.length % 2 === 0) return ranks;
  throw new CodecError('MovedKey: a range of elements to delete has a start but no end');
}

function checked<P extends KeySpan>(place: P): P {
  const { bytes, keyEnd, keyStart } = place;
  if (keyEnd > keyStart && isStoredKey(bytes, keyStart, keyEnd)) return place;
  throw new CodecError('a migrated key is empty or not UTF-8');
}
