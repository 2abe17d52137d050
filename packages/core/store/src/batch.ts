/**
 * Executes the ops of one write batch in order, each with its own status. The response is cached to
 * deduplicate retries. If that cache is nearly full, an op that would return a previous value is
 * rejected without effect.
 */
import {
  type BatchEnvelope,
  binaryOfText,
  bytesOfBinary,
  Code,
  type DecodedOp,
  decodeTransaction,
  type OpException,
  opRule,
  type Previous,
  withPayload,
} from '@cashe/codec';
import type { Engine } from './engine/engine.js';
import { countedBy, executeWrite, revisionOf } from './engine/ops.js';
import { Counter, NONE } from './engine/records.js';
import { executeTransaction, type OpResponse } from './engine/transaction.js';
import { StateMachineError } from './error.js';
import { IdempotentOp } from './idempotent-op.js';
import {
  exceptionOf,
  noExceptions,
  noRoomForPrevious,
  noRoomIn,
  notACount,
  wrongType,
} from './sessions/results.js';
import type { SessionTable } from './sessions/session-table.js';
import { slotsPayload } from './slots/results.js';
import type { StoreParts } from './store-parts.js';
import type { BatchResponse } from './types.js';

/**
 * Limit on the previous values in one response, unless there is only one. No batch in a log before
 * format 17 reaches it.
 */
const PREVIOUS_BYTES_MAX: number = 64 * 1024 * 1024;

type BatchState = Pick<StoreParts, 'engine' | 'sessions' | 'slots'>;

export function executeBatch(
  state: BatchState,
  envelope: BatchEnvelope,
  ops: readonly (DecodedOp | undefined)[],
  format: number,
): BatchResponse {
  const { engine, sessions, slots } = state;
  const { rejections } = envelope;
  engine.session = envelope.session;
  let prefetched = 0;
  let exceptions: OpException[] | undefined;
  let firstRevision = 0;
  let rejectionAt = 0;
  const room = new PreviousRoom(sessions, envelope);
  for (let index = 0; index < ops.length; index++) {
    if (index === prefetched) prefetched = engine.prefetch.next(ops, index, true);
    const op = ops[index];
    if (rejectionAt < rejections.length && rejections[rejectionAt]!.index === index) {
      exceptions ??= [];
      exceptions.push(exceptionOf(index, rejections[rejectionAt++]!.code, 0));
      continue;
    }
    if (op === undefined) throw new StateMachineError('an op that was not rejected is missing');
    const routed = slots.isPartial ? routeAfterSplit(state, op) : undefined;
    const once =
      op.idempotency === undefined || routed !== undefined
        ? undefined
        : new IdempotentOp(engine, envelope.principal, op, index, format);
    let result = once?.response;
    if (result === undefined) {
      result = routed ? { index, ...routed } : executeOp(engine, op, index, room);
      const isDone = result === undefined || result.code === Code.OK;
      if (isDone && firstRevision === 0) firstRevision = engine.revision;
      once?.record(result);
    } else if (result.previous !== undefined && !room.take(result.previous)) {
      // The first run may have written, so this is no rejection. The revision marks a repeat.
      result = {
        ...previousRejected(index),
        code: Code.UNKNOWN_OUTCOME,
        revision: result.revision,
      };
    }
    if (result === undefined) continue;
    exceptions ??= [];
    exceptions.push(result);
  }
  return { code: Code.OK, firstRevision, exceptions: exceptions ?? noExceptions };
}

/** Returns undefined if the op has succeeded and returns no data. */
export function executeOp(
  engine: Engine,
  op: DecodedOp,
  index: number,
  room: { take(previous: Previous): boolean },
): OpException | undefined {
  if (op.kind === 'transaction') return { index, ...executeTransaction(engine, op) };
  if ((op.returnPrevious || op.kind === 'increment') && engine.isCollection(op)) {
    return { index, code: Code.INVALID_ARGUMENT, message: wrongType, revision: 0 };
  }
  const previous = op.returnPrevious ? previousOf(engine, op) : undefined;
  if (previous !== undefined && !room.take(previous)) return previousRejected(index);
  const code = executeWrite(engine, op);
  if (code === Code.OK && op.kind !== 'increment' && previous === undefined) return undefined;
  return withOpPayload(engine, op, exceptionFor(engine, op, index, code), previous);
}

/** The room for the previous values in one response. */
class PreviousRoom {
  readonly #sessions: SessionTable;
  readonly #envelope: BatchEnvelope;
  #hasRoom: boolean | undefined;
  #bytes = 0;

  constructor(sessions: SessionTable, envelope: BatchEnvelope) {
    this.#sessions = sessions;
    this.#envelope = envelope;
  }

  take({ value }: Previous): boolean {
    this.#hasRoom ??= this.#sessions.hasRoomForPrevious(this.#envelope);
    const isTooMuch = this.#bytes > 0 && this.#bytes + value.length > PREVIOUS_BYTES_MAX;
    if (!this.#hasRoom || isTooMuch) return false;
    this.#bytes += value.length;
    return true;
  }
}

/**
 * After a split, returns WRONG_GROUP if another group owns the op's slot. Broadcast ops run and
 * report which slots this group owns.
 */
export function routeAfterSplit(
  { engine, slots }: Omit<BatchState, 'sessions'>,
  op: DecodedOp,
): OpResponse | undefined {
  if (opRule(op.kind).isForAll === true) {
    return {
      code: executeWrite(engine, op),
      message: '',
      revision: 0,
      result: slotsPayload(slots),
    };
  }
  if (slots.serves(op)) return isTornApart(op, slots) ? tornApart : undefined;
  return { code: Code.WRONG_GROUP, message: '', revision: slots.groupOf(op) };
}

const tornApart: OpResponse = {
  code: Code.INVALID_ARGUMENT,
  message: "a key group has separated the transaction's keys: give them the same {tag}",
  revision: 0,
};

/** The keys of a transaction have the same hash, but that may be by chance. */
function isTornApart(op: DecodedOp, slots: BatchState['slots']): boolean {
  if (op.kind !== 'transaction' || slots.keys.arePlain) return false;
  const { conditions, elseOps, ops } = decodeTransaction(op);
  return [...conditions, ...ops, ...elseOps].some(({ key }) => {
    const bytes = bytesOfBinary(binaryOfText(key));
    return !slots.serves({ bytes, keyStart: 0, keyEnd: bytes.length });
  });
}

/**
 * Returns the key's value before the op runs. It is copied, because the cached response must not
 * pin the storage page or change with it.
 */
function previousOf(engine: Engine, op: DecodedOp): Previous | undefined {
  const { pages, records } = engine;
  const record = engine.find(op, engine.nowMs);
  if (record === NONE) return undefined;
  const { bytes, valueEnd, valueStart } = pages.peek(record);
  return {
    value: new Uint8Array(bytes.subarray(valueStart, valueEnd)),
    revision: records.counter(record, Counter.revision),
  };
}

function previousRejected(index: number): OpException {
  const exception = exceptionOf(index, Code.RESOURCE_EXHAUSTED, 0);
  return { ...exception, message: noRoomForPrevious };
}

function exceptionFor(engine: Engine, op: DecodedOp, index: number, code: Code): OpException {
  const revision = code === Code.CONDITION_FAILED ? revisionOf(engine, op) : 0;
  const exception = exceptionOf(index, code, revision);
  if (code === Code.RESOURCE_EXHAUSTED) {
    const lockError = op.lock ? engine.lockError(op) : undefined;
    return { ...exception, message: lockError ?? noRoomIn(engine.capacity.settings) };
  }
  const isNoCount = code === Code.INVALID_ARGUMENT && op.kind === 'increment';
  return isNoCount ? { ...exception, message: notACount } : exception;
}

/**
 * Adds the counter or previous value to the op's result, if the op succeeded or only its condition
 * failed.
 */
function withOpPayload(
  engine: Engine,
  op: DecodedOp,
  exception: OpException,
  previous: Previous | undefined,
): OpException {
  const { code } = exception;
  if (code !== Code.OK && code !== Code.CONDITION_FAILED) return exception;
  const counted = op.kind === 'increment' ? countedBy(engine, op) : undefined;
  return withPayload(exception, { counted, previous, result: undefined });
}
