/** The commands that work on the ends of lists: pushes, pops and moves, also blocking ones. */
import { type Bytes, type CommandArgs, NULL_ARRAY, type Reply } from '@cashe/codec';
import { type Command, type CommandContext, ONE_KEY, TWO_KEYS } from '../../command.js';
import { CommandError, wrongArity } from '../../errors.js';
import { KEYS_BEFORE_TIMEOUT, timeoutMsOf, waitToPop } from '../shared/blocking.js';
import {
  alwaysBlind,
  countedKeys,
  countOf,
  isSecondWord,
  type MultiPop,
  multiPopOf,
} from '../shared/options.js';
import { openList, pop, push } from './list.js';

const write = { group: 'list', access: 'write', keys: ONE_KEY } as const;
const move = { ...write, keys: TWO_KEYS, reply: 'string?' } as const;
const MULTI_POP_SYNTAX = 'numkeys key [key ...] <LEFT | RIGHT> [COUNT count]';

function isRightWord(text: Bytes): boolean {
  return isSecondWord(text, 'left', 'right');
}

/** Pops from the first list that exists. Returns its key and the values. */
function popFirst(
  context: CommandContext,
  { keys, isFromEnd, count }: MultiPop,
): [Bytes, Bytes[]] | undefined {
  for (const key of keys) {
    const list = openList(context, key);
    if (list.size === 0) continue;
    if (count > 0) context.notify('l', isFromEnd ? 'rpop' : 'lpop', key);
    return [key, pop(list, isFromEnd, count)];
  }
  return undefined;
}

function moveValue(
  context: CommandContext,
  args: CommandArgs,
  isFromRight: boolean,
  isToRight: boolean,
): Reply {
  const source = openList(context, args[1]!);
  if (source.size === 0) return null;
  const destination = openList(context, args[2]!);
  const values = pop(source, isFromRight, 1);
  push(destination, isToRight, values, 0);
  context.notify('l', isToRight ? 'rpush' : 'lpush', args[2]!);
  context.notify('l', isFromRight ? 'rpop' : 'lpop', args[1]!);
  return values[0]!;
}

function pushCommand(isRight: boolean, mustExist: boolean): Command {
  const event = isRight ? 'rpush' : 'lpush';
  const target = mustExist ? 'an existing list' : 'a list';
  return {
    ...write,
    name: mustExist ? `${event}x` : event,
    summary: `${isRight ? 'Appends' : 'Prepends'} elements to ${target}, and returns its length.`,
    syntax: 'key element [element ...]',
    arity: -3,
    reply: 'integer',
    isBlind: alwaysBlind,
    run(context, args) {
      const list = openList(context, args[1]!);
      if (mustExist && list.size === 0) return 0;
      push(list, isRight, args, 2);
      context.notify('l', event, args[1]!);
      return list.size;
    },
  };
}

function popCommands(isFromEnd: boolean): Command[] {
  const name = isFromEnd ? 'rpop' : 'lpop';
  const side = isFromEnd ? 'last' : 'first';
  return [
    {
      ...write,
      name,
      summary: `Removes and returns the ${side} elements of a list.`,
      syntax: 'key [count]',
      arity: -2,
      reply: 'string?',
      replyWith: { count: 'strings?' },
      run(context, args) {
        if (args.length > 3) throw new CommandError(wrongArity(name));
        const count = args.length === 3 ? countOf(args[2]!) : 1;
        const values = popFirst(context, { keys: [args[1]!], isFromEnd, count })?.[1];
        return args.length === 3 ? (values ?? NULL_ARRAY) : (values?.[0] ?? null);
      },
    },
    {
      ...write,
      name: `b${name}`,
      summary: `Waits until one of the lists has an element, and pops its ${side} one.`,
      syntax: 'key [key ...] timeout',
      arity: -3,
      keys: KEYS_BEFORE_TIMEOUT,
      reply: 'poppedElement',
      blocking: (args) => waitToPop(args.slice(1, -1), args.at(-1)!),
      run(context, args) {
        timeoutMsOf(args.at(-1)!);
        const popped = popFirst(context, { keys: args.slice(1, -1), isFromEnd, count: 1 });
        return popped === undefined ? NULL_ARRAY : [popped[0], popped[1][0]!];
      },
    },
  ];
}

export const listEndCommands: readonly Command[] = [
  pushCommand(false, false),
  pushCommand(true, false),
  pushCommand(false, true),
  pushCommand(true, true),
  ...popCommands(false),
  ...popCommands(true),
  {
    ...write,
    name: 'lmpop',
    summary: 'Pops elements from the first of the lists that has any.',
    syntax: MULTI_POP_SYNTAX,
    arity: -4,
    keys: countedKeys(1),
    reply: 'poppedElements',
    run: (context, args) => popFirst(context, multiPopOf(args, 1, 'left', 'right')) ?? NULL_ARRAY,
  },
  {
    ...write,
    name: 'blmpop',
    summary: 'Waits until one of the lists has elements, and pops them.',
    syntax: `timeout ${MULTI_POP_SYNTAX}`,
    arity: -5,
    keys: countedKeys(2),
    reply: 'poppedElements',
    blocking: (args) => waitToPop(multiPopOf(args, 2, 'left', 'right').keys, args[1]!),
    run(context, args) {
      const request = multiPopOf(args, 2, 'left', 'right');
      timeoutMsOf(args[1]!);
      return popFirst(context, request) ?? NULL_ARRAY;
    },
  },
  {
    ...move,
    name: 'lmove',
    summary: 'Moves an element from an end of one list to an end of another, and returns it.',
    syntax: 'source destination <LEFT | RIGHT> <LEFT | RIGHT>',
    arity: 5,
    run: (context, args) => moveValue(context, args, isRightWord(args[3]!), isRightWord(args[4]!)),
  },
  {
    ...move,
    name: 'blmove',
    summary: 'Waits until a list has an element, and moves it to another list.',
    syntax: 'source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout',
    arity: 6,
    blocking: (args) => waitToPop([args[1]!], args[5]!),
    run(context, args) {
      const [isFromRight, isToRight] = [isRightWord(args[3]!), isRightWord(args[4]!)];
      timeoutMsOf(args[5]!);
      return moveValue(context, args, isFromRight, isToRight);
    },
  },
  {
    ...move,
    name: 'rpoplpush',
    summary: 'Moves the last element of one list to the front of another, and returns it.',
    syntax: 'source destination',
    arity: 3,
    run: (context, args) => moveValue(context, args, true, false),
  },
  {
    ...move,
    name: 'brpoplpush',
    summary: 'Waits until a list has an element, and moves its last one to the front of another.',
    syntax: 'source destination timeout',
    arity: 4,
    blocking: (args) => waitToPop([args[1]!], args[3]!),
    run(context, args) {
      timeoutMsOf(args[3]!);
      return moveValue(context, args, true, false);
    },
  },
];
