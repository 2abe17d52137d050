/** Commands that read or change part of a string. */
import type { Bytes, CommandArgs } from '@cashe/codec';
import { integerOf } from '../arguments.js';
import { type Command, type CommandContext, ONE_KEY } from '../command.js';
import { CommandError } from '../errors.js';
import { BYTES_PER_STEP } from '../limits.js';

const read = { group: 'string', access: 'read', keys: ONE_KEY } as const;
const write = { group: 'string', access: 'write', keys: ONE_KEY } as const;

export const rangeCommands: readonly Command[] = [
  {
    ...read,
    name: 'strlen',
    summary: 'Returns the length of a string.',
    syntax: 'key',
    arity: 2,
    reply: 'integer',
    run: (context, args) => context.keyspace.parts(args[1]!).length,
  },
  {
    ...write,
    name: 'append',
    summary: 'Appends to a string and returns its new length.',
    syntax: 'key value',
    arity: 3,
    reply: 'integer',
    run(context, args) {
      const [key, value] = [args[1]!, args[2]!];
      const { length } = context.keyspace.parts(key);
      context.keyspace.patch(key, length, value);
      context.notify('$', 'append', key);
      return length + value.length;
    },
  },
  {
    ...read,
    name: 'getrange',
    summary: 'Returns part of a string.',
    syntax: 'key start end',
    arity: 4,
    reply: 'string',
    run: getRange,
  },
  {
    ...read,
    name: 'substr',
    summary: 'Returns part of a string, exactly as GETRANGE does.',
    syntax: 'key start end',
    arity: 4,
    reply: 'string',
    run: getRange,
  },
  {
    ...write,
    name: 'setrange',
    summary: 'Overwrites part of a string and returns its new length.',
    syntax: 'key offset value',
    arity: 4,
    reply: 'integer',
    run(context, args) {
      const [key, offset, value] = [args[1]!, integerOf(args[2]!), args[3]!];
      if (offset < 0) throw new CommandError('ERR offset is out of range');
      const { length } = context.keyspace.parts(key);
      if (value === '') return length;
      context.keyspace.patch(key, offset, value);
      context.notify('$', 'setrange', key);
      return Math.max(length, offset + value.length);
    },
  },
];

/**
 * Resolves inclusive indexes, of which negative ones count from the end. Returns the first index
 * and the one after the last. As in Redis, an index before the start means 0, even as the end.
 */
export function spanOf(start: number, end: number, length: number): [number, number] {
  const first = start < 0 ? Math.max(0, length + start) : start;
  const last = end < 0 ? Math.max(0, length + end) : end;
  return [first, Math.min(last + 1, length)];
}

function getRange(context: CommandContext, args: CommandArgs): Bytes {
  const [start, end] = [integerOf(args[2]!), integerOf(args[3]!)];
  const value = context.keyspace.parts(args[1]!);
  if (start < 0 && start > end) return '';
  const [first, last] = spanOf(start, end, value.length);
  context.charge(Math.max(0, last - first) / BYTES_PER_STEP);
  return value.slice(first, last);
}
