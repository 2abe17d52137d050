import { CodecError } from '@cashe/codec';
import type { ReceivedEntry } from '@cashe/host';
import type { EntryKind } from '@cashe/raft';
import { decodeForApply } from '@cashe/store';
import { checkMembers, configurationCodec } from './configuration-codec.js';

/**
 * Validates an entry from a peer, so that an undecodable entry never reaches the log. Throws a
 * CodecError if it is invalid.
 */
export function receivedEntry(
  term: number,
  index: number,
  kind: EntryKind,
  data: Uint8Array,
): ReceivedEntry {
  switch (kind) {
    case 'normal':
      return { term, index, kind, data, decoded: decodeForApply(data) };
    case 'configuration':
      checkMembers(configurationCodec.decode(data));
      break;
    case 'noop':
      if (data.length > 0) throw new CodecError('a no-op entry must have no data');
      break;
  }
  return { term, index, kind, data, decoded: undefined };
}
