/**
 * The shard of each slot, as far as a caller knows. The announced slot map changes only at the end
 * of a split or merge, so until then the shards' replies correct it. Each announcement gets a new
 * instance, which a late reply to an earlier command cannot change. See
 * docs/internals/transactions.md#while-slots-migrate.
 */
import { errorTextOf, type Reply, SLOT_COUNT } from '@cashe/codec';

const OWNED_SLOTS = /^CROSSSLOT [^:]*: shard (\d+) owns slots ([\d ,-]+)$/;

export class KnownOwners {
  /** How often a slot's owner has been corrected. */
  changeCount = 0;
  readonly #announced: (slot: number) => number;
  readonly #corrections = new Map<number, number>();

  constructor(announced: (slot: number) => number) {
    this.#announced = announced;
  }

  /** The slots that have left a shard for an unknown one share a number below 0. */
  shardOf(slot: number): number {
    return this.#corrections.get(slot) ?? this.#announced(slot);
  }

  set(slot: number, shard: number): void {
    if (this.shardOf(slot) === shard) return;
    this.#corrections.set(slot, shard);
    this.changeCount++;
  }

  /** Adopts the slots that a CROSSSLOT reply lists, and ignores any other reply. */
  learn(reply: Reply): void {
    const match = OWNED_SLOTS.exec(errorTextOf(reply) ?? '');
    if (match === null) return;
    const shard = Number(match[1]);
    const isOwned = new Uint8Array(SLOT_COUNT);
    for (const range of match[2]!.split(',')) {
      const [first = 0, last = first] = range.split('-').map(Number);
      isOwned.fill(1, first, last + 1);
    }
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      if (isOwned[slot] === 1) this.set(slot, shard);
      else if (this.shardOf(slot) === shard) this.set(slot, -1 - shard);
    }
  }
}
