/** The encoding of `CommandUnit.scope`: ALL_SLOTS, or one bit for each slot. */
import { SLOT_COUNT } from '../cluster/slot.js';
import { type Bytes, binaryOf } from './binary.js';

export const ALL_SLOTS: Bytes = '*';
export const SCOPE_BYTES: number = SLOT_COUNT / 8;

/** `slots` has a 1 for each covered slot. Undefined stands for all. */
export function scopeOf(slots: Uint8Array | undefined): Bytes {
  if (slots === undefined) return ALL_SLOTS;
  const bits = new Uint8Array(SCOPE_BYTES);
  for (let slot = 0; slot < SLOT_COUNT; slot++) bits[slot >> 3]! |= slots[slot]! << (slot & 7);
  return binaryOf(bits);
}

export function slotsInScope(scope: Bytes): Uint8Array | undefined {
  if (scope === ALL_SLOTS) return undefined;
  const slots = new Uint8Array(SLOT_COUNT);
  for (let slot = 0; slot < SLOT_COUNT; slot++)
    slots[slot] = (scope.charCodeAt(slot >> 3) >> (slot & 7)) & 1;
  return slots;
}

/** The first covered slot from `slot` on, or -1. */
export function nextCovered(slots: Uint8Array | undefined, slot: number): number {
  return slots?.indexOf(1, slot) ?? (slot < SLOT_COUNT ? slot : -1);
}
