/**
 * The token that a node attaches to a write with an idempotency key, and the records that a shard
 * keeps for it. See docs/internals/requests.md#idempotency-keys.
 *
 * A record's stored key is 0xff, IDEMPOTENCY_DATABASE, a hash of the principal (8 bytes), the
 * token's id and step, and then its anchor. Its value is the fingerprint, the mark of its pool if
 * it has one, UNIQUE_MARK if its token was unique, and the result.
 *
 * A call with `cashe-unique-key` has a unique token. The shard stores no binding for it, and the
 * token's hash of the request covers only the kinds of its ops, not their values.
 *
 * The attempts of one call may have tokens of both forms, which name the same record. The shard
 * compares only hashes of the same form.
 */
import { EXTENDED_KEY_MARK, IDEMPOTENCY_DATABASE, murmur3 } from '../cluster/slot.js';
import { type Bytes, binaryOfText, bytesOfBinary } from '../commands/binary.js';
import { KEY_BYTES_MAX, VALUE_BYTES_MAX_LIMIT } from '../limits.js';
import { FINGERPRINT_BYTES, RecordPool, resultOfRecord, withPool } from './idempotency-pools.js';

export interface IdempotencyToken {
  /** 12 bytes of a hash of the idempotency key. */
  readonly id: Bytes;
  /** 8 bytes of a hash of the whole request. */
  readonly fingerprint: Bytes;
  /** Numbers the writes of a request from 1. The record of step 0 binds the key to the request. */
  readonly step: number;
  readonly ttlMs: number;
  /** Which replies of a command are recorded. */
  readonly records: (typeof recordings)[number];
  /** A stored key, whose slot the record shares. Empty in an op that writes a key of its own. */
  readonly anchor: Bytes;
  /** The write fails with BINDING_ELSEWHERE unless its shard also has the slot of step 0. */
  readonly mustBind?: boolean;
  /** The id is random, so the write needs no binding. The fingerprint has only the kinds of ops. */
  readonly isUnique?: boolean;
}

const recordings = ['all', 'notNull', 'none'] as const;
/** Flags of an encoded token, in the byte of `records`. */
const MUST_BIND = 4;
const UNIQUE = 8;
const HEAD_BYTES = 27;
const RECORD_MARK = String.fromCharCode(EXTENDED_KEY_MARK, IDEMPOTENCY_DATABASE);
/** Keys of this database exist only as anchors, so no key group can name it. */
const FIXED_MARK = String.fromCharCode(EXTENDED_KEY_MARK, IDEMPOTENCY_DATABASE + 1);
/** The measured memory of a stored key with a TTL, beside its name and value. */
const RECORD_OVERHEAD_BYTES = 100;
/** The result of step 0, as the reply of a command. */
const BOUND = '_\r\n';
const TTL_MS_MAX = 86_400_000;

/** A key-value op's result starts with the tag of field 1, and no reply of a command does. */
export const OP_RESULT_MARK = '\x0a';
/**
 * A retry may come with the other form of token, whose fingerprint is then not compared. No pool's
 * mark and no result starts with this byte, so a record of an older format never has it.
 */
const UNIQUE_MARK = '\x05';

/** These messages are cached in sessions, so changing one would make replicas diverge. */
export const idempotencyErrors = {
  IDEMPOTENCY_KEY_REUSED: 'the idempotency key was used for a different request',
  IDEMPOTENCY_MEMORY_FULL:
    'no memory is left for idempotency keys: raise sessions.bytes_max or lower their TTL',
  IDEMPOTENCY_RESULT_TOO_LARGE:
    'a result above 4 MiB cannot be kept for an idempotency key, so nothing has changed',
} as const;

export const BINDING_ELSEWHERE = 'the idempotency key belongs to another shard';

export function encodeIdempotencyToken(token: IdempotencyToken): Bytes {
  const { id, fingerprint, step, ttlMs, records, anchor } = token;
  const flags = (token.mustBind ? MUST_BIND : 0) | (token.isUnique ? UNIQUE : 0);
  const numbers = fixed(step, 2) + fixed(ttlMs, 4) + fixed(recordings.indexOf(records) | flags, 1);
  return id + fingerprint + numbers + anchor;
}

/** Returns undefined if the token is malformed. */
export function decodeIdempotencyToken(bytes: Bytes): IdempotencyToken | undefined {
  if (bytes.length < HEAD_BYTES || bytes.length > HEAD_BYTES + KEY_BYTES_MAX + 2) return undefined;
  const ttlMs = numberAt(bytes, 22, 26);
  const flags = bytes.charCodeAt(26);
  const records = recordings[flags & ~(MUST_BIND | UNIQUE)];
  const anchor = bytes.slice(HEAD_BYTES);
  if (ttlMs === 0 || ttlMs > TTL_MS_MAX || records === undefined) return undefined;
  if (anchor === RECORD_MARK[0] || anchor.startsWith(RECORD_MARK)) return undefined;
  const step = numberAt(bytes, 20, 22);
  const [id, fingerprint] = [bytes.slice(0, 12), bytes.slice(12, 20)];
  const [mustBind, isUnique] = [(flags & MUST_BIND) !== 0, (flags & UNIQUE) !== 0];
  return { id, fingerprint, step, ttlMs, records, anchor, mustBind, isUnique };
}

/** One of 32,768 anchors for records without a key. No text has its bytes, so it joins no group. */
export function fixedAnchor(number: number): Bytes {
  const digits = [0, 3, 6, 9, 12].map((shift) => 0xf8 | ((number >> shift) & 7));
  return FIXED_MARK + String.fromCharCode(...digits);
}

/** The anchor of step 0. It depends only on the idempotency key, so any request finds it. */
export function bindingAnchor(id: Bytes): Bytes {
  return fixedAnchor(numberAt(id, 0, 2));
}

/** The prefix that all records of one principal share. */
export function idempotencyOwner(recordKey: Bytes): Bytes {
  return recordKey.slice(0, RECORD_MARK.length + 8);
}

/** Whether a token with `isUnique` has stored the record that has this value. */
function isUniqueRecord(value: Bytes): boolean {
  return resultOfRecord(value).startsWith(UNIQUE_MARK);
}

/** The memory of a record whose key and value have this size. */
export function idempotencyCharge(dataBytes: number): number {
  return dataBytes + RECORD_OVERHEAD_BYTES;
}

/** The largest result that is recorded, with or without `FeatureFormat.recordPools`. */
export function resultBytesMax(hasPools: boolean): number {
  return hasPools ? VALUE_BYTES_MAX_LIMIT : 4 * 1024 * 1024;
}

/** A shard's records, as `apply` or the evaluator of commands sees them. */
export interface IdempotencyRecords {
  owns(key: Bytes): boolean;
  get(key: Bytes): Bytes | undefined;
  put(key: Bytes, value: Bytes, ttlMs: number): void;
}

/** Checks and records one write. */
export class IdempotentWrite {
  /** The stored key of the record. */
  readonly key: Bytes;
  readonly isReused: boolean;
  /** Whether the write must fail with BINDING_ELSEWHERE. */
  readonly lacksBinding: boolean;
  /** The recorded result, if the write has already run. */
  readonly result: Bytes | undefined;
  readonly #records: IdempotencyRecords;
  readonly #token: IdempotencyToken;
  /** The record of step 0, if it belongs to this shard and is missing. */
  readonly #binding: Bytes | undefined;

  constructor(records: IdempotencyRecords, principal: string, token: IdempotencyToken) {
    const { anchor, fingerprint, id, isUnique = false, step } = token;
    const name = bytesOfBinary(binaryOfText(principal));
    const prefix = RECORD_MARK + fixed(murmur3(name, 1), 4) + fixed(murmur3(name, 2), 4) + id;
    const binding = prefix + fixed(0, 2) + bindingAnchor(id);
    this.#records = records;
    this.#token = token;
    this.key = prefix + fixed(step, 2) + anchor;
    const value = records.get(this.key);
    const binds = value === undefined && step > 0 && !isUnique && records.owns(binding);
    const first = binds ? records.get(binding) : value;
    const isChecked = first !== undefined && isUniqueRecord(first) === isUnique;
    this.isReused = isChecked && !first.startsWith(fingerprint);
    this.lacksBinding = token.mustBind === true && value === undefined && !binds;
    this.result = value && resultOfRecord(value).slice(isUniqueRecord(value) ? 1 : 0);
    this.#binding = binds && first === undefined ? binding : undefined;
  }

  /** The memory that recording a result of this size takes. */
  bytesFor(resultBytes: number): number {
    const bytes = idempotencyCharge(this.key.length + FINGERPRINT_BYTES + resultBytes);
    if (this.#binding === undefined) return bytes;
    return bytes + idempotencyCharge(this.#binding.length + FINGERPRINT_BYTES + BOUND.length);
  }

  record(result: Bytes, pool: RecordPool = RecordPool.ALLOWANCE): void {
    const { fingerprint, isUnique, ttlMs } = this.#token;
    if (this.#binding !== undefined) {
      this.#records.put(this.#binding, withPool(fingerprint, pool) + BOUND, ttlMs);
    }
    const head = withPool(fingerprint, pool) + (isUnique ? UNIQUE_MARK : '');
    this.#records.put(this.key, head + result, ttlMs);
  }
}

/** Big-endian. */
function fixed(number: number, length: number): Bytes {
  let bytes = '';
  for (let at = length - 1; at >= 0; at--)
    bytes += String.fromCharCode((number >>> (8 * at)) & 255);
  return bytes;
}

function numberAt(bytes: Bytes, start: number, end: number): number {
  let number = 0;
  for (let at = start; at < end; at++) number = number * 256 + bytes.charCodeAt(at);
  return number;
}
