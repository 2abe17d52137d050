/**
 * The table of ops: each op's field in `cashe.v1.Op`, the arguments it accepts and its properties.
 * Encoding, decoding, queueing, authorization and display all follow this table. To add an op,
 * extend `opRules` and `opFor`; the compiler then reports the remaining places.
 */

import { Code } from '../code.js';
import type { Bytes } from '../commands/binary.js';
import type { CommandRequest, QueryResult } from '../commands/request.js';
import { BASE_FORMAT } from '../log/feature-formats.js';
import { encodeStep } from './gen/values.js';
import { decodeStep, type IncrementInput } from './increment.js';
import { encodeScanRange, type RangeInput } from './scan.js';
import { type ChangesQuery, encodeChangesQuery } from './watch.js';

/** Writes are logged and applied once by every replica. They need the write permission. */
export type WriteKind =
  | ('set' | 'delete' | 'touch' | 'getAndTouch' | 'increment')
  | ('transaction' | 'invalidateTag' | 'execute' | 'record');
/** Reads are served from the current state and never logged. They need the read permission. */
export type ReadKind = 'get' | 'has' | 'ttl' | 'scan' | 'count' | 'clear' | 'changes' | 'query';
export type OpKind = WriteKind | ReadKind;
/** A batch contains only writes or only reads. */
export type OpsKind = 'write' | 'read';

/** All op kinds share one object shape; unused fields are 0, false or empty. */
export interface Op extends OpFields {
  readonly kind: OpKind;
  readonly key: string;
  /** The commands that a large `value` encodes, which spares a leader in this process a copy. */
  readonly request?: CommandRequest | undefined;
}

interface OpFields {
  readonly value: Uint8Array;
  /** 0 if no TTL was specified. */
  readonly ttlMs: number;
  /** Keep the key's current expiry. */
  readonly keepTtl: boolean;
  /** Never expire, even if a default TTL is configured. */
  readonly noTtl: boolean;
  /** Write only if the key does not exist. */
  readonly ifAbsent: boolean;
  /** Write only if the key exists. */
  readonly ifPresent: boolean;
  /** Write only if the key's current value has this revision; 0 means no condition. */
  readonly ifRevision: number;
  /** Return the previous value. This also requires the read permission. */
  readonly returnPrevious: boolean;
  /** Marks a delete as part of a clear, so that watchers receive a `clear` event. */
  readonly clearing: boolean;
  /** Marks the key of a set as a lock, which is never evicted. Requires `ttlMs`. */
  readonly lock: boolean;
  /** Invalidation tags: `invalidateTag` removes all keys that have a given tag. */
  readonly tags: readonly string[];
  /** An encoded `IdempotencyToken`. */
  readonly idempotency?: Bytes | undefined;
  /** The leader admits the `set` only while this token is valid. `apply` ignores it. */
  readonly loadToken?: Bytes | undefined;
  /** An encoded `CacheRead`. */
  readonly cacheRead?: Uint8Array | undefined;
}

export type OpField = keyof OpFields;
export type ProvidedFields = { readonly [Field in OpField]?: OpFields[Field] | undefined };

interface FieldRule {
  /** Protobuf tag byte (`field * 8 + wire type`), the same in every op that has the field. */
  readonly tag: number;
  /** The field's name in the .proto file and in error messages. */
  readonly name: string;
}

/** Protobuf tag byte of the key field, the same in every op. */
export const KEY_TAG = 0x0a;
export const opFields: { readonly [Field in OpField]: FieldRule } = {
  value: { tag: 0x12, name: 'value' },
  ttlMs: { tag: 0x18, name: 'ttl_ms' },
  keepTtl: { tag: 0x20, name: 'keep_ttl' },
  noTtl: { tag: 0x28, name: 'no_ttl' },
  ifAbsent: { tag: 0x30, name: 'if_absent' },
  ifPresent: { tag: 0x38, name: 'if_present' },
  ifRevision: { tag: 0x40, name: 'if_revision' },
  returnPrevious: { tag: 0x48, name: 'return_previous' },
  clearing: { tag: 0x50, name: 'clearing' },
  lock: { tag: 0x58, name: 'lock' },
  tags: { tag: 0x62, name: 'tags' },
  idempotency: { tag: 0x6a, name: 'idempotency' },
  loadToken: { tag: 0x72, name: 'load_token' },
  cacheRead: { tag: 0x7a, name: 'cache_read' },
};

export interface OpRule {
  /** Protobuf tag in `cashe.v1.Op`, below 256. It equals the first byte of its varint. */
  readonly tag: number;
  readonly does: OpsKind;
  /** The log format that added the op, if that is above the base format. */
  readonly format?: number;
  /** The fields that the op accepts in addition to its key, in field number order. */
  readonly takes: readonly OpField[];
  /** The write has no effect on a missing key and returns NOT_FOUND. */
  readonly needsKey?: true;
  /** The op requires either `ttlMs` or `noTtl`. */
  readonly needsTtl?: true;
  /** The op is an increment: its value holds the encoded arguments, and it returns the counter. */
  readonly isCount?: true;
  /** The write is broadcast to every shard. Its key field holds an invalidation tag, not a key. */
  readonly isForAll?: true;
  /** The op is allowed inside a transaction. */
  readonly isStep?: true;
  /** The read's key is a prefix, which may be empty, and its result is a page. */
  readonly isRange?: true;
  /** The read lists keys to be deleted, so it also needs the write permission on them. */
  readonly isRemoval?: true;
  /** The read refreshes the key's LRU position and counts as a cache hit or miss. */
  readonly isUse?: true;
  /** The op's key only routes it, by its plain hash, and its value is no value of that key. */
  readonly isRouted?: true;
  /**
   * The op's value is an encoded `CommandRequest`, which the leader evaluates. Slots and
   * permissions are checked for the keys that the commands use.
   */
  readonly isEvaluated?: true;
}

const opRules: {
  readonly [Kind in OpKind]: OpRule & { does: Kind extends WriteKind ? 'write' : 'read' };
} = {
  set: {
    tag: 0x0a,
    does: 'write',
    takes: [
      ...(['value', 'ttlMs', 'keepTtl', 'noTtl'] as const),
      ...(['ifAbsent', 'ifPresent', 'ifRevision', 'returnPrevious', 'lock', 'tags'] as const),
      'idempotency',
      'loadToken',
    ],
    isStep: true,
  },
  delete: {
    tag: 0x12,
    does: 'write',
    takes: ['ifRevision', 'returnPrevious', 'clearing', 'idempotency'],
    needsKey: true,
    isStep: true,
  },
  touch: {
    tag: 0x2a,
    does: 'write',
    takes: ['ttlMs', 'noTtl', 'idempotency'],
    needsKey: true,
    needsTtl: true,
    isStep: true,
  },
  /** A touch that also returns the value. */
  getAndTouch: {
    tag: 0x42,
    does: 'write',
    takes: ['ttlMs', 'noTtl', 'idempotency'],
    needsKey: true,
    needsTtl: true,
  },
  increment: {
    tag: 0x3a,
    does: 'write',
    takes: ['value', 'ttlMs', 'noTtl', 'idempotency'],
    isCount: true,
    isStep: true,
  },
  // The op's key is the transaction's first key, and its value is an encoded `Transaction`.
  transaction: { tag: 0x6a, does: 'write', takes: ['value', 'idempotency'] },
  // The op's key is the tag to invalidate.
  invalidateTag: { tag: 0x62, does: 'write', takes: [], isForAll: true },
  execute: { tag: 0x7a, does: 'write', takes: ['value'], isRouted: true, isEvaluated: true },
  // Stores its value as the result in its token's record. If that record exists, the op instead
  // returns it as the previous value of a failed condition. The result is encoded as a reply.
  record: { tag: 0x82, does: 'write', takes: ['value', 'idempotency'], isRouted: true },
  get: { tag: 0x1a, does: 'read', takes: ['cacheRead'], isUse: true, isStep: true },
  has: { tag: 0x22, does: 'read', takes: ['cacheRead'] },
  ttl: { tag: 0x4a, does: 'read', takes: [] },
  // The value of a scan or count op is an encoded `ScanRange`.
  scan: { tag: 0x32, does: 'read', takes: ['value'], isRange: true },
  count: { tag: 0x52, does: 'read', takes: ['value'], isRange: true },
  // The op's value is an encoded `ClearRange`.
  clear: { tag: 0x5a, does: 'read', takes: ['value'], isRange: true, isRemoval: true },
  // The op's value is an encoded `ChangesQuery`.
  changes: { tag: 0x72, does: 'read', takes: ['value'], isRange: true },
  // `query` has the same tag as `execute`. The tag means `query` in a read batch.
  query: { tag: 0x7a, does: 'read', takes: ['value'], isRouted: true, isEvaluated: true },
};

export const opKinds: readonly OpKind[] = Object.keys(opRules) as OpKind[];

export function opRule(kind: OpKind): OpRule {
  // Fast path for the common kinds: a keyed lookup is ten times slower, and each op needs several.
  if (kind === 'set') return opRules.set;
  return kind === 'get' ? opRules.get : opRules[kind];
}

export function isWrite(kind: OpKind): kind is WriteKind {
  return opRule(kind).does === 'write';
}

/**
 * Returns the log format that the op needs. The leader rejects the op while a member
 * lacks that format. Ops nested in a transaction are not included.
 */
export function formatOf(op: Op): number {
  return opRule(op.kind).format ?? BASE_FORMAT;
}

/** Returns an error if the op's fields are invalid in combination, otherwise undefined. */
export function conflictIn(op: Op): string | undefined {
  const { kind, ttlMs, keepTtl, noTtl, ifAbsent, ifPresent, ifRevision } = op;
  if (kind === 'increment' && decodeStep(op.value) === undefined) return 'malformed increment';
  if ((ttlMs > 0 && (keepTtl || noTtl)) || (keepTtl && noTtl)) {
    return 'ttl_ms, keep_ttl and no_ttl are mutually exclusive';
  }
  if ((ifRevision > 0 && (ifAbsent || ifPresent)) || (ifAbsent && ifPresent)) {
    return 'if_absent, if_present and if_revision are mutually exclusive';
  }
  if (op.lock && ttlMs === 0) return 'lock needs ttl_ms';
  const specifiesTtl = ttlMs > 0 || keepTtl || noTtl;
  return !specifiesTtl && opRule(kind).needsTtl ? `${kind} needs ttl_ms or no_ttl` : undefined;
}

const noValue: Uint8Array = new Uint8Array(0);
export const noTags: readonly string[] = Object.freeze([]);

/** Builds an op from optional fields. Prefer `opFor` when the kind is known statically. */
export function opWith(kind: OpKind, key: string, fields: ProvidedFields): Op {
  const { value, ttlMs, keepTtl, noTtl, ifAbsent, ifPresent, ifRevision } = fields;
  const bare = opOf(kind, key, value, ttlMs, keepTtl, noTtl);
  const plain = fields.loadToken === undefined ? bare : { ...bare, loadToken: fields.loadToken };
  const known = fields.returnPrevious ? returningPrevious(plain) : plain;
  const removal = fields.clearing ? ofClear(known) : known;
  const flagged = fields.lock ? asLock(removal) : removal;
  const op = fields.tags?.length ? tagged(flagged, fields.tags) : flagged;
  const isConditional = ifAbsent || ifPresent || (ifRevision ?? 0) > 0;
  return isConditional ? provided(op, { ifAbsent, ifPresent, ifRevision }) : op;
}

/** Returns a copy of the op that returns the previous value. */
export function returningPrevious(op: Op): Op {
  return { ...op, returnPrevious: true };
}

/** Returns a copy of the delete, marked as part of a clear. */
export function ofClear(op: Op): Op {
  return { ...op, clearing: true };
}

/**
 * The key of an internal option of the SDK's `set`, which marks the entry as a lock. The SDK uses
 * it for its locks and for restoring backups. It is a symbol so that applications cannot set it by
 * accident.
 */
export const lockFlag: unique symbol = Symbol.for('cashe.lock');

const QUOTA_ADVICE = 'release locks, or raise cache.capacity or cache.max_bytes';
/**
 * The rejections of a lock beyond its quota. They share the code RESOURCE_EXHAUSTED with a full
 * cache, so these exact messages identify them on the wire, in all releases. Never reword them.
 */
export const lockQuotaErrors: Readonly<Record<'total' | 'share', string>> = {
  total: `the lock quota is used up: ${QUOTA_ADVICE}`,
  share: `this client's share of the lock quota is used up: ${QUOTA_ADVICE}`,
};

export interface LockFlagged {
  readonly [lockFlag]?: boolean;
}

/** Returns a copy of the `set` op that marks its key as a lock, which is never evicted. */
export function asLock(op: Op): Op {
  return { ...op, lock: true };
}

/** Returns a copy of the `set` op with these invalidation tags. */
export function tagged(op: Op, tags: readonly string[]): Op {
  return { ...op, tags };
}

/** Returns a copy of the op that executes only if the condition holds. */
export function provided(op: Op, condition: ProvidedFields): Op {
  const { ifAbsent = false, ifPresent = false, ifRevision = 0 } = condition;
  return { ...op, ifAbsent, ifPresent, ifRevision };
}

function opOf(
  kind: OpKind,
  key: string,
  value = noValue,
  ttlMs = 0,
  keepTtl = false,
  noTtl = false,
): Op {
  return {
    kind,
    key,
    value,
    ttlMs,
    keepTtl,
    noTtl,
    ifAbsent: false,
    ifPresent: false,
    ifRevision: 0,
    returnPrevious: alwaysHasPayload(kind),
    clearing: false,
    lock: false,
    tags: noTags,
  };
}

/** Whether ops of this kind always return the value they find, without `returnPrevious`. */
export function alwaysHasPayload(kind: OpKind): boolean {
  return kind === 'getAndTouch';
}

interface OpMakers extends Readonly<Record<OpKind, (key: string, ...rest: never[]) => Op>> {
  set(key: string, value: Uint8Array, ttlMs?: number, keepTtl?: boolean, noTtl?: boolean): Op;
  delete(key: string): Op;
  /** A `ttlMs` of 0 removes the key's expiry. */
  touch(key: string, ttlMs: number): Op;
  getAndTouch(key: string, ttlMs: number): Op;
  /** If `ttlMs` is undefined, a new key gets the default TTL; if it is null, no TTL. */
  increment(key: string, step: IncrementInput, ttlMs?: number | null): Op;
  /** `bytes` comes from `encodeTransaction`, and `key` is the transaction's first key. */
  transaction(key: string, bytes: Uint8Array): Op;
  invalidateTag(tag: string): Op;
  get(key: string): Op;
  has(key: string): Op;
  ttl(key: string): Op;
  scan(prefix: string, range: RangeInput): Op;
  count(prefix: string, range: RangeInput): Op;
  /** `range` is an encoded `ClearRange`, or empty for the first page. */
  clear(prefix: string, range?: Uint8Array): Op;
  changes(prefix: string, query: ChangesQuery): Op;
  /** `request` comes from `encodeCommandRequest`, and `key` from `RoutingKeys`. */
  execute(key: string, request: Uint8Array): Op;
  /** Like `execute`, for commands that only read. */
  query(key: string, request: Uint8Array): Op;
  /** `key` is a routing key in the slot of the encoded token's anchor. */
  record(key: string, result: Uint8Array, idempotency: Bytes): Op;
}

/** Op constructors. All ops share one object shape, which keeps the encoder and `apply` fast. */
export const opFor: OpMakers = {
  set: (key, value, ttlMs, keepTtl, noTtl) => opOf('set', key, value, ttlMs, keepTtl, noTtl),
  delete: (key) => opOf('delete', key),
  touch: (key, ttlMs) => opOf('touch', key, noValue, ttlMs, false, ttlMs === 0),
  getAndTouch: (key, ttlMs) => opOf('getAndTouch', key, noValue, ttlMs, false, ttlMs === 0),
  increment: (key, step, ttlMs) => {
    return opOf('increment', key, encodeStep(step), ttlMs ?? 0, false, ttlMs === null);
  },
  transaction: (key, bytes) => opOf('transaction', key, bytes),
  invalidateTag: (tag) => opOf('invalidateTag', tag),
  get: (key) => opOf('get', key),
  has: (key) => opOf('has', key),
  ttl: (key) => opOf('ttl', key),
  scan: (prefix, range) => opOf('scan', prefix, encodeScanRange(range)),
  count: (prefix, range) => opOf('count', prefix, encodeScanRange(range)),
  clear: (prefix, range) => opOf('clear', prefix, range),
  changes: (prefix, query) => opOf('changes', prefix, encodeChangesQuery(query)),
  execute: (key, request) => opOf('execute', key, request),
  query: (key, request) => opOf('query', key, request),
  record: (key, result, idempotency) => ({ ...opOf('record', key, result), idempotency }),
};

export interface ReadResult {
  /** In place of `value`, for a query among `ReadBatch.ownOps`. */
  readonly commands?: QueryResult;
  readonly found: boolean;
  readonly value: Uint8Array;
  /**
   * The value's revision. With WRONG_GROUP, it is instead the id of the group believed to own the
   * key.
   */
  readonly revision: number;
  readonly version: number;
  /** Undefined if the key does not expire. */
  readonly ttlMs: number | undefined;
  /** Code.UNSPECIFIED stands for OK. */
  readonly code: Code;
  readonly message: string;
  /** What the op's `cacheRead` has asked for; see kv.proto. `near` is an encoded `NearState`. */
  readonly loadToken?: string | undefined;
  readonly near?: Uint8Array | undefined;
  readonly exactToken?: string | undefined;
  readonly stalePeriodMs?: number | undefined;
  readonly defaultTtlMs?: number | undefined;
}

/** The result of reading a key that does not exist. */
export const missedRead: ReadResult = Object.freeze({
  found: false,
  value: new Uint8Array(0),
  revision: 0,
  version: 0,
  ttlMs: undefined,
  code: Code.UNSPECIFIED,
  message: '',
});
