/** What EVAL and FCALL share: `numkeys [key ...] [arg ...]`, and a SELECT that does not last. */
import type { Bytes, CommandArgs, Reply } from '@cashe/codec';
import { type CommandContext, type KeySpec, NO_KEYS } from '../command.js';
import { CommandError } from '../errors.js';

const FIRST_KEY = 3;

function declaredKeys(args: CommandArgs): readonly Bytes[] {
  const count = Number(args[2]);
  return count > 0 && count <= args.length - FIRST_KEY
    ? args.slice(FIRST_KEY, FIRST_KEY + count)
    : [];
}

export const SCRIPT_KEYS: KeySpec = { ...NO_KEYS, find: declaredKeys };

export function splitArguments(
  args: CommandArgs,
  keyCount: number,
): { readonly keys: Bytes[]; readonly args: Bytes[] } {
  const keysEnd = FIRST_KEY + keyCount;
  if (keysEnd > args.length) {
    throw new CommandError("ERR Number of keys can't be greater than number of args");
  }
  if (keyCount < 0) throw new CommandError("ERR Number of keys can't be negative");
  return { keys: args.slice(FIRST_KEY, keysEnd), args: args.slice(keysEnd) };
}

/** Selects the caller's database again after the script. */
export function keepingDatabase(context: CommandContext, run: () => Reply): Reply {
  const database = context.keyspace.index;
  try {
    return run();
  } finally {
    context.select(database);
  }
}
