/** OBJECT and MEMORY, which describe how Cashe stores a key. */
import { type Bytes, type CommandArgs, type Reply, statusReply } from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../arguments.js';
import type { Command, CommandContext, KeySpec } from '../command.js';
import { CommandError, wrongArity } from '../errors.js';

const KEY_AFTER_SUBCOMMAND: KeySpec = { first: 2, last: 2, step: 1 };
const QUOTED_BYTES_MAX = 128;

const OBJECT_HELP = [
  'OBJECT ENCODING <key>: raw for a string, and btree for a collection.',
  'OBJECT REFCOUNT <key>: always 1.',
  'OBJECT IDLETIME <key>: an error, because Cashe keeps the order of accesses but not their times.',
  'OBJECT FREQ <key>: an error, because Cashe does not count accesses.',
] as const;
const MEMORY_HELP = [
  'MEMORY USAGE <key> [SAMPLES <count>]: the bytes that the key counts against cache.max_bytes.',
] as const;

export const introspectionCommands: readonly Command[] = [
  {
    name: 'object',
    group: 'generic',
    summary: 'Describes how a key is stored.',
    syntax: 'ENCODING key | REFCOUNT key | HELP',
    arity: -2,
    access: 'read',
    keys: KEY_AFTER_SUBCOMMAND,
    reply: 'any',
    replyWith: { ENCODING: 'string?', REFCOUNT: 'integer?' },
    run: describeObject,
  },
  {
    name: 'memory',
    group: 'server',
    summary: 'With USAGE, returns the bytes that a key counts against the memory limit.',
    syntax: 'USAGE key [SAMPLES count] | HELP',
    arity: -2,
    access: 'read',
    keys: KEY_AFTER_SUBCOMMAND,
    reply: 'any',
    replyWith: { USAGE: 'integer?' },
    run: describeMemory,
  },
];

function describeObject(context: CommandContext, args: CommandArgs): Reply {
  const subcommand = args[1]!.toLowerCase();
  if (subcommand === 'help') return help('object', args, OBJECT_HELP);
  if (!['encoding', 'refcount', 'idletime', 'freq'].includes(subcommand)) {
    throw unknownSubcommand('OBJECT', args[1]!);
  }
  if (args.length !== 3) throw new CommandError(wrongArity(`object|${subcommand}`));
  const type = context.keyspace.type(args[2]!);
  if (type === undefined) return null;
  if (subcommand === 'encoding') return type === 'string' ? 'raw' : 'btree';
  if (subcommand === 'refcount') return 1;
  const missing = subcommand === 'freq' ? 'access frequency' : 'idle time';
  throw new CommandError(`ERR ${missing} not tracked: Cashe keeps only the order of accesses`);
}

function describeMemory(context: CommandContext, args: CommandArgs): Reply {
  const subcommand = args[1]!.toLowerCase();
  if (subcommand === 'help') return help('memory', args, MEMORY_HELP);
  if (subcommand !== 'usage') throw unknownSubcommand('MEMORY', args[1]!);
  if (args.length < 3) throw new CommandError(wrongArity('memory|usage'));
  // The size is exact, so SAMPLES is only validated.
  for (let at = 3; at < args.length; at += 2) {
    const count = args[at]!.toLowerCase() === 'samples' ? args[at + 1] : undefined;
    if (count === undefined || integerOf(count) < 0) throw new CommandError(SYNTAX_ERROR);
  }
  return context.keyspace.memoryBytes(args[2]!) ?? null;
}

function help(command: string, args: CommandArgs, lines: readonly string[]): Reply {
  if (args.length !== 2) throw new CommandError(wrongArity(`${command}|help`));
  return lines.map(statusReply);
}

function unknownSubcommand(command: string, subcommand: Bytes): CommandError {
  const quoted = subcommand.slice(0, QUOTED_BYTES_MAX);
  return new CommandError(`ERR unknown subcommand '${quoted}'. Try ${command} HELP.`);
}
