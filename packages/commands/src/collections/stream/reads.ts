/** The commands that read streams. */
import {
  type Bytes,
  type CommandArgs,
  isArrayReply,
  mapReply,
  NULL_ARRAY,
  type Reply,
} from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../../arguments.js';
import { type Blocking, type Command, type CommandContext, ONE_KEY } from '../../command.js';
import { CommandError } from '../../errors.js';
import { checkTimeoutMs } from '../shared/blocking.js';
import { parseBound, parseId } from './ids.js';
import { Stream } from './stream.js';

const read = { group: 'stream', access: 'read', keys: ONE_KEY } as const;
const ALL = Number.POSITIVE_INFINITY;
const UNBALANCED =
  "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.";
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

interface ReadRequest {
  readonly keys: readonly Bytes[];
  readonly ids: readonly Bytes[];
  readonly count: number;
  readonly timeoutMs: number | undefined;
}

function readRequestOf(args: CommandArgs): ReadRequest {
  let count = ALL;
  let timeoutMs: number | undefined;
  for (let at = 1; at < args.length; at += 2) {
    const option = args[at]!.toLowerCase();
    const left = args.length - at - 1;
    if (option === 'noack' || (option === 'group' && left >= 2)) {
      const reason = `The ${option.toUpperCase()} option is only supported by XREADGROUP`;
      throw new CommandError(`ERR ${reason}. You called XREAD instead.`);
    }
    if (left === 0) break;
    if (option === 'streams') {
      if (left % 2 === 1) throw new CommandError(UNBALANCED);
      return { keys: args.slice(at + 1, -left / 2), ids: args.slice(-left / 2), count, timeoutMs };
    }
    if (option === 'count') count = Math.max(0, integerOf(args[at + 1]!)) || ALL;
    else if (option === 'block') timeoutMs = blockMsOf(args[at + 1]!);
    else break;
  }
  throw new CommandError(SYNTAX_ERROR);
}

function blockMsOf(text: Bytes): number {
  return checkTimeoutMs(integerOf(text, 'ERR timeout is not an integer or out of range'));
}

function streamKeysOf(args: CommandArgs): readonly Bytes[] {
  try {
    return readRequestOf(args).keys;
  } catch (error) {
    if (error instanceof CommandError) return [];
    throw error;
  }
}

function readStreams(context: CommandContext, args: CommandArgs): Reply {
  const { keys, ids, count } = readRequestOf(args);
  const found: [Bytes, Reply][] = [];
  for (const [at, key] of keys.entries()) {
    const stream = new Stream(context, key);
    if (ids[at] === '>') throw new CommandError(NEEDS_GROUP);
    if (ids[at] === '$') continue;
    const start = stream.countThrough(parseId(ids[at]!));
    if (start < stream.length) found.push([key, stream.entries(start, start + count)]);
  }
  if (found.length === 0) return NULL_ARRAY;
  return context.protocol === 3 ? mapReply(found.flat(1)) : found;
}

/**
 * Describes how XREAD BLOCK waits. Each `$` is replaced once with the ID of the stream's newest
 * entry, so that the retries return exactly the entries added since.
 */
function waitForEntries(args: CommandArgs): Blocking | undefined {
  const { keys, ids, timeoutMs } = readRequestOf(args);
  if (timeoutMs === undefined) return undefined;
  const wait = { keys, timeoutMs, consumes: false, timeoutReply: NULL_ARRAY };
  const pinned = keys.filter((_, at) => ids[at] === '$');
  if (pinned.length === 0) return wait;
  const reads = pinned.map((key) => ['xrevrange', key, '+', '-', 'count', '1']);
  const argsFrom = (replies: readonly Reply[]): CommandArgs => {
    let next = 0;
    const fixed = ids.map((id) => (id === '$' ? firstIdIn(replies[next++] ?? null) : id));
    return [...args.slice(0, -ids.length), ...fixed];
  };
  return { ...wait, pin: { reads, argsFrom } };
}

/**
 * Returns the first entry's ID, or 0-0 for an empty or error reply. XREAD itself reports errors.
 */
function firstIdIn(reply: Reply): Bytes {
  const entry = isArrayReply(reply) ? (reply[0] ?? null) : null;
  return isArrayReply(entry) && typeof entry[0] === 'string' ? entry[0] : '0-0';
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
    reply: 'any',
    run: (context, args) => readRange(context, args, false),
  },
  {
    ...read,
    name: 'xrevrange',
    summary: 'Returns the entries of a stream between two IDs, newest first.',
    syntax: 'key end start [COUNT count]',
    arity: -4,
    reply: 'any',
    run: (context, args) => readRange(context, args, true),
  },
  {
    ...read,
    name: 'xread',
    summary: 'Returns the entries of streams after the given IDs, and may wait for them.',
    syntax: '[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]',
    arity: -4,
    keys: { first: 0, last: 0, step: 0, find: streamKeysOf },
    reply: 'any',
    blocking: waitForEntries,
    run: readStreams,
  },
];
