/**
 * Implements each op on top of the engine's primitives. The switches are exhaustive, so a new op
 * does not compile until it has a case here.
 */
import {
  allocate,
  Code,
  type Count,
  type Counted,
  type CountPage,
  countOf,
  type DecodedOp,
  decodeClearRange,
  decodeScanRange,
  decodeStep,
  encodeCountPage,
  encodeScanPage,
  isWide,
  keyText,
  missedRead,
  type ReadKind,
  type ReadResult,
  type ScannedKey,
  type ScanPage,
  type Step,
  sumOfCounts,
  unlessMalformed,
  type WriteKind,
  withLoadMark,
} from '@cashe/codec';
import { StateMachineError } from '../error.js';
import { SCANNED_BYTES_MAX } from '../limits.js';
import { count, scan } from '../order/scan.js';
import type { RecencyHints } from '../recency-hints.js';
import { wrongType } from '../sessions/results.js';
import type { KeyRange } from '../types.js';
import type { Engine } from './engine.js';
import { Counter, NONE, STRING_TYPE } from './records.js';
import type { Write } from './written.js';

export function executeWrite(engine: Engine, op: DecodedOp): Code {
  if (!holds(engine, op)) return Code.CONDITION_FAILED;
  switch (op.kind) {
    case 'set':
      return engine.set(op.loadToken !== undefined && engine.marksLoads ? loadWrite(op) : op);
    case 'delete':
      return engine.delete(op, op.clearing ? 'clear' : 'delete');
    case 'increment':
      return increment(engine, op);
    case 'touch':
    case 'getAndTouch':
      return engine.touch(op, op.ttlMs);
    case 'invalidateTag':
      return engine.invalidateTag(op.key);
    default:
      return rejectRead(op.kind);
  }
}

function loadWrite(op: DecodedOp): Write {
  const { bytes, keyStart, keyEnd, valueStart, valueEnd, keepTtl, ttlMs, noTtl, lock } = op;
  const tags = withLoadMark(op.tags);
  return { bytes, keyStart, keyEnd, valueStart, valueEnd, keepTtl, ttlMs, noTtl, lock, tags };
}

/** Stores the new counter as the key's value, unless it would be out of bounds. */
function increment(engine: Engine, op: DecodedOp): Code {
  const count = sumOf(engine, op);
  if (count === undefined) return Code.INVALID_ARGUMENT;
  if (count === 'outOfBounds') return Code.CONDITION_FAILED;
  return engine.set(countWrite(engine, op, count));
}

/** Builds the write that stores an increment's result. */
export function countWrite(engine: Engine, op: DecodedOp, count: Count): Write {
  const { bytes, keyStart, keyEnd, noTtl, ttlMs } = op;
  const text = String(count);
  const keyBytes = keyEnd - keyStart;
  const written = allocate(keyBytes + text.length);
  written.set(bytes.subarray(keyStart, keyEnd));
  for (let at = 0; at < text.length; at++) written[keyBytes + at] = text.charCodeAt(at);
  const isRenewed = decodeStep(op.value)?.renewTtl === true && (ttlMs > 0 || noTtl);
  const keepTtl = !isRenewed && engine.find(op, engine.nowMs) !== NONE;
  return {
    bytes: written,
    keyStart: 0,
    keyEnd: keyBytes,
    valueStart: keyBytes,
    valueEnd: written.length,
    keepTtl,
    ttlMs: keepTtl ? 0 : ttlMs,
    noTtl: !keepTtl && noTtl,
    lock: false,
    tags: undefined,
  };
}

/** Returns the increment's result, or undefined if the current value is not a counter. */
export function sumOf(engine: Engine, op: DecodedOp): Count | 'outOfBounds' | undefined {
  const step = decodeStep(op.value);
  const old = step && countIn(engine, engine.find(op, engine.nowMs), step);
  if (step === undefined || old === undefined) return undefined;
  const sum = sumOfCounts(old, step.by);
  return sum >= step.min && sum <= step.max ? sum : 'outOfBounds';
}

/**
 * Returns the record's counter, or the initial value for a missing key. Returns undefined if the
 * value is not an integer, or if it exceeds 2^53 - 1 and the op has not opted in to 64-bit
 * counters.
 */
function countIn(engine: Engine, record: number, step: Step): Count | undefined {
  const count = record === NONE ? step.initial : countOf(engine.pages.valueOf(record));
  return typeof count === 'bigint' && !isWide(step) ? undefined : count;
}

/** Returns the counter and remaining TTL to report after an increment was attempted. */
export function countedBy(engine: Engine, op: DecodedOp): Counted | undefined {
  const step = decodeStep(op.value);
  const record = engine.find(op, engine.nowMs);
  const count = step && countIn(engine, record, step);
  if (count === undefined) return undefined;
  const expireAtMs = record === NONE ? 0 : engine.expiryOf(record);
  return { count, ttlMs: expireAtMs === 0 ? undefined : expireAtMs - engine.nowMs };
}

/** Whether the op's condition holds. */
function holds(engine: Engine, op: DecodedOp): boolean {
  const { ifAbsent, ifPresent, ifRevision } = op;
  if (!ifAbsent && !ifPresent && ifRevision === 0) return true;
  const revision = revisionOf(engine, op);
  if (ifRevision > 0) return revision === ifRevision;
  return ifAbsent ? revision === 0 : revision > 0;
}

/** Returns the revision of the key's value, or 0 if the key does not exist. */
export function revisionOf(engine: Engine, op: DecodedOp | undefined): number {
  const record = op === undefined ? NONE : engine.find(op, engine.nowMs);
  return record === NONE ? 0 : engine.records.counter(record, Counter.revision);
}

/** Serves a read. Keys that have expired by `atMs` count as missing. */
export function serveRead(
  engine: Engine,
  op: DecodedOp,
  atMs: number,
  hints?: RecencyHints,
): ReadResult {
  switch (op.kind) {
    case 'get': {
      const record = engine.find(op, atMs);
      if (record === NONE) return missedRead;
      if (engine.records.typeOf(record) !== STRING_TYPE) return notAValue;
      hints?.note(record);
      return hit(engine, record, atMs);
    }
    case 'has':
      return engine.find(op, atMs) === NONE ? missedRead : present;
    case 'ttl': {
      const record = engine.find(op, atMs);
      if (record === NONE) return missedRead;
      // The revision lets a lock's holder check that it still has the lock, without a get that
      // would count as a cache hit.
      const revision = engine.records.counter(record, Counter.revision);
      return { ...present, revision, ttlMs: ttlOf(engine, record, atMs) };
    }
    case 'scan':
      return scanned(engine, op, atMs);
    case 'count':
      return counted(engine, op, atMs);
    case 'clear':
      return removable(engine, op, atMs);
    case 'changes':
    case 'query':
      return notAlone;
    default:
      return rejectWrite(op.kind);
  }
}

function hit(engine: Engine, record: number, atMs: number): ReadResult {
  const { pages, records } = engine;
  return {
    found: true,
    value: pages.valueOf(record),
    revision: records.counter(record, Counter.revision),
    version: records.counter(record, Counter.version),
    ttlMs: ttlOf(engine, record, atMs),
    code: Code.UNSPECIFIED,
    message: '',
  };
}

function ttlOf(engine: Engine, record: number, atMs: number): number | undefined {
  const expireAtMs = engine.expiryOf(record);
  return expireAtMs === 0 ? undefined : expireAtMs - atMs;
}

/** The result's value is an encoded scan page. */
function scanned(engine: Engine, op: DecodedOp, atMs: number): ReadResult {
  const range = unlessMalformed(() => decodeScanRange(op.value));
  if (range === undefined) return notARange;
  const prefix = op.bytes.subarray(op.keyStart, op.keyEnd);
  const page = scan(engine, { ...range, prefix, bytesMax: SCANNED_BYTES_MAX }, atMs);
  return { ...present, value: encodeScanPage(page ?? emptyPage(range)) };
}

function counted(engine: Engine, op: DecodedOp, atMs: number): ReadResult {
  const range = unlessMalformed(() => decodeScanRange(op.value));
  if (range === undefined) return notARange;
  const prefix = op.bytes.subarray(op.keyStart, op.keyEnd);
  const page = count(engine, { ...range, prefix }, atMs);
  return { ...present, value: encodeCountPage(page ?? emptyPage(range)) };
}

/**
 * Serves one page of a clear: lists the keys written before the clear began, with their revisions.
 * A key that becomes a lock after this listing gets a new revision, so the clear leaves that too.
 */
function removable(engine: Engine, op: DecodedOp, atMs: number): ReadResult {
  const range = unlessMalformed(() => decodeClearRange(op.value));
  if (range === undefined) return notARange;
  const { before: [specified = 0] = [], limit, start } = range;
  const before = specified || engine.revision + 1;
  const prefix = op.bytes.subarray(op.keyStart, op.keyEnd);
  const query = { ...everyKey, prefix, start, limit, bytesMax: SCANNED_BYTES_MAX };
  const page = scan(engine, query, atMs) ?? emptyPage(query);
  const keys: ScannedKey[] = [];
  const keptLocks: string[] = [];
  const hasLocks = engine.locks.declaredCount > 0;
  for (const listed of page.keys) {
    const span = { bytes: listed.key, keyStart: 0, keyEnd: listed.key.length };
    if (hasLocks && engine.isKeptLock(engine.stored(span))) {
      if (!engine.isForeign?.(span)) keptLocks.push(keyText(span));
    } else if (listed.revision < before) keys.push(listed);
  }
  const functionTags = start.length === 0 ? engine.tags.functionsWith(op.key) : [];
  const value = encodeScanPage({ ...page, keys, keptLocks, functionTags });
  return { ...present, revision: before, value };
}

/**
 * The page while the ordered index is being built, which takes longer than any deadline in a large
 * shard. The client continues where it began. No key is empty, so none sorts before a zero byte.
 */
function emptyPage({ start }: Pick<KeyRange, 'start'>): ScanPage & CountPage {
  return { keys: [], count: 0, cursor: start.length > 0 ? start : Uint8Array.of(0) };
}

/** Unreachable: the decoder allows no read in a write batch, and the caller handles the others. */
function rejectRead(kind: ReadKind | 'transaction' | 'execute' | 'record'): never {
  throw new StateMachineError(`expected a write op such as set or delete, but got ${kind}`);
}

function rejectWrite(_kind: WriteKind): ReadResult {
  return notARead;
}

const everyKey = { end: new Uint8Array(0), delimiter: new Uint8Array(0), keysOnly: true };
const present: ReadResult = Object.freeze({ ...missedRead, found: true });
const notARead: ReadResult = rejection(Code.INVALID_ARGUMENT, 'the op is not a read');
const notAlone: ReadResult = rejection(Code.INVALID_ARGUMENT, 'a changes op needs its own batch');
const notAValue: ReadResult = rejection(Code.INVALID_ARGUMENT, wrongType);
const notARange: ReadResult = rejection(Code.INVALID_ARGUMENT, 'malformed scan range');

function rejection(code: Code, message: string): ReadResult {
  return Object.freeze({ ...missedRead, code, message });
}
