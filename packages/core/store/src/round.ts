/**
 * Applies a round: a log entry with the results and writes of Redis commands, which the leader
 * evaluated against the state right before this entry. See docs/internals/commands.md.
 */
import {
  type BatchEnvelope,
  type Bytes,
  Code,
  type DecodedEffect,
  type OpException,
} from '@cashe/codec';
import { applyChanges } from './engine/effects.js';
import type { Engine } from './engine/engine.js';
import { NONE, STRING_TYPE } from './engine/records.js';
import type { DecodedOutcome } from './log/round.js';
import { exceptionOf, rejectionOf } from './sessions/results.js';
import type { StoreParts } from './store-parts.js';
import type { BatchResponse } from './types.js';

type RoundState = Pick<StoreParts, 'engine' | 'sessions'>;

/**
 * Rejects all batches of an entry of evaluated Redis commands. Used if another log entry came
 * between the state that they were evaluated against and this entry.
 */
export function rejectRound(envelopes: readonly BatchEnvelope[]): BatchResponse[] {
  return envelopes.map(() => rejectionOf(Code.BUSY));
}

/**
 * Applies an entry of evaluated Redis commands. An evaluated batch cannot be rejected here: the
 * leader has checked its session, and later commands have seen its writes. Evaluated batches are
 * handled before the entry's other batches, because admitting those may evict sessions.
 */
export function applyRound(
  { engine, sessions }: RoundState,
  envelopes: readonly BatchEnvelope[],
  batches: readonly (readonly DecodedOutcome[])[],
): BatchResponse[] {
  const changes: (readonly DecodedEffect[])[] = [];
  const responses = batches.map((outcomes, at) => {
    if (outcomes.length === 0) return undefined;
    const before = changes.length;
    for (const outcome of outcomes) for (const change of outcome.changes) changes.push(change);
    const firstRevision = changes.length > before ? engine.revision + before + 1 : 0;
    const response = { code: Code.OK, firstRevision, exceptions: resultsOf(engine, outcomes) };
    sessions.cacheResponse(envelopes[at]!, response, engine.nowMs);
    return response;
  });
  applyChanges(engine, changes);
  // The leader did not evaluate a batch that was a retry or that its session rejected. If the
  // session would accept the batch now, respond BUSY, so that the client sends it again.
  return responses.map((response, at) => {
    return response ?? sessions.admit(envelopes[at]!, engine.nowMs) ?? rejectionOf(Code.BUSY);
  });
}

/**
 * The results are copied, because the cached response must not pin the log entry. They share one
 * buffer, since allocating a buffer costs more than copying a result.
 */
function resultsOf(engine: Engine, outcomes: readonly DecodedOutcome[]): OpException[] {
  let size = 0;
  for (const { omitted, result } of outcomes) {
    size += result.length;
    if (omitted !== undefined)
      for (const { key } of omitted) size += storedString(engine, key).length;
  }
  const copies = new Uint8Array(size);
  let end = 0;
  const append = (part: Uint8Array): void => {
    copies.set(part, end);
    end += part.length;
  };
  return outcomes.map(({ code, group, omitted, result }, index) => {
    if (code !== Code.OK) return exceptionOf(index, code, group);
    const start = end;
    let from = 0;
    if (omitted !== undefined) {
      for (const { key, offset } of omitted) {
        append(result.subarray(from, offset));
        append(storedString(engine, key));
        from = offset;
      }
    }
    append(from === 0 ? result : result.subarray(from));
    const copy = end - start === size ? copies : copies.subarray(start, end);
    return { index, code, message: '', revision: 0, result: copy };
  });
}

/** Returns a view of the key's string, which is empty if there is none. */
export function storedString(engine: Engine, key: Bytes, nowMs: number = engine.nowMs): Uint8Array {
  const record = engine.storedBinary(key);
  const isLive = record !== NONE && !engine.isExpired(record, nowMs);
  if (!isLive || engine.records.typeOf(record) !== STRING_TYPE) return new Uint8Array(0);
  const { bytes, valueStart, valueEnd } = engine.pages.peek(record);
  return bytes.subarray(valueStart, valueEnd);
}
