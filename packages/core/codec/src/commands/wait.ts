/**
 * Codec of a `cashe.v1.CommandRequest` that holds a `CommandWait`: the long poll of a blocked
 * client. See docs/internals/commands.md#blocking-commands.
 */
import { CodecError, unknownField } from '../errors.js';
import { KEY_BYTES_MAX } from '../limits.js';
import { type Bytes, binaryOf, bytesOfBinary, detached } from './binary.js';
import { bytesField, FieldReader, uintField } from './binary-fields.js';
import { type ValueType, valueTypes } from './key-view.js';
import type { CommandArgs } from './request.js';
import { DATABASE_COUNT } from './stored-key.js';

export interface CommandWait {
  /** Identifies the waiter across its polls, among the waiters of one principal. */
  readonly id: Bytes;
  readonly database: number;
  /** The keys to wait for. An empty list cancels the wait. */
  readonly keys: readonly Bytes[];
  /** Only a key of this type wakes the waiter. */
  readonly type: ValueType;
  /**
   * The blocked command removes what it finds, as BLPOP does, so each new element wakes only one
   * waiter.
   */
  readonly consumes: boolean;
  /** The consumer group from which XREADGROUP takes entries. */
  readonly group?: Bytes | undefined;
  /** How long the leader may hold the poll. */
  readonly waitMs: number;
}

/** The limit on the keys of one wait. */
export const WAIT_KEYS_MAX = 16_384;
const GROUP_BYTES_MAX = 64 * 1024;
const ID_BYTES_MAX = 64;
const WAIT_FIELD = 6;
const WAIT_TAG = WAIT_FIELD * 8 + 2;

export const WOKEN_COMMAND = 'cashe.woken';

/** Wraps a blocking command, so that the leader knows for which waiter it runs. */
export function asWoken(waiterId: Bytes, args: CommandArgs): CommandArgs {
  return [WOKEN_COMMAND, waiterId, ...args];
}

/** Whether the value of a `query` op is a wait, without decoding it. */
export function isCommandWait(request: Uint8Array): boolean {
  return request[0] === WAIT_TAG;
}

export function encodeCommandWait(wait: CommandWait): Uint8Array {
  let message = bytesField(1, wait.id) + uintField(2, wait.database);
  for (const key of wait.keys) message += bytesField(3, key);
  message += uintField(4, valueTypes.indexOf(wait.type));
  message += uintField(5, wait.consumes ? 1 : 0) + uintField(6, wait.waitMs);
  if (wait.group !== undefined) message += bytesField(7, wait.group);
  return bytesOfBinary(bytesField(WAIT_FIELD, message));
}

/** Throws a CodecError if the wait is malformed, or is not the request's only field. */
export function decodeCommandWait(request: Uint8Array): CommandWait {
  const reader = new FieldReader(binaryOf(request));
  if (reader.next() !== WAIT_TAG) throw new CodecError('the request is not a wait');
  const keys: Bytes[] = [];
  let id = '';
  let database = 0;
  let type: ValueType | undefined = valueTypes[0];
  let consumes = false;
  let waitMs = 0;
  let group: Bytes | undefined;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) id = detached(reader.bytes());
    else if (tag === 0x10) database = reader.uint();
    else if (tag === 0x1a) keys.push(detached(reader.bytes()));
    else if (tag === 0x20) type = valueTypes[reader.uint()];
    else if (tag === 0x28) consumes = reader.uint() !== 0;
    else if (tag === 0x30) waitMs = reader.uint();
    else if (tag === 0x3a) group = detached(reader.bytes());
    else throw unknownField('CommandWait', tag);
    if (keys.length > WAIT_KEYS_MAX) {
      throw new CodecError(`a blocking command may wait for at most ${WAIT_KEYS_MAX} keys`);
    }
  }
  reader.leave(outer);
  if (reader.next() !== 0) throw new CodecError('a wait must be the only field of its request');
  if (id === '' || id.length > ID_BYTES_MAX) {
    throw new CodecError(`the id of a wait must have 1 to ${ID_BYTES_MAX} bytes`);
  }
  if (database >= DATABASE_COUNT) {
    throw new CodecError(`the database must be from 0 to ${DATABASE_COUNT - 1}`);
  }
  if (keys.some((key) => key.length > KEY_BYTES_MAX)) {
    throw new CodecError(`a key has more than ${KEY_BYTES_MAX} bytes`);
  }
  if (type === undefined) throw new CodecError('a wait has an unknown type');
  if (group !== undefined && (type !== 'stream' || !consumes || group.length > GROUP_BYTES_MAX)) {
    throw new CodecError('a wait has an invalid consumer group');
  }
  return { id, database, keys, type, consumes, group, waitMs };
}
