/** SWAPDB. */
import { type Bytes, type CommandArgs, OK_REPLY, type Reply } from '@cashe/codec';
import { integerOf } from '../arguments.js';
import { type Command, type CommandContext, NO_KEYS } from '../command.js';
import { CommandError } from '../errors.js';

function indexOf(text: Bytes, ordinal: string): number {
  const error = `ERR invalid ${ordinal} DB index`;
  const index = integerOf(text, error);
  if (index < -(2 ** 31) || index >= 2 ** 31) throw new CommandError(error);
  return index;
}

function swap(context: CommandContext, args: CommandArgs): Reply {
  context.needsAllShards('ERR SWAPDB is not allowed with several shards');
  const indexes = [indexOf(args[1]!, 'first'), indexOf(args[2]!, 'second')] as const;
  const [one, other] = [context.database(indexes[0]), context.database(indexes[1])];
  if (one.index !== other.index) one.swap(other.index);
  return OK_REPLY;
}

export const swapCommand: Command = {
  name: 'swapdb',
  group: 'server',
  summary: 'Exchanges the keys of two databases.',
  syntax: 'index1 index2',
  arity: 3,
  access: 'write',
  keys: NO_KEYS,
  reply: 'status',
  isGlobal: true,
  run: swap,
};
