/**
 * Runs a unit with an idempotency token at most once. Its record is one more effect, so it commits
 * or rolls back with the unit's writes.
 */
import {
  type Bytes,
  FeatureFormat,
  type IdempotencyRecords,
  type IdempotencyToken,
  IdempotentWrite,
  idempotencyErrors,
  isEncodedNull,
  OP_RESULT_MARK,
} from '@cashe/codec';
import { LimitError } from '../errors.js';
import type { Evaluation, RequestContext } from './evaluation.js';
import { ForeignKey } from './owned-slots.js';

/** Errors that say that the unit could not be tried. */
const NOT_TRIED = /^-(NOPERM|NOSCRIPT|OOM|TRYAGAIN) /;
const RECORD_STEPS = 30;

/** `run` evaluates the unit, and returns its encoded reply. */
export function runOnce(
  evaluation: Evaluation,
  { isReadOnly, principal = '' }: RequestContext,
  token: IdempotencyToken,
  run: () => Bytes,
): Bytes {
  const { overlay } = evaluation;
  if (!evaluation.tryFormat(FeatureFormat.idempotency)) {
    throw new LimitError('ERR a node runs a release without idempotency keys: upgrade it first');
  }
  evaluation.stepsUsed += RECORD_STEPS;
  const write = new IdempotentWrite(recordsOf(evaluation), principal, token);
  // A Session client can choose its tokens, and so name the record of a key-value op.
  if (write.isReused || write.result?.startsWith(OP_RESULT_MARK)) {
    throw new LimitError(`ERR ${idempotencyErrors.IDEMPOTENCY_KEY_REUSED}`);
  }
  if (write.result !== undefined) return write.result;
  const { outputBytes } = overlay;
  const reply = run();
  if (isReadOnly || token.records === 'none') return reply;
  if (token.records === 'notNull' && isEncodedNull(reply)) return reply;
  if (overlay.outputBytes === outputBytes && NOT_TRIED.test(reply)) return reply;
  const rejection = write.rejection(reply.length);
  if (rejection !== undefined) throw new LimitError(`OOM ${rejection}`);
  write.record(reply);
  return reply;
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
    bytesLeft: (key) => overlay.idempotencyBytesLeft(key),
  };
}
