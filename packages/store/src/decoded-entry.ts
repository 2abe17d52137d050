import { decodeOpsForApply } from '@cashe/codec';
import { decodeEntry } from './log/entry.js';
import type { DecodedEntry } from './types.js';

/** Fully decodes an entry, including its ops. Throws a CodecError if it is malformed. */
export function decodeForApply(data: Uint8Array): DecodedEntry {
  const payload = decodeEntry(data);
  const { envelopes } = payload.header;
  const ops = payload.batches.map((batch, at) => {
    const { opCount, verdicts } = envelopes[at]!; // decodeEntry has checked the count.
    return decodeOpsForApply(batch, opCount, verdicts);
  });
  return { payload, ops };
}
