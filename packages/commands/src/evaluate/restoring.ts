/** Internal commands that end a transaction of `cashe restore`, so that a full backup fits. */
import { OK_REPLY, type Reply } from '@cashe/codec';
import { type Command, NO_KEYS } from '../command.js';
import type { Overlay } from './overlay.js';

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
