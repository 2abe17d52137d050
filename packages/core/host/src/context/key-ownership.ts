/** Which keys a shard owns, and when it may have given some up. */
import { type Bytes, databaseOfStored, keyOfStored } from '@cashe/codec';
import type { ReplicaView } from './replica-context.js';

type Shard = Pick<ReplicaView, 'group' | 'store'>;

/** A command without a key belongs to the owner of slot 0. */
export function ownsKey(shard: Shard, key: Bytes | undefined, database: number): boolean {
  const { isPartial, keys, state } = shard.store.slots;
  if (!isPartial && keys.arePlain) return true;
  if (key !== undefined && keys.isChanging(key, database)) return false;
  const slot = key === undefined ? 0 : keys.groups.slotOf(key, database);
  return state.map[slot] === shard.group;
}

/**
 * Tells a leader when to forget what it knows about the keys that it has given up. A merge may
 * return their slots, and the keys may have changed in the other shard.
 */
export class HandOffs {
  readonly #shard: Shard;
  #slotCount: number;
  #keySlots: object;

  constructor(shard: Shard) {
    this.#shard = shard;
    this.#slotCount = shard.store.slots.count;
    this.#keySlots = shard.store.slots.keys;
  }

  /** Whether the shard may have lost keys to another since the previous call. */
  take(): boolean {
    const { count, keys } = this.#shard.store.slots;
    const hasLostKeys = count < this.#slotCount || keys !== this.#keySlots;
    this.#slotCount = count;
    this.#keySlots = keys;
    return hasLostKeys;
  }

  /** Whether the shard still owns a key, given in the store's encoding. */
  readonly isKept = (stored: Bytes): boolean =>
    ownsKey(this.#shard, keyOfStored(stored), databaseOfStored(stored));
}
