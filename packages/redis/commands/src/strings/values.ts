/** Commands that read or replace whole strings. */
import { type Bytes, type CommandArgs, type LentValue, OK_REPLY, type Reply } from '@cashe/codec';
import { type ExpiryUnit, expiryOf, invalidExpiry, SYNTAX_ERROR } from '../arguments.js';
import {
  ALL_KEYS,
  type Command,
  type CommandContext,
  type Expiry,
  type KeySpec,
  type Keyspace,
  ONE_KEY,
} from '../command.js';
import { CommandError, WRONG_TYPE, wrongArity } from '../errors.js';
import { expireKey, persistKey } from '../keys/expiry.js';

const KEY_VALUE_PAIRS: KeySpec = { first: 1, last: -1, step: 2 };

const read = { group: 'string', access: 'read', keys: ONE_KEY } as const;
const write = { group: 'string', access: 'write', keys: ONE_KEY } as const;

export const valueCommands: readonly Command[] = [
  {
    ...read,
    name: 'get',
    summary: 'Returns the string at a key.',
    syntax: 'key',
    arity: 2,
    reply: 'string?',
    run: (context, args) => context.keyspace.lend(args[1]!) ?? null,
  },
  {
    ...write,
    name: 'set',
    summary: 'Stores a string, optionally with a condition or an expiry.',
    syntax: 'key value [NX | XX] [GET] [EX seconds | PX ms | EXAT time | PXAT time-ms | KEEPTTL]',
    arity: -3,
    reply: 'status?',
    replyWith: { get: 'string?' },
    isBlind: (args) => !args.some((arg, at) => at > 2 && arg.toLowerCase() === 'get'),
    run(context, args) {
      if (args.length > 3) return setWithOptions(context, args);
      store(context, args[1]!, args[2]!, 'default');
      return OK_REPLY;
    },
  },
  {
    ...write,
    name: 'setnx',
    summary: 'Stores a string if the key does not exist.',
    syntax: 'key value',
    arity: 3,
    reply: 'integer',
    isBlind: () => true,
    run(context, args) {
      if (context.keyspace.touch(args[1]!)) return 0;
      store(context, args[1]!, args[2]!, 'default');
      return 1;
    },
  },
  {
    ...write,
    name: 'setex',
    summary: 'Stores a string with a TTL in seconds.',
    syntax: 'key seconds value',
    arity: 4,
    reply: 'status',
    isBlind: () => true,
    run(context, args) {
      store(context, args[1]!, args[3]!, positiveExpiryOf(context, args[2]!, 'ex', 'setex'));
      return OK_REPLY;
    },
  },
  {
    ...write,
    name: 'psetex',
    summary: 'Stores a string with a TTL in milliseconds.',
    syntax: 'key milliseconds value',
    arity: 4,
    reply: 'status',
    isBlind: () => true,
    run(context, args) {
      store(context, args[1]!, args[3]!, positiveExpiryOf(context, args[2]!, 'px', 'psetex'));
      return OK_REPLY;
    },
  },
  {
    ...write,
    name: 'getset',
    summary: 'Stores a string and returns the previous one.',
    syntax: 'key value',
    arity: 3,
    reply: 'string?',
    run(context, args) {
      const old = context.keyspace.get(args[1]!) ?? null;
      store(context, args[1]!, args[2]!, 'default');
      return old;
    },
  },
  {
    ...write,
    name: 'getdel',
    summary: 'Returns a string and deletes its key.',
    syntax: 'key',
    arity: 2,
    reply: 'string?',
    run(context, args) {
      const key = args[1]!;
      const value = context.keyspace.get(key) ?? null;
      if (context.keyspace.delete(key)) context.notify('g', 'del', key);
      return value;
    },
  },
  {
    ...write,
    name: 'getex',
    summary: 'Returns a string and changes its expiry.',
    syntax: 'key [EX seconds | PX ms | EXAT time | PXAT time-ms | PERSIST]',
    arity: -2,
    reply: 'string?',
    run(context, args) {
      const key = args[1]!;
      const { lifetime, time } = optionsOf(args, 'getex');
      const value = context.keyspace.get(key);
      if (value === undefined) return null;
      if (lifetime === 'persist') persistKey(context, key);
      else if (isExpiryUnit(lifetime)) {
        expireKey(context, key, positiveExpiryOf(context, time, lifetime, 'getex'));
      }
      return value;
    },
  },
  {
    ...read,
    name: 'mget',
    summary: 'Returns the strings at several keys.',
    syntax: 'key [key ...]',
    arity: -2,
    keys: ALL_KEYS,
    reply: 'strings?[]',
    fansOut: true,
    run: ({ keyspace }, args) => args.slice(1).map((key) => stringOrNull(keyspace, key)),
  },
  {
    ...write,
    name: 'mset',
    summary: 'Stores several strings.',
    syntax: 'key value [key value ...]',
    arity: -3,
    keys: KEY_VALUE_PAIRS,
    reply: 'status',
    isBlind: () => true,
    fansOut: true,
    run(context, args) {
      if (args.length % 2 === 0) throw new CommandError(wrongArity('mset'));
      storePairs(context, args);
      return OK_REPLY;
    },
  },
  {
    ...write,
    name: 'msetnx',
    summary: 'Stores several strings if none of the keys exists.',
    syntax: 'key value [key value ...]',
    arity: -3,
    keys: KEY_VALUE_PAIRS,
    reply: 'integer',
    isBlind: () => true,
    run(context, args) {
      if (args.length % 2 === 0) throw new CommandError(wrongArity('msetnx'));
      for (let at = 1; at < args.length; at += 2) if (context.keyspace.touch(args[at]!)) return 0;
      storePairs(context, args);
      return 1;
    },
  },
];

function store(context: CommandContext, key: Bytes, value: Bytes, expiry: Expiry): void {
  if (typeof expiry === 'number' && expiry <= context.nowMs) {
    if (context.keyspace.delete(key)) context.notify('g', 'del', key);
    return;
  }
  context.keyspace.put(key, value, expiry);
  context.notify('$', 'set', key);
  if (typeof expiry === 'number') context.notify('g', 'expire', key);
}

function storePairs(context: CommandContext, args: CommandArgs): void {
  for (let at = 1; at < args.length; at += 2) store(context, args[at]!, args[at + 1]!, 'default');
}

function setWithOptions(context: CommandContext, args: CommandArgs): Reply {
  const { keyspace } = context;
  const key = args[1]!;
  const { condition, returnsOld, lifetime, time } = optionsOf(args, 'set');
  let expiry: Expiry = lifetime === 'keepttl' ? 'keep' : 'default';
  if (isExpiryUnit(lifetime)) expiry = positiveExpiryOf(context, time, lifetime, 'set');
  const old = returnsOld ? (keyspace.get(key) ?? null) : null;
  if (condition !== '' && keyspace.touch(key) !== (condition === 'xx')) return old;
  store(context, key, args[2]!, expiry);
  return returnsOld ? old : OK_REPLY;
}

interface Options {
  /** `nx`, `xx` or empty. */
  condition: string;
  returnsOld: boolean;
  /** An ExpiryUnit, `keepttl`, `persist` or empty. */
  lifetime: string;
  time: Bytes;
}

/**
 * Parses the options of SET or GETEX. An option may be repeated, but not combined with one that it
 * excludes, such as NX with XX.
 */
function optionsOf(args: CommandArgs, command: 'set' | 'getex'): Options {
  const isSet = command === 'set';
  const options: Options = { condition: '', returnsOld: false, lifetime: '', time: '' };
  for (let at = isSet ? 3 : 2; at < args.length; at++) {
    const option = args[at]!.toLowerCase();
    if (isExpiryUnit(option) && at + 1 < args.length) {
      options.lifetime = chosen(options.lifetime, option);
      options.time = args[++at]!;
    } else if (option === (isSet ? 'keepttl' : 'persist')) {
      options.lifetime = chosen(options.lifetime, option);
    } else if (isSet && (option === 'nx' || option === 'xx')) {
      options.condition = chosen(options.condition, option);
    } else if (isSet && option === 'get') options.returnsOld = true;
    else throw new CommandError(SYNTAX_ERROR);
  }
  return options;
}

function chosen(earlier: string, option: string): string {
  if (earlier !== '' && earlier !== option) throw new CommandError(SYNTAX_ERROR);
  return option;
}

function isExpiryUnit(option: string): option is ExpiryUnit {
  return option === 'ex' || option === 'px' || option === 'exat' || option === 'pxat';
}

function positiveExpiryOf(
  context: CommandContext,
  time: Bytes,
  unit: ExpiryUnit,
  command: string,
): number {
  const atMs = expiryOf(time, unit, context.nowMs, command);
  if (time === '0' || time[0] === '-') throw invalidExpiry(command);
  return atMs;
}

function stringOrNull(keyspace: Keyspace, key: Bytes): LentValue | null {
  try {
    return keyspace.lend(key) ?? null;
  } catch (error) {
    if (error instanceof CommandError && error.message === WRONG_TYPE) return null;
    throw error;
  }
}
