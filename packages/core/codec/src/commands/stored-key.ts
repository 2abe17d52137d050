/**
 * How a key of the command layer is stored. A non-empty UTF-8 key of database 0 is stored as it is,
 * so that commands and ops share it. Every other key is an extended key: it is stored behind a
 * prefix of two bytes, 0xff and the database. No UTF-8 text contains 0xff.
 *
 * Extended keys thus sort after all others. The scans, counts, clears and watches of the key-value
 * API skip them.
 */

import {
  EXTENDED_KEY_MARK,
  IDEMPOTENCY_DATABASE,
  IDEMPOTENCY_PREFIX_BYTES,
  SLOT_COUNT,
  slotOfBinary,
  slotOfKey,
} from '../cluster/slot.js';
import { SHORT_KEY_BYTES_MAX } from '../limits.js';
import { COORDINATOR_KEY } from '../log/span.js';
import { isUtf8 } from '../wire/utf8.js';
import { type Bytes, textOfBinary } from './binary.js';

export const DATABASE_COUNT = 16;

export function storedKeyOf(database: number, key: Bytes): Bytes {
  if (database === 0 && key !== '' && textOfBinary(key) !== undefined) return key;
  return String.fromCharCode(EXTENDED_KEY_MARK, database) + key;
}

/** Whether the bytes are a valid key in the store: UTF-8, or 0xff, a database and any bytes. */
export function isStoredKey(bytes: Uint8Array, start: number, end: number): boolean {
  if (start === end || bytes[start] !== EXTENDED_KEY_MARK) return isUtf8(bytes, start, end);
  if (bytes[start + 1] === IDEMPOTENCY_DATABASE) return end - start > IDEMPOTENCY_PREFIX_BYTES;
  return end - start >= 2 && bytes[start + 1]! < DATABASE_COUNT;
}

export function isIdempotencyRecord(stored: Bytes): boolean {
  return (
    stored.charCodeAt(0) === EXTENDED_KEY_MARK && stored.charCodeAt(1) === IDEMPOTENCY_DATABASE
  );
}

/** For an idempotency record, this and `keyOfStored` describe its anchor, whose slot it has. */
export function databaseOfStored(stored: Bytes): number {
  if (isIdempotencyRecord(stored)) return databaseOfStored(stored.slice(IDEMPOTENCY_PREFIX_BYTES));
  return stored.charCodeAt(0) === EXTENDED_KEY_MARK ? stored.charCodeAt(1) : 0;
}

export function keyOfStored(stored: Bytes): Bytes {
  if (isIdempotencyRecord(stored)) return keyOfStored(stored.slice(IDEMPOTENCY_PREFIX_BYTES));
  return stored.charCodeAt(0) === EXTENDED_KEY_MARK ? stored.slice(2) : stored;
}

/**
 * Chooses the key of an `execute` or `query` op, which only routes the op to a slot. A Redis key
 * cannot always be used, because an op's key must be non-empty UTF-8, and short enough for a
 * node of any release.
 */
export class RoutingKeys {
  readonly #bySlot = new Map<number, string>();
  #candidate = 0;

  /** Returns a routing key in the same slot as the command's key. */
  ofKey(key: Bytes): string {
    const text =
      key.length > 0 && key.length <= SHORT_KEY_BYTES_MAX ? textOfBinary(key) : undefined;
    return text === undefined || text === COORDINATOR_KEY ? this.ofSlot(slotOfBinary(key)) : text;
  }

  ofSlot(slot: number): string {
    while (!this.#bySlot.has(slot % SLOT_COUNT)) {
      const key = (this.#candidate++).toString(36);
      this.#bySlot.set(slotOfKey(key), key);
    }
    return this.#bySlot.get(slot % SLOT_COUNT)!;
  }
}
