/** Commands that treat a string as a number. They keep the key's TTL and tags. */
import type { Bytes, Reply } from '@cashe/codec';
import { INT64_MAX, INT64_MIN, int64Of, integerOf } from '../arguments.js';
import { type Command, type CommandContext, ONE_KEY } from '../command.js';
import { CommandError } from '../errors.js';
import { additionSteps, addLongDoubles } from '../long-double.js';

const write = { group: 'string', access: 'write', keys: ONE_KEY } as const;

export const counterCommands: readonly Command[] = [
  {
    ...write,
    name: 'incr',
    summary: 'Adds 1 to an integer.',
    syntax: 'key',
    arity: 2,
    reply: 'long',
    run: (context, args) => add(context, args[1]!, 1),
  },
  {
    ...write,
    name: 'decr',
    summary: 'Subtracts 1 from an integer.',
    syntax: 'key',
    arity: 2,
    reply: 'long',
    run: (context, args) => add(context, args[1]!, -1),
  },
  {
    ...write,
    name: 'incrby',
    summary: 'Adds to an integer.',
    syntax: 'key increment',
    arity: 3,
    reply: 'long',
    run: (context, args) => add(context, args[1]!, exactIntegerOf(args[2]!)),
  },
  {
    ...write,
    name: 'decrby',
    summary: 'Subtracts from an integer.',
    syntax: 'key decrement',
    arity: 3,
    reply: 'long',
    run(context, args) {
      const delta = exactIntegerOf(args[2]!);
      if (delta === INT64_MIN) throw new CommandError('ERR decrement would overflow');
      return add(context, args[1]!, -delta);
    },
  },
  {
    ...write,
    name: 'incrbyfloat',
    summary: 'Adds to a floating-point number.',
    syntax: 'key increment',
    arity: 3,
    reply: 'string',
    run(context, args) {
      const key = args[1]!;
      const old = context.keyspace.get(key) ?? '0';
      context.charge(additionSteps(old, args[2]!));
      const sum = addLongDoubles(old, args[2]!);
      context.keyspace.put(key, sum, 'keep');
      context.notify('$', 'incrbyfloat', key);
      return sum;
    },
  },
];

/** The sum of two integers below this is exact as a number. */
const SMALL_MAX = 2 ** 52;

/** Returns a bigint only for a large value, because bigint arithmetic is slow. */
function exactIntegerOf(text: Bytes): number | bigint {
  const value = integerOf(text);
  return Math.abs(value) < SMALL_MAX ? value : int64Of(text);
}

function add(context: CommandContext, key: Bytes, delta: number | bigint): Reply {
  const old = exactIntegerOf(context.keyspace.get(key) ?? '0');
  const sum =
    typeof old === 'number' && typeof delta === 'number' ? old + delta : largeSum(old, delta);
  context.keyspace.put(key, `${sum}`, 'keep');
  context.notify('$', 'incrby', key);
  return sum;
}

function largeSum(a: number | bigint, b: number | bigint): bigint {
  const sum = BigInt(a) + BigInt(b);
  if (sum >= INT64_MIN && sum <= INT64_MAX) return sum;
  throw new CommandError('ERR increment or decrement would overflow');
}
