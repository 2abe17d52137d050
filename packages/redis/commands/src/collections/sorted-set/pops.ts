/** The commands that pop the lowest or highest members of sorted sets, also blocking ones. */
import { type Bytes, NULL_ARRAY, type Reply } from '@cashe/codec';
import { SYNTAX_ERROR } from '../../arguments.js';
import { type Command, type CommandContext, ONE_KEY } from '../../command.js';
import { CommandError } from '../../errors.js';
import { KEYS_BEFORE_TIMEOUT, timeoutMsOf, waitToPop } from '../shared/blocking.js';
import { countedKeys, countOf, type MultiPop, multiPopOf } from '../shared/options.js';
import { type Scored, SortedSet, scoredReply } from './sorted-set.js';

const write = { group: 'sorted-set', access: 'write' } as const;
const MULTI_POP_SYNTAX = 'numkeys key [key ...] <MIN | MAX> [COUNT count]';

/** Pops from the first sorted set that exists. Returns its key and the members. */
function popFirst(
  context: CommandContext,
  { keys, isFromEnd, count }: MultiPop,
): [Bytes, Scored[]] | undefined {
  for (const key of keys) {
    const set = new SortedSet(context, key);
    const { size } = set;
    if (size === 0) continue;
    const start = isFromEnd ? Math.max(0, size - count) : 0;
    const span = { start, end: Math.min(size, start + count) };
    const scored = set.range(span);
    set.deleteRange(span, scored);
    if (count > 0) context.notify('z', isFromEnd ? 'zpopmax' : 'zpopmin', key);
    return [key, isFromEnd ? scored.reverse() : scored];
  }
  return undefined;
}

function multiPopReply(context: CommandContext, request: MultiPop): Reply {
  const popped = popFirst(context, request);
  return popped === undefined ? NULL_ARRAY : [popped[0], scoredReply(context, popped[1], true)];
}

function popCommands(isFromEnd: boolean): Command[] {
  const name = isFromEnd ? 'zpopmax' : 'zpopmin';
  const side = isFromEnd ? 'highest' : 'lowest';
  return [
    {
      ...write,
      name,
      summary: `Removes and returns the members of a sorted set with the ${side} scores.`,
      syntax: 'key [count]',
      reply: 'scoredOrEmpty',
      replyWith: { count: 'scored' },
      arity: -2,
      keys: ONE_KEY,
      run(context, args) {
        if (args.length > 3) throw new CommandError(SYNTAX_ERROR);
        const count = args.length === 3 ? countOf(args[2]!) : 1;
        const scored = popFirst(context, { keys: [args[1]!], isFromEnd, count })?.[1] ?? [];
        return scoredReply(context, scored, args.length === 3 && context.protocol === 3);
      },
    },
    {
      ...write,
      name: `b${name}`,
      summary: `Waits until one of the sorted sets has a member, and pops its ${side} one.`,
      syntax: 'key [key ...] timeout',
      reply: 'poppedMember',
      arity: -3,
      keys: KEYS_BEFORE_TIMEOUT,
      blocking: (args) => waitToPop(args.slice(1, -1), args.at(-1)!),
      run(context, args) {
        timeoutMsOf(args.at(-1)!);
        const popped = popFirst(context, { keys: args.slice(1, -1), isFromEnd, count: 1 });
        if (popped === undefined) return NULL_ARRAY;
        return [popped[0], ...scoredReply(context, popped[1], false)];
      },
    },
  ];
}

export const sortedSetPopCommands: readonly Command[] = [
  ...popCommands(false),
  ...popCommands(true),
  {
    ...write,
    name: 'zmpop',
    summary: 'Pops members from the first of the sorted sets that has any.',
    syntax: MULTI_POP_SYNTAX,
    reply: 'poppedMembers',
    arity: -4,
    keys: countedKeys(1),
    run: (context, args) => multiPopReply(context, multiPopOf(args, 1, 'min', 'max')),
  },
  {
    ...write,
    name: 'bzmpop',
    summary: 'Waits until one of the sorted sets has members, and pops them.',
    syntax: `timeout ${MULTI_POP_SYNTAX}`,
    reply: 'poppedMembers',
    arity: -5,
    keys: countedKeys(2),
    blocking: (args) => waitToPop(multiPopOf(args, 2, 'min', 'max').keys, args[1]!),
    run(context, args) {
      const request = multiPopOf(args, 2, 'min', 'max');
      timeoutMsOf(args[1]!);
      return multiPopReply(context, request);
    },
  },
];
