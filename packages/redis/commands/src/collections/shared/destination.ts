/** The destination of the commands that store a computed collection. */
import type { Bytes, CommandArgs } from '@cashe/codec';
import { type CommandContext, type KeySpec, ONE_KEY } from '../../command.js';

/**
 * Deletes the destination key, whatever its type. Emits a `del` event only if the result is empty;
 * otherwise the caller emits its own event when it stores the result.
 */
export function clearDestination(context: CommandContext, key: Bytes, resultSize: number): void {
  if (context.keyspace.delete(key) && resultSize === 0) context.notify('g', 'del', key);
}

/**
 * Describes the keys of SORT and GEORADIUS: the first argument, and the last destination among the
 * options, which start at the index `optionsAt`.
 */
export function keysWithStore(optionsAt: number): KeySpec {
  const find = (args: CommandArgs): Bytes[] => {
    const keys = [args[1]!];
    for (let at = optionsAt; at + 1 < args.length; at++) {
      const option = args[at]!.toLowerCase();
      if (option === 'store' || option === 'storedist') keys[1] = args[++at]!;
      else if (option === 'by' || option === 'get') at++;
    }
    return keys;
  };
  return { ...ONE_KEY, find };
}
