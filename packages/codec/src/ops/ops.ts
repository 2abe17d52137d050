/**
 * The ops, each defined once: its place in `cashe.v1.Op`, what it takes beside its key, and what it
 * does. Whoever decodes, encodes, queues, allows or shows ops follows the tables here. A further op
 * is a line in `opRules` and one in `opFor`; the compiler then asks for whatever else it needs.
 */

import { decodeStep, encodeStep, type IncrementInput, isWideStep } from './increment.js';
import { encodeScanRange, type RangeInput } from './scan.js';
import { type ChangesQuery, encodeChangesQuery } from './watch.js';

/** Logged, applied once by every replica; they need the right to write. */
export type WriteKind =
  | ('set' | 'delete' | 'touch' | 'getAndTouch' | 'increment')
  | ('transaction' | 'invalidateTag');
/** Answered from the state, never logged; they need the right to read. */
export type ReadKind = 'get' | 'has' | 'ttl' | 'scan' | 'count' | 'clear' | 'changes';
export type OpKind = WriteKind | ReadKind;
/** What an op does, and so all ops of its batch. */
export type OpsKind = 'write' | 'read';

/** One object shape for every kind: what a kind does not take has the value that says none. */
export interface Op extends OpFields {
  readonly kind: OpKind;
  readonly key: string;
}

interface OpFields {
  readonly value: Uint8Array;
  /** Integer ms from 1; 0: none stated. */
  readonly ttlMs: number;
  /** Keep the expiry the key has. */
  readonly keepTtl: boolean;
  /** No expiry, whatever the settings say. */
  readonly noTtl: boolean;
  /** Only when the key does not exist. */
  readonly ifAbsent: boolean;
  /** Only when the key exists. */
  readonly ifPresent: boolean;
  /** Only when the key's value was written by this revision; 0: none stated. */
  readonly ifRevision: number;
  /** Answer with the value that was there; that takes the right to read, too. */
  readonly returnPrevious: boolean;
  /** Of a removal: it is one of those of a clear, which is what watches are told. */
  readonly clearing: boolean;
  /** Of a set: the key is a lock, which is never evicted. Requires `ttlMs`. */
  readonly lock: boolean;
  /** By which it can be invalidated together with others. */
  readonly tags: readonly string[];
}

export type OpField = keyof OpFields;
/** What is undefined was not stated. */
export type ProvidedFields = { readonly [Field in OpField]?: OpFields[Field] | undefined };

interface FieldRule {
  /** Tag byte (`field * 8 + wire type`), the same in the message of every op that takes it. */
  readonly tag: number;
  /** As messages and people call it. */
  readonly name: string;
  /** As `OpRule.format`. */
  readonly format?: number;
}

/** Of writes with a condition, and of what a session remembers of one that did not hold. */
export const CONDITIONS_FORMAT = 8;

/** Of increments, and of the numbers that sessions remember. */
export const INCREMENT_FORMAT = 9;

/** Of tags, of entries and of records in snapshots. */
export const TAGS_FORMAT = 11;

/** Of transactions, and of what sessions remember of them. */
export const TRANSACTION_FORMAT = 11;

/** Of writes that answer with the value before them, and of what sessions remember of that. */
export const PREVIOUS_FORMAT = 12;

/** Of removals that say that they are those of a clear. */
const CLEARING_FORMAT = 13;

/** Of increments that count in 64 bits, and of the counts that sessions remember of them. */
export const WIDE_COUNTS_FORMAT = 14;

/** The format that added locks to sets, snapshots and slot migrations. */
export const LOCKS_FORMAT = 15;

/** Of the key, in every op's message. */
export const KEY_TAG = 0x0a;
export const opFields: { readonly [Field in OpField]: FieldRule } = {
  value: { tag: 0x12, name: 'value' },
  ttlMs: { tag: 0x18, name: 'ttl_ms' },
  keepTtl: { tag: 0x20, name: 'keep_ttl' },
  noTtl: { tag: 0x28, name: 'no_ttl', format: 4 },
  ifAbsent: { tag: 0x30, name: 'if_absent', format: CONDITIONS_FORMAT },
  ifPresent: { tag: 0x38, name: 'if_present', format: CONDITIONS_FORMAT },
  ifRevision: { tag: 0x40, name: 'if_revision', format: CONDITIONS_FORMAT },
  returnPrevious: { tag: 0x48, name: 'return_previous', format: PREVIOUS_FORMAT },
  clearing: { tag: 0x50, name: 'clearing', format: CLEARING_FORMAT },
  lock: { tag: 0x58, name: 'lock', format: LOCKS_FORMAT },
  tags: { tag: 0x62, name: 'tags', format: TAGS_FORMAT },
};

export interface OpRule {
  /** Tag byte in `cashe.v1.Op`. */
  readonly tag: number;
  readonly does: OpsKind;
  /** What it takes beside the key, in the order of their tags. */
  readonly takes: readonly OpField[];
  /**
   * The oldest format of entries that has it; absent: 1. It is refused while a member applies older
   * ones only (R12).
   */
  readonly format?: number;
  /** Of a write: it does nothing to an absent key, and says so. */
  readonly needsKey?: true;
  /** It says when the key expires, or that it does not. */
  readonly needsTtl?: true;
  /** Of a write: it answers with a number, which its session remembers. Its value is a Step. */
  readonly isCount?: true;
  /** Of a write: it goes to every group, since its key is no key but what many may have. */
  readonly isForAll?: true;
  /** It may be in a transaction. */
  readonly isStep?: true;
  /** Of a read: its key is what many keys begin with, and may be empty; it answers with a page. */
  readonly isRange?: true;
  /** Of a read: it tells what is to be removed, and needs the right to write that, too. */
  readonly isRemoval?: true;
  /** Of a read: it counts as a use of the key for eviction (R18), and as a hit or a miss. */
  readonly isUse?: true;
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
    ],
    isStep: true,
  },
  delete: {
    tag: 0x12,
    does: 'write',
    takes: ['ifRevision', 'returnPrevious', 'clearing'],
    needsKey: true,
    isStep: true,
  },
  touch: {
    tag: 0x2a,
    does: 'write',
    format: 5,
    takes: ['ttlMs', 'noTtl'],
    needsKey: true,
    needsTtl: true,
    isStep: true,
  },
  /** As a touch, answered with the value. */
  getAndTouch: {
    tag: 0x42,
    does: 'write',
    format: PREVIOUS_FORMAT,
    takes: ['ttlMs', 'noTtl'],
    needsKey: true,
    needsTtl: true,
  },
  increment: {
    tag: 0x3a,
    does: 'write',
    format: INCREMENT_FORMAT,
    takes: ['value', 'ttlMs', 'noTtl'],
    isCount: true,
    isStep: true,
  },
  // Its key is the first one, and its value a Transaction.
  transaction: { tag: 0x6a, does: 'write', format: TRANSACTION_FORMAT, takes: ['value'] },
  // Its key is the tag.
  invalidateTag: { tag: 0x62, does: 'write', format: TAGS_FORMAT, takes: [], isForAll: true },
  get: { tag: 0x1a, does: 'read', takes: [], isUse: true, isStep: true },
  has: { tag: 0x22, does: 'read', takes: [] },
  ttl: { tag: 0x4a, does: 'read', takes: [] },
  // Its value is a ScanRange, as that of a count.
  scan: { tag: 0x32, does: 'read', takes: ['value'], isRange: true },
  count: { tag: 0x52, does: 'read', takes: ['value'], isRange: true },
  // Its value is a ClearRange.
  clear: { tag: 0x5a, does: 'read', takes: ['value'], isRange: true, isRemoval: true },
  // Its value is a ChangesQuery.
  changes: { tag: 0x72, does: 'read', takes: ['value'], isRange: true },
};

export const opKinds: readonly OpKind[] = Object.keys(opRules) as OpKind[];

export function opRule(kind: OpKind): OpRule {
  // By name for what most ops are: a look-up takes V8 ten times as long, and each op makes several.
  if (kind === 'set') return opRules.set;
  return kind === 'get' ? opRules.get : opRules[kind];
}

export function isWrite(kind: OpKind): kind is WriteKind {
  return opRule(kind).does === 'write';
}

/**
 * The oldest format of entries that has the op with all that it states (R12). What is in a
 * transaction has its own.
 */
export function formatOf(op: Op): number {
  if (op.kind === 'increment' && isWideStep(op.value)) return WIDE_COUNTS_FORMAT;
  const { takes, format = 1 } = opRules[op.kind] as OpRule;
  return takes.reduce((oldest, field) => {
    const { format: since = 1 } = opFields[field];
    return since > oldest && isStated(op, field) ? since : oldest;
  }, format);
}

/** What is wrong with the fields of an op taken together; undefined: nothing. */
export function conflictIn(op: Op): string | undefined {
  const { kind, ttlMs, keepTtl, noTtl, ifAbsent, ifPresent, ifRevision } = op;
  if (kind === 'increment' && decodeStep(op.value) === undefined) return 'the step is malformed';
  if ((ttlMs > 0 && (keepTtl || noTtl)) || (keepTtl && noTtl)) {
    return 'ttl_ms, keep_ttl and no_ttl exclude one another';
  }
  if ((ifRevision > 0 && (ifAbsent || ifPresent)) || (ifAbsent && ifPresent)) {
    return 'if_absent, if_present and if_revision exclude one another';
  }
  if (op.lock && ttlMs === 0) return 'lock needs ttl_ms';
  const statesTtl = ttlMs > 0 || keepTtl || noTtl;
  return !statesTtl && opRule(kind).needsTtl ? `${kind} needs ttl_ms or no_ttl` : undefined;
}

function isStated(op: Op, field: OpField): boolean {
  return field === 'value' || field === 'tags' ? op[field].length > 0 : Boolean(op[field]);
}

/** The newest format that an op needs. */
export const opsFormat: number = Math.max(
  WIDE_COUNTS_FORMAT,
  ...[...Object.values<OpRule>(opRules), ...Object.values(opFields)].map(
    ({ format = 1 }) => format,
  ),
);

const noValue: Uint8Array = new Uint8Array(0);
export const noTags: readonly string[] = Object.freeze([]);

/** Of what was stated; `opFor` is for who knows the kind. */
export function opWith(kind: OpKind, key: string, fields: ProvidedFields): Op {
  const { value, ttlMs, keepTtl, noTtl, ifAbsent, ifPresent, ifRevision } = fields;
  const plain = opOf(kind, key, value, ttlMs, keepTtl, noTtl);
  const known = fields.returnPrevious ? returningPrevious(plain) : plain;
  const removal = fields.clearing ? ofClear(known) : known;
  const flagged = fields.lock ? asLock(removal) : removal;
  const op = fields.tags?.length ? tagged(flagged, fields.tags) : flagged;
  const isConditional = ifAbsent || ifPresent || (ifRevision ?? 0) > 0;
  return isConditional ? provided(op, { ifAbsent, ifPresent, ifRevision }) : op;
}

/** The op, answered with the value before it. */
export function returningPrevious(op: Op): Op {
  return { ...op, returnPrevious: true };
}

/** The delete, as one of those of a clear. */
export function ofClear(op: Op): Op {
  return { ...op, clearing: true };
}

/**
 * An internal option of the SDK's `set` that applies `asLock`, for its locks and for restores. It
 * is a symbol, so that no property of an application's options can be mistaken for it.
 */
export const lockFlag: unique symbol = Symbol.for('cashe.lock');

export interface LockFlagged {
  readonly [lockFlag]?: boolean;
}

/** The set, with the flag that exempts its key from eviction. */
export function asLock(op: Op): Op {
  return { ...op, lock: true };
}

/** The set, whose key gets these tags. */
export function tagged(op: Op, tags: readonly string[]): Op {
  return { ...op, tags };
}

/** The op, done only when the condition holds. */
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

/** Whether an op of this kind answers with the value that it finds, without being asked. */
export function alwaysHasPayload(kind: OpKind): boolean {
  return kind === 'getAndTouch';
}

interface OpMakers extends Readonly<Record<OpKind, (key: string, ...rest: never[]) => Op>> {
  set(key: string, value: Uint8Array, ttlMs?: number, keepTtl?: boolean, noTtl?: boolean): Op;
  delete(key: string): Op;
  /** 0: the key does not expire. */
  touch(key: string, ttlMs: number): Op;
  /** As `touch`. */
  getAndTouch(key: string, ttlMs: number): Op;
  /** Without `ttlMs` the settings say how long a new key lives; null: for good. */
  increment(key: string, step: IncrementInput, ttlMs?: number | null): Op;
  /** `bytes` are those of `encodeTransaction`, and the key its first one. */
  transaction(key: string, bytes: Uint8Array): Op;
  invalidateTag(tag: string): Op;
  get(key: string): Op;
  has(key: string): Op;
  ttl(key: string): Op;
  scan(prefix: string, range: RangeInput): Op;
  count(prefix: string, range: RangeInput): Op;
  /** `range`: an encoded ClearRange; empty for the first portion. */
  clear(prefix: string, range?: Uint8Array): Op;
  changes(prefix: string, query: ChangesQuery): Op;
}

/** Makes ops of one object shape, which the encoder and apply stay fast with. */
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
};
