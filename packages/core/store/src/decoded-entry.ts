/** Decodes a log entry into the form that `apply` executes. */
import { CodecError, decodeEffects, decodeOpsForApply, type EntryPayload } from '@cashe/codec';
import { StateMachineError } from './error.js';
import { decodeEntry } from './log/entry.js';
import { decodeOutcomes } from './log/round.js';
import type { DecodedEntry } from './types.js';

/** Fully decodes an entry, including its ops. Throws a CodecError if it is malformed. */
export function decodeForApply(data: Uint8Array): DecodedEntry {
  const payload = decodeEntry(data);
  const { envelopes, evaluatedAfter } = payload.header;
  if (evaluatedAfter !== undefined) return decodeRound(payload);
  const ops = payload.batches.map((batch, at) => {
    // decodeEntry checked that each batch has an envelope.
    const { opCount, rejections } = envelopes[at]!;
    return decodeOpsForApply(batch, opCount, rejections);
  });
  if (ops.some((batch) => batch.some((op) => op?.kind === 'execute'))) {
    throw new CodecError('commands must be evaluated before they are logged');
  }
  return { payload, ops };
}

/**
 * Decodes a log entry that holds the results and effects of Redis commands (a round). Throws a
 * CodecError if its batches are malformed.
 */
export function decodeRound(payload: EntryPayload): DecodedEntry {
  const { envelopes } = payload.header;
  const outcomes = payload.batches.map((batch, at) => {
    return decodeOutcomes(batch, envelopes[at]!.opCount);
  });
  return { payload, ops: [], outcomes };
}

/** Like `decodeForApply`, but a malformed committed entry is a fatal StateMachineError. */
export function decodeCommitted(data: Uint8Array): DecodedEntry {
  try {
    return decodeForApply(data);
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    throw new StateMachineError(error.message, { cause: error });
  }
}

export function effectCountOf({ outcomes = [], payload }: DecodedEntry): number {
  const { span } = payload.header;
  let count = 0;
  if (span?.kind === 'prepare') for (const one of span.changes) count += decodeEffects(one).length;
  for (const batch of outcomes) {
    for (const { changes } of batch) for (const effects of changes) count += effects.length;
  }
  return count;
}
