/** The commands that return, store, count or remove a range of a sorted set. */
import type { CommandArgs, Reply } from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../../arguments.js';
import { type Command, type CommandContext, ONE_KEY, TWO_KEYS } from '../../command.js';
import { CommandError } from '../../errors.js';
import type { Span } from '../shared/options.js';
import { type RangeKind, rangeOf } from './bounds.js';
import { storeResult } from './results.js';
import { membersReply, SortedSet } from './sorted-set.js';

const read = { group: 'sorted-set', access: 'read', keys: ONE_KEY } as const;
const write = { group: 'sorted-set', access: 'write', keys: ONE_KEY } as const;
const LIMIT_SYNTAX = '[LIMIT offset count]';
const RANGE_SYNTAX = `start stop [BYSCORE | BYLEX] [REV] ${LIMIT_SYNTAX}`;

/** The properties that a command's name implies. Its options may set the others. */
interface Form {
  readonly kind?: RangeKind;
  readonly isReverse?: boolean;
  readonly isStore?: boolean;
}

interface Query {
  kind: RangeKind | undefined;
  isReverse: boolean | undefined;
  withScores: boolean;
  offset: number;
  /** A negative count means all. */
  count: number;
}

function queryOf(args: CommandArgs, first: number, { kind, isReverse, isStore }: Form): Query {
  const query: Query = { kind, isReverse, withScores: false, offset: 0, count: -1 };
  for (let at = first; at < args.length; at++) {
    const option = args[at]!.toLowerCase();
    if (option === 'withscores' && !isStore) query.withScores = true;
    else if (option === 'limit' && at + 2 < args.length) {
      query.offset = integerOf(args[++at]!);
      query.count = integerOf(args[++at]!);
    } else if (option === 'rev' && query.isReverse === undefined) query.isReverse = true;
    else if (option === 'bylex' && query.kind === undefined) query.kind = 'lex';
    else if (option === 'byscore' && query.kind === undefined) query.kind = 'score';
    else throw new CommandError(SYNTAX_ERROR);
  }
  return query;
}

function checkQuery({ kind = 'rank', count, withScores }: Query): void {
  if (kind === 'rank' && count !== -1) {
    const reason = 'LIMIT is only supported in combination with either BYSCORE or BYLEX';
    throw new CommandError(`${SYNTAX_ERROR}, ${reason}`);
  }
  if (kind === 'lex' && withScores) {
    throw new CommandError(`${SYNTAX_ERROR}, WITHSCORES not supported in combination with BYLEX`);
  }
}

function limited({ start, end }: Span, { offset, count, isReverse }: Query): Span {
  const available = end - start - offset;
  if (offset < 0 || available <= 0) return { start, end: start };
  const length = count < 0 ? available : Math.min(count, available);
  const first = isReverse ? end - offset - length : start + offset;
  return { start: first, end: first + length };
}

function selectRange(context: CommandContext, args: CommandArgs, form: Form): Reply {
  const keyAt = form.isStore ? 2 : 1;
  const query = queryOf(args, keyAt + 3, form);
  checkQuery(query);
  const { kind = 'rank', isReverse = false } = query;
  const range = rangeOf(kind, args[keyAt + 1]!, args[keyAt + 2]!, isReverse);
  const set = new SortedSet(context, args[keyAt]!);
  const scored = set.range(kind === 'rank' ? range(set) : limited(range(set), query));
  if (form.isStore) return storeResult(context, args[1]!, scored, 'zrangestore');
  return membersReply(context, isReverse ? scored.reverse() : scored, query.withScores);
}

const bounds = { rank: 'two ranks', score: 'two scores', lex: 'two strings' } as const;

function rangeCommand(name: string, syntax: string, kind: RangeKind, isReverse: boolean): Command {
  const form = { kind, isReverse };
  const order = isReverse ? ', highest first' : '';
  return {
    ...read,
    name,
    summary: `Returns the members of a sorted set between ${bounds[kind]}${order}.`,
    syntax,
    arity: -4,
    reply: 'strings',
    replyWith: syntax.includes('WITHSCORES') ? { withScores: 'scored' } : {},
    run: (context, args) => selectRange(context, args, form),
  };
}

function countCommand(name: string, kind: RangeKind): Command {
  return {
    ...read,
    name,
    summary: `Counts the members of a sorted set between ${bounds[kind]}.`,
    syntax: 'key min max',
    arity: 4,
    reply: 'integer',
    run(context, args) {
      const range = rangeOf(kind, args[2]!, args[3]!, false);
      const { start, end } = range(new SortedSet(context, args[1]!));
      return end - start;
    },
  };
}

function removeCommand(kind: RangeKind): Command {
  const name = `zremrangeby${kind}`;
  return {
    ...write,
    name,
    summary: `Removes the members of a sorted set between ${bounds[kind]}, and counts them.`,
    syntax: kind === 'rank' ? 'key start stop' : 'key min max',
    arity: 4,
    reply: 'integer',
    isBlind: () => kind === 'rank',
    run(context, args) {
      const range = rangeOf(kind, args[2]!, args[3]!, false);
      const set = new SortedSet(context, args[1]!);
      const span = range(set);
      set.deleteRange(span);
      if (span.end > span.start) context.notify('z', name, args[1]!);
      return span.end - span.start;
    },
  };
}

export const sortedSetRangeCommands: readonly Command[] = [
  {
    ...read,
    name: 'zrange',
    summary: 'Returns the members of a sorted set between two ranks, scores or strings.',
    syntax: `key ${RANGE_SYNTAX} [WITHSCORES]`,
    arity: -4,
    reply: 'strings',
    replyWith: { withScores: 'scored' },
    run: (context, args) => selectRange(context, args, {}),
  },
  {
    ...write,
    name: 'zrangestore',
    summary: 'Stores a range of a sorted set, and returns its size.',
    syntax: `destination source ${RANGE_SYNTAX}`,
    arity: -5,
    keys: TWO_KEYS,
    reply: 'integer',
    run: (context, args) => selectRange(context, args, { isStore: true }),
  },
  rangeCommand('zrevrange', 'key start stop [WITHSCORES]', 'rank', true),
  rangeCommand('zrangebyscore', `key min max [WITHSCORES] ${LIMIT_SYNTAX}`, 'score', false),
  rangeCommand('zrevrangebyscore', `key max min [WITHSCORES] ${LIMIT_SYNTAX}`, 'score', true),
  rangeCommand('zrangebylex', `key min max ${LIMIT_SYNTAX}`, 'lex', false),
  rangeCommand('zrevrangebylex', `key max min ${LIMIT_SYNTAX}`, 'lex', true),
  countCommand('zcount', 'score'),
  countCommand('zlexcount', 'lex'),
  removeCommand('rank'),
  removeCommand('score'),
  removeCommand('lex'),
];
