/** SWAPDB. A key's database is part of its stored name, so the keys are moved one by one. */
import { type Bytes, type CommandArgs, OK_REPLY, type Reply } from '@cashe/codec';
import { integerOf } from '../arguments.js';
import { type Command, type CommandContext, type Keyspace, NO_KEYS } from '../command.js';
import { CommandError } from '../errors.js';

const PAGE_KEYS = 1024;
/** Holds a value while two keys of the same name change places. */
const SPARE_KEY = '\xffswapdb';

function indexOf(text: Bytes, ordinal: string): number {
  const error = `ERR invalid ${ordinal} DB index`;
  const index = integerOf(text, error);
  if (index < -(2 ** 31) || index >= 2 ** 31) throw new CommandError(error);
  return index;
}

function keysIn(keyspace: Keyspace): Set<Bytes> {
  const keys = new Set<Bytes>();
  if (keyspace.size() === 0) return keys;
  let cursor = 0;
  do {
    const page = keyspace.scan(cursor, PAGE_KEYS);
    for (const key of page.keys) keys.add(key);
    cursor = page.cursor;
  } while (cursor !== 0);
  return keys;
}

function swap(context: CommandContext, args: CommandArgs): Reply {
  // The shards could not swap their keys at the same moment.
  if (context.isSharded) throw new CommandError('ERR SWAPDB is not allowed with several shards');
  const indexes = [indexOf(args[1]!, 'first'), indexOf(args[2]!, 'second')] as const;
  const [one, other] = [context.database(indexes[0]), context.database(indexes[1])];
  if (one.index === other.index) return OK_REPLY;
  const [ours, theirs] = [keysIn(one), keysIn(other)];
  let spare = SPARE_KEY;
  for (let suffix = 0; ours.has(spare) || theirs.has(spare); suffix++) spare = SPARE_KEY + suffix;
  for (const key of ours) {
    const isInBoth = theirs.delete(key);
    if (isInBoth) other.copy(key, spare, one.index);
    one.copy(key, key, other.index);
    if (isInBoth) one.copy(spare, key, one.index);
    else one.delete(key);
  }
  one.delete(spare);
  for (const key of theirs) {
    other.copy(key, key, one.index);
    other.delete(key);
  }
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
