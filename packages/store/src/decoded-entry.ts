/** Decodes a log entry into the form that `apply` executes. */
import { CodecError, decodeOpsForApply } from '@cashe/codec';
import { StateMachineError } from './error.js';
import { decodeEntry } from './log/entry.js';
import type { DecodedEntry } from './types.js';

/** Fully decodes an entry, including its ops. Throws a CodecError if it is malformed. */
export function decodeForApply(data: Uint8Array): DecodedEntry {
  const payload = decodeEntry(data);
  const { envelopes } = payload.header;
  const ops = payload.batches.map((batch, at) => {
    // decodeEntry checked that each batch has an envelope.
    const { opCount, verdicts } = envelopes[at]!;
    return decodeOpsForApply(batch, opCount, verdicts);
  });
  return { payload, ops };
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
