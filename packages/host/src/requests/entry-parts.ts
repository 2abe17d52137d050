/** Cuts the entries that are too large for the log into parts. */
import type { DerivedLimits } from '@cashe/codec';
import { encodeEntry, partsOf } from '@cashe/store';
import type { HostConfig } from '../loop/host-config.js';
import { hasManyEffects } from '../replica/long-applies.js';
import type { BuiltEntry } from './writes.js';

type PartSizes = Pick<HostConfig, 'unsplitBytesMax' | 'partBytes'>;

/**
 * Replaces each large entry with its parts, of which the last carries the entry's requests. The
 * result must be proposed at once, so that no other entry comes between the parts. An entry with
 * many effects counts as large, so that followers decode it in their pause and not on arrival.
 */
export function inParts(
  built: BuiltEntry[],
  { allowsParts }: DerivedLimits,
  { unsplitBytesMax, partBytes }: PartSizes,
): BuiltEntry[] {
  const isLarge = (entry: BuiltEntry): boolean =>
    (entry.data.length > unsplitBytesMax || hasManyEffects(entry)) && isDivisible(entry);
  if (!allowsParts || !built.some(isLarge)) return built;
  return built.flatMap((entry) => {
    if (!isLarge(entry)) return entry;
    const parts = partsOf(entry.decoded, entry.data, partBytes);
    return parts.map((payload, at): BuiltEntry => {
      const data = encodeEntry(payload);
      // A view of the part's own entry lets the whole entry be freed.
      const bytes = data.subarray(data.length - payload.part.bytes.length);
      const decoded = { payload: { ...payload, part: { ...payload.part, bytes } }, ops: [] };
      const requests = at === parts.length - 1 ? entry : { writes: [], control: undefined };
      return { ...requests, data, decoded };
    });
  });
}

/**
 * Only entries with keys are cut. Replicas inspect the other control ops before they apply them.
 */
function isDivisible({ decoded: { payload } }: BuiltEntry): boolean {
  const { control } = payload.header;
  return payload.part === undefined && (control === undefined || control.kind === 'moveKeys');
}
