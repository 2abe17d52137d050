/** Commands that cover a whole database. Each sees one shard; the caller merges the replies. */
import {
  type Bytes,
  type CommandArgs,
  DATABASE_COUNT,
  KEY_BYTES_MAX,
  OK_REPLY,
  type Reply,
} from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../arguments.js';
import { type Command, type CommandContext, NO_KEYS } from '../command.js';
import { CommandError } from '../errors.js';
import { globMatches, literalOf } from '../glob.js';

/** See `KeyView.scan`. */
const CURSOR_MAX = 2 ** 32;
const SCAN_COUNT_DEFAULT = 10;
/** The keys that KEYS examines between two checks of the work budget. */
const KEYS_PAGE = 1024;
const PATTERN_BYTES_PER_STEP = 8;
const PREFIX_BYTES_MAX = 64;
/** RANDOMKEY chooses among about this many neighbouring keys. */
const RANDOM_PAGE = 32;

export const databaseCommands: readonly Command[] = [
  {
    name: 'keys',
    group: 'generic',
    summary: 'Returns all keys that match a pattern.',
    syntax: 'pattern',
    arity: 2,
    access: 'read',
    keys: NO_KEYS,
    reply: 'strings',
    isGlobal: true,
    run: (context, args) => allKeys(context, args[1]!),
  },
  {
    name: 'scan',
    group: 'generic',
    summary: 'Returns the next page of keys.',
    syntax: 'cursor [MATCH pattern] [COUNT count] [TYPE type]',
    arity: -2,
    access: 'read',
    keys: NO_KEYS,
    reply: 'keyPage',
    isGlobal: true,
    run: scan,
  },
  {
    name: 'randomkey',
    group: 'generic',
    summary: 'Returns a random key.',
    syntax: '',
    arity: 1,
    access: 'read',
    keys: NO_KEYS,
    reply: 'string?',
    isGlobal: true,
    run: randomKey,
  },
  {
    name: 'dbsize',
    group: 'server',
    summary: 'Returns the number of keys in the database.',
    syntax: '',
    arity: 1,
    access: 'read',
    keys: NO_KEYS,
    reply: 'integer',
    isGlobal: true,
    run: (context) => context.keyspace.size(),
  },
  {
    name: 'flushdb',
    group: 'server',
    summary: 'Deletes all keys of the database, except locks and registrations.',
    syntax: '[ASYNC | SYNC]',
    arity: -1,
    access: 'write',
    keys: NO_KEYS,
    reply: 'status',
    isBlind: () => true,
    isGlobal: true,
    run(context, args) {
      checkFlushMode(args);
      context.keyspace.flush();
      return OK_REPLY;
    },
  },
  {
    name: 'flushall',
    group: 'server',
    summary: 'Deletes all keys of all databases, except locks and registrations.',
    syntax: '[ASYNC | SYNC]',
    arity: -1,
    access: 'write',
    keys: NO_KEYS,
    reply: 'status',
    isBlind: () => true,
    isGlobal: true,
    run(context, args) {
      checkFlushMode(args);
      for (let index = 0; index < DATABASE_COUNT; index++) context.database(index).flush();
      return OK_REPLY;
    },
  },
];

/** The mode makes no difference: keys vanish at once, and their memory is reclaimed gradually. */
function checkFlushMode(args: CommandArgs): void {
  if (args.length > 2 || !/^a?sync$/i.test(args[1] ?? 'sync')) throw new CommandError(SYNTAX_ERROR);
}

function matching(context: CommandContext, pattern: Bytes, keys: Bytes[]): Bytes[] {
  if (pattern === '*') return keys;
  const charge = (steps: number): void => context.charge(steps);
  return keys.filter((key) => globMatches(pattern, key, charge));
}

/** Returns a text with which every match of the pattern starts. */
function prefixOf(pattern: Bytes): Bytes {
  return pattern.slice(0, PREFIX_BYTES_MAX).split(/[*?[\\]/, 1)[0]!;
}

function allKeys(context: CommandContext, pattern: Bytes): Bytes[] {
  const { keyspace } = context;
  // Only a short pattern can be the literal name of a key: even with every byte escaped, a key
  // takes at most twice the key size limit.
  const isShort = pattern.length <= 2 * KEY_BYTES_MAX;
  if (isShort) context.charge(pattern.length / PATTERN_BYTES_PER_STEP);
  const literal = isShort ? literalOf(pattern) : undefined;
  if (literal !== undefined) return keyspace.peek(literal) === undefined ? [] : [literal];
  if (keyspace.size() === 0) return [];
  const prefix = prefixOf(pattern);
  const found: Bytes[] = [];
  let cursor = 0;
  do {
    const page = keyspace.scan(cursor, KEYS_PAGE, prefix);
    for (const key of matching(context, pattern, page.keys)) found.push(key);
    cursor = page.cursor;
  } while (cursor !== 0);
  return found;
}

function scan(context: CommandContext, args: CommandArgs): Reply {
  const { keyspace } = context;
  const cursor = cursorOf(args[1]!);
  let count = SCAN_COUNT_DEFAULT;
  let pattern = '*';
  let type: string | undefined;
  for (let at = 2; at < args.length; at += 2) {
    const [option, value] = [args[at]!.toLowerCase(), args[at + 1]];
    if (value === undefined) throw new CommandError(SYNTAX_ERROR);
    if (option === 'match') pattern = value;
    else if (option === 'type') type = value.toLowerCase();
    else if (option === 'count' && integerOf(value) >= 1) count = integerOf(value);
    else throw new CommandError(SYNTAX_ERROR);
  }
  if (cursor > CURSOR_MAX || keyspace.size() === 0) return ['0', []];
  const page = keyspace.scan(cursor, count, prefixOf(pattern));
  const keys = matching(context, pattern, page.keys);
  return [
    `${page.cursor}`,
    keys.filter((key) => type === undefined || keyspace.peek(key) === type),
  ];
}

/** Redis reads a cursor as an unsigned 64-bit integer, so a negative one is very large. */
function cursorOf(text: Bytes): number {
  if (!/^([+-]?\d{1,20})?$/.test(text) || BigInt(text.replace(/^[+-]/, '')) >= 2n ** 64n) {
    throw new CommandError('ERR invalid cursor');
  }
  return Number(text) < 0 ? Number.POSITIVE_INFINITY : Math.abs(Number(text));
}

/** Scans from a random cursor, wrapping around once, and picks from the first non-empty page. */
function randomKey(context: CommandContext): Bytes | null {
  const { keyspace } = context;
  if (keyspace.size() === 0) return null;
  for (let cursor of [Math.floor(context.random() * CURSOR_MAX), 0]) {
    do {
      const { keys, cursor: next } = keyspace.scan(cursor, RANDOM_PAGE);
      if (keys.length > 0) return keys[Math.floor(context.random() * keys.length)]!;
      cursor = next;
    } while (cursor !== 0);
  }
  return null;
}
