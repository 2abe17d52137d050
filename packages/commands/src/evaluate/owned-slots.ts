/** Tells callers with an outdated slot map which slots this shard owns. */
import { SLOT_COUNT } from '@cashe/codec';
import { CROSS_SLOT, LimitError } from '../errors.js';

/** Returns the start and the exclusive end of each range. */
export function ownedBounds(ownsSlot: (slot: number) => boolean): number[] {
  const bounds: number[] = [];
  let wasOwned = false;
  for (let slot = 0; slot <= SLOT_COUNT; slot++) {
    const isOwned = slot < SLOT_COUNT && ownsSlot(slot);
    if (isOwned !== wasOwned) bounds.push(slot);
    wasOwned = isOwned;
  }
  return bounds;
}

/** The error for a unit with keys in other shards too. The SDK's `KnownOwners` parses it. */
export function otherShardsError(group: number, ownsSlot: (slot: number) => boolean): LimitError {
  const bounds = ownedBounds(ownsSlot);
  const ranges = bounds.flatMap((start, at) => (at % 2 ? [] : `${start}-${bounds[at + 1]! - 1}`));
  return new LimitError(`${CROSS_SLOT}: shard ${group} owns slots ${ranges.join(', ')}`);
}
