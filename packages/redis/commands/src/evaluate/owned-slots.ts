/** Stops a unit that needs another shard, and tells its caller which slots this shard owns. */
import { type Bytes, SLOT_COUNT } from '@cashe/codec';
import { CROSS_SLOT } from '../errors.js';

/**
 * Ends a unit, which changes nothing. `message` is for a caller that cannot run it across shards.
 */
export class ForeignKey {
  readonly message: Bytes;

  constructor(message: Bytes) {
    this.message = message;
  }
}

/** Even the unit's first key is in another shard. */
export const misrouted: ForeignKey = Object.freeze(
  new ForeignKey(
    "CROSSSLOT the keys are in another shard than the command: list all of a script's keys in KEYS",
  ),
);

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

/** The error for a unit with keys in other shards too. */
export function otherShardsError(group: number, ownsSlot: (slot: number) => boolean): ForeignKey {
  const bounds = ownedBounds(ownsSlot);
  const ranges = bounds.flatMap((start, at) => (at % 2 ? [] : `${start}-${bounds[at + 1]! - 1}`));
  return new ForeignKey(`${CROSS_SLOT}: shard ${group} owns slots ${ranges.join(', ')}`);
}
