/** Internal commands with which `cashe restore` and `cashe import` fit keys into a full cache. */
import { type Bytes, OK_REPLY, type Reply } from '@cashe/codec';
import { type Command, NO_KEYS, ONE_KEY } from '../command.js';
import type { Overlay } from './overlay.js';

/** As in the store's `Capacity.reserveBytes`. */
const RESERVE_PART = 1 / 32;
const RESERVE_BYTES_MAX = 64 * 1024 * 1024;

const marker = (name: string, summary: string): Command => ({
  name,
  group: 'server',
  summary,
  syntax: '',
  arity: 1,
  access: 'read',
  keys: NO_KEYS,
  reply: 'status',
  isNoScript: true,
  run: () => OK_REPLY,
});

/** A backup may hold what consumers had put into the reserve. */
export const reserveCommand: Command = marker(
  'cashe.reserve',
  "Lets the transaction use the consumers' reserve.",
);

/**
 * A backup may hold collections that had the plain layout. That is the smaller one for some
 * contents, such as long members, so they would not fit the same memory in the compact layout.
 */
export const smallestCommand: Command = marker(
  'cashe.smallest',
  "Gives the transaction's new collections the layout that takes less memory.",
);

/** It counts as a write, because only a leader's round knows what the shard may borrow. */
export const roomCommand: Command = {
  ...marker('cashe.room', 'Returns the most memory that a new value of the key could get.'),
  syntax: 'key',
  arity: 2,
  access: 'write',
  keys: ONE_KEY,
  reply: 'any',
  run: (context, args) => context.room?.(args[1]!) ?? null,
};

/** Returns that memory and the consumers' reserve, or null while a flush is freeing more. */
export function roomReply(overlay: Overlay, stored: Bytes, bytesLeft: number): Reply {
  const { borrowableBytes, view } = overlay;
  if (view.evictsAnyKey) return [Math.floor(view.chargeMax + borrowableBytes), 0];
  if (overlay.isFlushing || bytesLeft === Infinity) return null;
  const old = overlay.lookup(stored, false);
  const isPinned = old !== undefined && !(view.evictsOnlyTtls && old.expireAtMs > 0);
  const freedBytes = isPinned ? view.chargeOf(stored, old.dataBytes, false) : 0;
  // The reserve grows with the shard's budget.
  const grown = Math.min((view.chargeMax + borrowableBytes) * RESERVE_PART, RESERVE_BYTES_MAX);
  return [bytesLeft + borrowableBytes + freedBytes, Math.max(view.reserveBytes, grown)].map(
    Math.floor,
  );
}

/** Runs the writes in both layouts, and keeps the smaller result. A tie keeps the compact one. */
export function inSmallerLayout(overlay: Overlay, run: (isPlain: boolean) => Reply): Reply {
  const savepoint = overlay.savepoint();
  const attempt = (isPlain: boolean): { reply: Reply; bytes: number } => {
    overlay.rollBack(savepoint);
    const reply = run(isPlain);
    let bytes = 0;
    overlay.forEachChange(savepoint, (_key, _before, after) => {
      bytes += after?.dataBytes ?? 0;
    });
    return { reply, bytes };
  };
  const compact = attempt(false);
  const plain = attempt(true);
  return (plain.bytes < compact.bytes ? plain : attempt(false)).reply;
}
