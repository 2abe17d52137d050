/** The commands that find the items of a list by index or by value. */
import { type Bytes, type CommandArgs, OK_REPLY, type Reply } from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../../arguments.js';
import { type Collection, type Command, type CommandContext, ONE_KEY } from '../../command.js';
import { CommandError } from '../../errors.js';
import {
  alwaysBlind,
  integerAtLeast,
  isSecondWord,
  negatableOf,
  spanOfIndexes,
} from '../shared/options.js';
import { deleteRanks, visitRange } from '../shared/runs.js';
import { openList, positionAt, valuesIn } from './list.js';
import { positionBetween } from './positions.js';

const read = { group: 'list', access: 'read', keys: ONE_KEY } as const;
const write = { group: 'list', access: 'write', keys: ONE_KEY } as const;
const ALL = Number.POSITIVE_INFINITY;
const ZERO_RANK =
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
  'or use negative to start from the end of the list';

/** Returns the indexes of up to `count` matches among the `length` items at one end. */
function search(
  list: Collection,
  value: Bytes,
  isFromRight: boolean,
  count: number,
  length: number,
): number[] {
  const start = isFromRight ? Math.max(0, list.size - length) : 0;
  const indexes: number[] = [];
  const skimmed = { range: list.skim.bind(list) };
  visitRange(skimmed, start, Math.min(list.size, start + length), isFromRight, (_, item, index) => {
    if (item === value) indexes.push(index);
    return indexes.length < count;
  });
  return indexes;
}

/** Returns the position and the value, or nothing if the index is outside the list. */
function itemAt(list: Collection, text: Bytes): readonly Bytes[] {
  const given = integerOf(text);
  const index = given < 0 ? list.size + given : given;
  return index < 0 ? [] : list.range(index, index + 1);
}

function findIndexes(context: CommandContext, args: CommandArgs): Reply {
  let rank = 1;
  let count: number | undefined;
  let length = ALL;
  for (let at = 3; at < args.length; at += 2) {
    const option = at + 1 < args.length ? args[at]!.toLowerCase() : '';
    const text = args[at + 1]!;
    if (option === 'rank') rank = negatableOf(text);
    else if (option === 'count') count = integerAtLeast(text, 0, "ERR COUNT can't be negative");
    else if (option !== 'maxlen') throw new CommandError(SYNTAX_ERROR);
    else length = integerAtLeast(text, 0, "ERR MAXLEN can't be negative") || ALL;
    if (rank === 0) throw new CommandError(ZERO_RANK);
  }
  const skipped = Math.abs(rank) - 1;
  const wanted = skipped + ((count ?? 1) || ALL);
  const found = search(openList(context, args[1]!), args[2]!, rank < 0, wanted, length);
  return count === undefined ? (found[skipped] ?? null) : found.slice(skipped);
}

function insert(context: CommandContext, args: CommandArgs): number {
  const isAfter = isSecondWord(args[2]!, 'before', 'after');
  const list = openList(context, args[1]!);
  if (list.size === 0) return 0;
  const [pivot] = search(list, args[3]!, false, 1, ALL);
  if (pivot === undefined) return -1;
  const index = isAfter ? pivot + 1 : pivot;
  list.put(positionBetween(positionAt(list, index - 1), positionAt(list, index)), args[4]!);
  context.notify('l', 'linsert', args[1]!);
  return list.size;
}

export const listItemCommands: readonly Command[] = [
  {
    ...read,
    name: 'llen',
    summary: 'Returns the length of a list.',
    syntax: 'key',
    arity: 2,
    reply: 'integer',
    run: (context, args) => openList(context, args[1]!).size,
  },
  {
    ...read,
    name: 'lindex',
    summary: 'Returns the element of a list at an index.',
    syntax: 'key index',
    arity: 3,
    reply: 'string?',
    run(context, args) {
      const list = openList(context, args[1]!);
      return list.size === 0 ? null : (itemAt(list, args[2]!)[1] ?? null);
    },
  },
  {
    ...read,
    name: 'lrange',
    summary: 'Returns the elements of a list between two indexes.',
    syntax: 'key start stop',
    arity: 4,
    reply: 'strings',
    run(context, args) {
      const [first, last] = [integerOf(args[2]!), integerOf(args[3]!)];
      const list = openList(context, args[1]!);
      const { start, end } = spanOfIndexes(first, last, list.size);
      return valuesIn(list, start, end);
    },
  },
  {
    ...read,
    name: 'lpos',
    summary: 'Returns the indexes of matching elements of a list.',
    syntax: 'key element [RANK rank] [COUNT count] [MAXLEN length]',
    arity: -3,
    reply: 'integer?',
    replyWith: { count: 'integers' },
    run: findIndexes,
  },
  {
    ...write,
    name: 'lset',
    summary: 'Replaces the element of a list at an index.',
    syntax: 'key index element',
    arity: 4,
    reply: 'status',
    isBlind: alwaysBlind,
    run(context, args) {
      const list = openList(context, args[1]!);
      if (list.size === 0) throw new CommandError('ERR no such key');
      const [position] = itemAt(list, args[2]!);
      if (position === undefined) throw new CommandError('ERR index out of range');
      list.put(position, args[3]!);
      context.notify('l', 'lset', args[1]!);
      return OK_REPLY;
    },
  },
  {
    ...write,
    name: 'linsert',
    summary: "Inserts an element next to another one, and returns the list's length.",
    syntax: 'key <BEFORE | AFTER> pivot element',
    arity: 5,
    reply: 'integer',
    run: insert,
  },
  {
    ...write,
    name: 'lrem',
    summary: 'Removes matching elements from a list, and returns their number.',
    syntax: 'key count element',
    arity: 4,
    reply: 'integer',
    run(context, args) {
      const count = integerOf(args[2]!);
      const list = openList(context, args[1]!);
      const indexes = search(list, args[3]!, count < 0, Math.abs(count) || ALL, ALL);
      deleteRanks(list, count < 0 ? indexes : indexes.reverse());
      if (indexes.length > 0) context.notify('l', 'lrem', args[1]!);
      return indexes.length;
    },
  },
  {
    ...write,
    name: 'ltrim',
    summary: 'Keeps only the elements of a list between two indexes.',
    syntax: 'key start stop',
    arity: 4,
    reply: 'status',
    isBlind: alwaysBlind,
    run(context, args) {
      const [first, last] = [integerOf(args[2]!), integerOf(args[3]!)];
      const list = openList(context, args[1]!);
      if (list.size === 0) return OK_REPLY;
      const { start, end } = spanOfIndexes(first, last, list.size);
      list.deleteRange(end, list.size);
      list.deleteRange(0, start);
      context.notify('l', 'ltrim', args[1]!);
      return OK_REPLY;
    },
  },
];
