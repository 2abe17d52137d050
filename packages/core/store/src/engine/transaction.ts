/**
 * Executes a transaction atomically. All ops are checked before the first one runs, so no rollback
 * is ever needed. Checking against the current state is enough, because a transaction writes each
 * key at most once.
 */
import {
  Code,
  type DecodedOp,
  decodeTransaction,
  encodeTransactionResult,
  equalBytes,
  type KeyCondition,
  type KeySpan,
  keySpanOf,
  type OpException,
  type OpKind,
  type StepResult,
  stepName,
  TRANSACTION_VALUE_BYTES_MAX,
} from '@cashe/codec';
import { StateMachineError } from '../error.js';
import { recordBytes } from '../record-bytes.js';
import { noRoomIn, notACount, wrongType } from '../sessions/results.js';
import type { Engine } from './engine.js';
import { countedBy, countWrite, executeWrite, serveRead, sumOf } from './ops.js';
import { Counter, NONE, STRING_TYPE } from './records.js';
import type { Write } from './written.js';

/** A per-op result without its index in the batch. */
export type OpResponse = Omit<OpException, 'index'>;

interface StepRejection {
  readonly index: number;
  readonly code: Code;
  readonly why: string;
}

export function executeTransaction(engine: Engine, op: DecodedOp): OpResponse {
  const transaction = decodeTransaction(op);
  const succeeded = transaction.conditions.every((condition) => holds(engine, condition));
  const ops = succeeded ? transaction.ops : transaction.elseOps;
  const rejection = rejectionIn(engine, ops);
  if (rejection !== undefined) return rejected(succeeded, rejection);
  // Mark the keys that are read as used before writing, so that the written keys are the last to be
  // evicted.
  for (const step of ops) if (step.kind === 'get') engine.use(step);
  const results: StepResult[] = [];
  engine.atomically(() => {
    for (const step of ops) results.push(execute(engine, step));
  });
  const { revision } = engine;
  const result = encodeTransactionResult({ succeeded, revision, results });
  return { code: Code.OK, message: '', revision: 0, result };
}

function rejected(succeeded: boolean, { index, code, why }: StepRejection): OpResponse {
  const name = stepName(!succeeded, index);
  return { code, message: `${name}: ${why}; nothing was changed`, revision: 0 };
}

function holds(engine: Engine, condition: KeyCondition): boolean {
  const { exists, key, revision, tag, value, version } = condition;
  const record = engine.find(keySpanOf(key), engine.nowMs);
  const isThere = record !== NONE;
  if (exists !== undefined && exists !== isThere) return false;
  const { records } = engine;
  const isRevision = revision === (isThere ? records.counter(record, Counter.revision) : 0);
  if (revision !== undefined && !isRevision) return false;
  const isVersion = version === (isThere ? records.counter(record, Counter.version) : 0);
  if (version !== undefined && !isVersion) return false;
  if (tag !== undefined && !(isThere && engine.tags.namesOf(record).includes(tag))) return false;
  if (value === undefined) return true;
  const isString = isThere && records.typeOf(record) === STRING_TYPE;
  return isString && equalBytes(engine.pages.valueOf(record), value);
}

/** Dry run: returns the first op that would fail if all ops before it had been executed. */
function rejectionIn(engine: Engine, ops: readonly DecodedOp[]): StepRejection | undefined {
  const changes: Change[] = [];
  /** The size of the value written to each key so far. */
  const written = new Map<string, number>();
  let returnedBytes = 0;
  for (const [index, op] of ops.entries()) {
    const needsValue = op.kind === 'increment' || (op.kind === 'get' && !written.has(op.key));
    if (needsValue && engine.isCollection(op)) {
      return { index, code: Code.INVALID_ARGUMENT, why: wrongType };
    }
    if (op.kind === 'get') {
      returnedBytes += written.get(op.key) ?? valueBytesOf(engine, op);
      if (returnedBytes <= TRANSACTION_VALUE_BYTES_MAX) continue;
      const why = `the values have more than ${TRANSACTION_VALUE_BYTES_MAX} bytes together`;
      return { index, code: Code.RESOURCE_EXHAUSTED, why };
    }
    const sum = op.kind === 'increment' ? sumOf(engine, op) : 0;
    if (sum === undefined) return { index, code: Code.INVALID_ARGUMENT, why: notACount };
    if (sum === 'outOfBounds') return { index, code: Code.CONDITION_FAILED, why: outOfBounds };
    const write = op.kind === 'increment' ? countWrite(engine, op, sum) : op;
    if (op.kind !== 'touch') written.set(op.key, write.valueEnd - write.valueStart);
    if (losesKey(engine, op.kind, write)) {
      return { index, code: Code.RESOURCE_EXHAUSTED, why: noRoomIn(engine.capacity.settings) };
    }
    changes.push({ index, ...sizesOf(engine, op.kind, write) });
  }
  return capacityRejection(engine, changes);
}

/** See `Engine.losesWithTtl`. */
function losesKey(engine: Engine, kind: OpKind, write: Write): boolean {
  const record = engine.checksTtls && kind !== 'delete' ? engine.find(write, engine.nowMs) : NONE;
  if (record === NONE) return false;
  if (kind === 'touch')
    return write.ttlMs > 0 && engine.losesWithTtl(record, engine.dataBytesOf(record));
  const dataBytes = write.keyEnd - write.keyStart + write.valueEnd - write.valueStart;
  return engine.willExpire(record, write) && engine.losesWithTtl(record, dataBytes);
}

/**
 * The bytes that a key counts against the cache limit before and after a write; 0 if the key does
 * not exist.
 */
interface Change {
  readonly index: number;
  readonly before: number;
  readonly after: number;
  /** The part of `before` that `Capacity.pinnedBytes` includes and that the write replaces. */
  readonly pinned: number;
  readonly hadTtl: boolean;
  readonly hasTtl: boolean;
}

function sizesOf(engine: Engine, kind: OpKind, write: Write): Omit<Change, 'index'> {
  const { capacity, tags } = engine;
  const record = engine.find(write, engine.nowMs);
  // An expired record still occupies memory, which overwriting it frees.
  const old = kind === 'set' || kind === 'increment' ? engine.stored(write) : record;
  const hasTtl = kind === 'touch' ? write.ttlMs > 0 : engine.willExpire(record, write);
  const sizeOf = (dataBytes: number): number => recordBytes(capacity.settings, dataBytes, hasTtl);
  const before = engine.bytesOf(old);
  const pinned = capacity.evictsAnyKey ? 0 : engine.pinnedBytesOf(old);
  const hadTtl = old !== NONE && engine.hasTtl(old);
  const change = { before, pinned, hadTtl, hasTtl, after: 0 };
  if (kind === 'delete' || (kind === 'touch' && old === NONE)) return change;
  if (kind === 'touch') {
    if (hadTtl && !hasTtl && engine.guardsTtlShare) {
      return { ...change, after: sizeOf(engine.dataBytesOf(old)) };
    }
    // Only `lru` rejects any other touch for lack of space.
    const oldBytes = engine.dataBytesOf(old) + tags.bytesOfRecord(old);
    return { ...change, after: capacity.evictsAnyKey ? sizeOf(oldBytes) : before };
  }
  const { keyStart, keyEnd, valueStart, valueEnd } = write;
  const bytes = keyEnd - keyStart + valueEnd - valueStart + engine.tagBytes(record, write);
  return { ...change, after: sizeOf(bytes) };
}

/**
 * Checks that all writes fit beside the keys that cannot be evicted. Under other policies than
 * `lru`, writes that do not increase usage fit, unless they add to the keys without a TTL under
 * `volatile-lru`.
 */
function capacityRejection(
  { capacity, guardsTtlShare }: Engine,
  changes: readonly Change[],
): StepRejection | undefined {
  const grows = exceeds(changes, changes) || (guardsTtlShare && growsWithoutTtl(changes));
  if (!capacity.evictsAnyKey && !grows) return undefined;
  const replaced = tallyOf(changes, 'pinned');
  const haveTtls = changes.every((change) => change.hasTtl || change.after === 0);
  let bytes = capacity.bytesRoom(replaced.bytes, haveTtls);
  let entries = capacity.entriesRoom(replaced.entries, haveTtls);
  const last = changes.find((change) => {
    bytes -= change.after;
    if (change.after > 0) entries--;
    return bytes < 0 || entries < 0;
  });
  if (last === undefined) return undefined;
  return { index: last.index, code: Code.RESOURCE_EXHAUSTED, why: noRoomIn(capacity.settings) };
}

function growsWithoutTtl(changes: readonly Change[]): boolean {
  return exceeds(
    changes.filter(({ hasTtl }) => !hasTtl),
    changes.filter(({ hadTtl }) => !hadTtl),
  );
}

/** Whether the `written` keys take more after the writes than the `replaced` ones did before. */
function exceeds(written: readonly Change[], replaced: readonly Change[]): boolean {
  const [before, after] = [tallyOf(replaced, 'before'), tallyOf(written, 'after')];
  return after.entries > before.entries || after.bytes > before.bytes;
}

function tallyOf(
  changes: readonly Change[],
  when: 'before' | 'after' | 'pinned',
): { readonly bytes: number; readonly entries: number } {
  const sizes = changes.map((change) => change[when]).filter((size) => size > 0);
  return { bytes: sizes.reduce((sum, size) => sum + size, 0), entries: sizes.length };
}

export function valueBytesOf(engine: Engine, key: KeySpan): number {
  const record = engine.find(key, engine.nowMs);
  return record === NONE ? 0 : engine.pages.dataBytes(record) - (key.keyEnd - key.keyStart);
}

/** Executes one op of a transaction. The dry run has passed, so the op cannot fail. */
function execute(engine: Engine, op: DecodedOp): StepResult {
  if (op.kind === 'get') return { ...serveRead(engine, op, engine.nowMs), count: undefined };
  const code = executeWrite(engine, op);
  if (code !== Code.OK && code !== Code.NOT_FOUND) {
    throw new StateMachineError(`a transaction's ${op.kind} failed after passing the dry run`);
  }
  const { count, ttlMs } = (op.kind === 'increment' && countedBy(engine, op)) || noCount;
  return { ...noValue, found: code === Code.OK, ttlMs, count };
}

const outOfBounds = 'the sum is out of its bounds';
const noCount = { count: undefined, ttlMs: undefined };
const noValue = { value: new Uint8Array(0), revision: 0, version: 0 };
