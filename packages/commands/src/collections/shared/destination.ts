/** The destination of the commands that store a computed set or sorted set. */
import type { Bytes } from '@cashe/codec';
import type { CommandContext } from '../../command.js';

/** Deletes the destination, whatever its type. If the result is empty, that is the only event. */
export function clearDestination(context: CommandContext, key: Bytes, resultSize: number): void {
  if (context.keyspace.delete(key) && resultSize === 0) context.notify('g', 'del', key);
}
