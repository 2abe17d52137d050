/** Encodes entries for the log, and cuts those that are too large into parts. */
import { decodeEntry, encodeEntry, entryBytesMax, partsOf } from '@cashe/store';
import type { ReplicaContext } from '../context/replica-context.js';
import { hasManyEffects } from './long-applies.js';
import type { BuiltEntry } from './writes.js';

export type EncodedEntry = BuiltEntry & { readonly data: Uint8Array };

/**
 * Sets the `data` of each entry, and replaces each large entry with its parts, of which the last
 * carries the entry's requests. The result must be proposed at once, so that no other entry comes
 * between the parts. An entry with many effects counts as large, so that followers decode it in
 * their pause and not on arrival.
 */
export function encodeInParts(
  built: readonly BuiltEntry[],
  { config, nodeMemory }: Pick<ReplicaContext, 'config' | 'nodeMemory'>,
): EncodedEntry[] {
  const encoded: EncodedEntry[] = [];
  for (const entry of built) {
    const { decoded } = entry;
    const bytes = isDivisible(entry) ? entryBytesMax(decoded.payload) : 0;
    if (bytes <= config.unsplitBytesMax && !hasManyEffects(decoded, bytes)) {
      entry.data ??= encodeEntry(decoded.payload);
      encoded.push(entry as EncodedEntry);
      continue;
    }
    nodeMemory.makeRoom?.(bytes);
    const parts = partsOf(decoded, config.partBytes);
    for (const data of parts) {
      const requests = data === parts.at(-1) ? entry : { writes: [], control: undefined };
      encoded.push({ ...requests, data, decoded: { payload: decodeEntry(data), ops: [] } });
    }
  }
  return encoded;
}

/**
 * Only entries with keys are cut. Replicas inspect the other control ops before they apply them.
 */
function isDivisible({ decoded: { payload } }: BuiltEntry): boolean {
  const { control } = payload.header;
  return payload.part === undefined && (control === undefined || control.kind === 'moveKeys');
}
