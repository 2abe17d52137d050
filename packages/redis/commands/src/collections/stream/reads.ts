/** The commands that read streams. */
import { type Bytes, type CommandArgs, NULL_ARRAY, type Reply } from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../../arguments.js';
import { type Blocking, type Command, type CommandContext, ONE_KEY } from '../../command.js';
import { CommandError } from '../../errors.js';
import { parseBound, parseId } from './ids.js';
import { readRequestOf, streamKeys, streamsReply } from './read-request.js';
import { Stream } from './stream.js';

const read = { group: 'stream', access: 'read', keys: ONE_KEY } as const;
const ALL = Number.POSITIVE_INFINITY;
const NEEDS_GROUP =
  'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> ' +
  '<consumer> option.';

function readRange(context: CommandContext, args: CommandArgs, isReverse: boolean): Reply {
  const first = parseBound(args[isReverse ? 3 : 2]!, false);
  const last = parseBound(args[isReverse ? 2 : 3]!, true);
  let count = ALL;
  for (let at = 4; at < args.length; at += 2) {
    if (args[at]!.toLowerCase() !== 'count' || at + 1 === args.length) {
      throw new CommandError(SYNTAX_ERROR);
    }
    count = integerOf(args[at + 1]!);
  }
  const stream = new Stream(context, args[1]!);
  if (!stream.exists) return [];
  if (count <= 0) return NULL_ARRAY;
  const [start, end] = [stream.countBefore(first), stream.countThrough(last)];
  if (isReverse) return stream.entries(Math.max(start, end - count), end).reverse();
  return stream.entries(start, Math.min(end, start + count));
}

function readStreams(context: CommandContext, args: CommandArgs): Reply {
  const { keys, ids, count } = readRequestOf(args, false);
  const found: [Bytes, Reply][] = [];
  for (const [at, key] of keys.entries()) {
    const stream = new Stream(context, key);
    if (ids[at] === '>') throw new CommandError(NEEDS_GROUP);
    if (ids[at] === '$') continue;
    const start =
      ids[at] === '+' ? Math.max(0, stream.length - 1) : stream.countThrough(parseId(ids[at]!));
    if (start < stream.length) found.push([key, stream.entries(start, start + count)]);
  }
  return streamsReply(context, found);
}

function waitForEntries(args: CommandArgs): Blocking | undefined {
  const { keys, timeoutMs } = readRequestOf(args, false);
  return timeoutMs === undefined ? undefined : { keys, timeoutMs, consumes: false };
}

export const streamReadCommands: readonly Command[] = [
  {
    ...read,
    name: 'xlen',
    summary: 'Returns the number of entries of a stream.',
    syntax: 'key',
    arity: 2,
    reply: 'integer',
    run: (context, args) => new Stream(context, args[1]!).length,
  },
  {
    ...read,
    name: 'xrange',
    summary: 'Returns the entries of a stream between two IDs.',
    syntax: 'key start end [COUNT count]',
    arity: -4,
    reply: 'entries',
    run: (context, args) => readRange(context, args, false),
  },
  {
    ...read,
    name: 'xrevrange',
    summary: 'Returns the entries of a stream between two IDs, newest first.',
    syntax: 'key end start [COUNT count]',
    arity: -4,
    reply: 'entries',
    run: (context, args) => readRange(context, args, true),
  },
  {
    ...read,
    name: 'xread',
    summary: 'Returns the entries of streams after the given IDs, and may wait for them.',
    syntax: '[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]',
    arity: -4,
    keys: streamKeys(false),
    reply: 'streams',
    blocking: waitForEntries,
    run: readStreams,
  },
];
