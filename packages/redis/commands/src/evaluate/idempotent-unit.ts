/**
 * Runs a unit with an idempotency token at most once. Its record is one more effect, so it commits
 * or rolls back with the unit's writes.
 */
import {
  BINDING_ELSEWHERE,
  type Bytes,
  type CommandUnit,
  FeatureFormat,
  type IdempotencyRecords,
  IdempotentWrite,
  idempotencyErrors,
  isEncodedNull,
  OP_RESULT_MARK,
  RecordPool,
} from '@cashe/codec';
import { LimitError } from '../errors.js';
import type { Evaluation, RequestContext } from './evaluation.js';
import { ForeignKey } from './owned-slots.js';
import { admitRecords } from './record-room.js';
import { deliversEntries, withFields, withoutFields } from './recorded-deliveries.js';

const RECORD_STEPS = 30;
const COPIED_BYTES_MAX = 4 * 1024 * 1024;

/** Precedes the recorded error of a script that has written nothing. No reply starts with this. */
const NO_WRITES = '^';

interface UnitResult {
  readonly reply: Bytes;
  /** Whether a failed script may have written, now or in the first call. Its record is no write. */
  readonly hasWritten: boolean;
}

/** `run` evaluates the unit, and returns its encoded reply. */
export function runOnce(
  evaluation: Evaluation,
  { authorizer, isReadOnly, principal = '' }: RequestContext,
  unit: CommandUnit,
  isScript: boolean,
  run: () => Bytes,
): UnitResult {
  const { overlay } = evaluation;
  const token = unit.idempotency!;
  evaluation.stepsUsed += RECORD_STEPS;
  const write = new IdempotentWrite(recordsOf(evaluation), principal, token);
  // A Session client can choose its tokens, and so name the record of a key-value op.
  if (write.isReused || write.result?.startsWith(OP_RESULT_MARK)) {
    throw new LimitError(`ERR ${idempotencyErrors.IDEMPOTENCY_KEY_REUSED}`);
  }
  if (write.lacksBinding) throw new LimitError(`ERR ${BINDING_ELSEWHERE}`);
  if (write.result?.startsWith(NO_WRITES)) {
    return { reply: write.result.slice(NO_WRITES.length), hasWritten: false };
  }
  if (write.result !== undefined) {
    return { reply: withFields(write.result, unit, evaluation), hasWritten: true };
  }
  const savepoint = overlay.savepoint();
  const reply = run();
  const hasChanged = overlay.outputBytes > savepoint.outputBytes;
  const unrecorded = { reply, hasWritten: hasChanged };
  if (isReadOnly || authorizer?.isReader || token.records === 'none') return unrecorded;
  if (token.records === 'notNull' && isEncodedNull(reply)) return unrecorded;
  const isError = reply.startsWith('-');
  if (evaluation.hasUntried && isError && !hasChanged) return unrecorded;
  const { key } = write;
  const isMarked = isScript && isError && !hasChanged && mayMark(evaluation, reply);
  const plain = omitsFields(evaluation, unit, key, reply) ? withoutFields(reply) : reply;
  const result = isMarked ? NO_WRITES + plain : plain;
  const records = { key, bytes: write.bytesFor(result.length), resultBytes: result.length };
  write.record(result, admitRecords(evaluation, savepoint, records));
  return { reply, hasWritten: !isMarked };
}

/** A node tells a shard's rejection of the token from a script's copy of it only by its outcome. */
function mayMark(evaluation: Evaluation, error: Bytes): boolean {
  if (Object.values(idempotencyErrors).some((text) => error.includes(text))) return false;
  return evaluation.useFormatIfKnown(FeatureFormat.scriptRecordMarks);
}

/** Copies of entries leave as much of the allowance as the spare pool has, for later deliveries. */
function omitsFields(evaluation: Evaluation, unit: CommandUnit, key: Bytes, reply: Bytes): boolean {
  const { overlay, protocol } = evaluation;
  if (protocol !== 3 || !deliversEntries(unit)) return false;
  const bytesLeft = overlay.idempotencyBytesLeft(key, RecordPool.ALLOWANCE) - reply.length;
  const isShort = bytesLeft < overlay.idempotencyBytesLeft(key, RecordPool.SPARE);
  return isShort || reply.length > COPIED_BYTES_MAX;
}

function recordsOf(evaluation: Evaluation): IdempotencyRecords {
  const { environment, overlay } = evaluation;
  return {
    owns: (key) => {
      // The sender has bound the key already, which spares the span another shard.
      if (environment.gathering !== undefined) return false;
      try {
        evaluation.useRecord(key);
        return true;
      } catch (error) {
        if (error instanceof ForeignKey) return false;
        throw error;
      }
    },
    get: (key) => {
      evaluation.useRecord(key);
      return overlay.lookup(key, false)?.value;
    },
    put: (key, value, ttlMs) => overlay.putIdempotencyRecord(key, value, ttlMs),
  };
}
