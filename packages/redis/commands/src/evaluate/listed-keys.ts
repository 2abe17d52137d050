/** The keys that commands name in their arguments, by which they are routed. */
import type { Bytes, CommandArgs, CommandRequest } from '@cashe/codec';
import { keysOf } from '../command.js';
import { commandNamed } from '../table.js';

export function listedKeys(args: CommandArgs): readonly Bytes[] {
  const command = commandNamed(args[0] ?? '');
  return command === undefined ? [] : keysOf(command, args);
}

/** The first key of the request's first command or transaction. */
export function firstKeyOf({ units }: CommandRequest): Bytes | undefined {
  for (const args of units[0]?.commands ?? []) {
    const [key] = listedKeys(args);
    if (key !== undefined) return key;
  }
  return undefined;
}
