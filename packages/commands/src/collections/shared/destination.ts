/** The destination of the commands that store a computed set or sorted set. */
import type { Bytes } from '@cashe/codec';
import type { CommandContext } from '../../command.js';

/**
 * Deletes the destination key, whatever its type. Emits a `del` event only if the result is empty;
 * otherwise the caller emits its own event when it stores the result.
 */
export function clearDestination(context: CommandContext, key: Bytes, resultSize: number): void {
  if (context.keyspace.delete(key) && resultSize === 0) context.notify('g', 'del', key);
}
