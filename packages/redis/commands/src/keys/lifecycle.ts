/** Commands that test, delete, rename and copy keys of any type. */
import { type Bytes, type CommandArgs, OK_REPLY, statusReply } from '@cashe/codec';
import { databaseIndexOf, SYNTAX_ERROR } from '../arguments.js';
import { ALL_KEYS, type Command, type CommandContext, ONE_KEY, TWO_KEYS } from '../command.js';
import { CommandError } from '../errors.js';

const SAME_OBJECT = 'ERR source and destination objects are the same';

const read = { group: 'generic', access: 'read', keys: ONE_KEY } as const;
const write = { group: 'generic', access: 'write', keys: ONE_KEY } as const;

export const lifecycleCommands: readonly Command[] = [
  {
    ...write,
    name: 'del',
    summary: 'Deletes keys and returns how many existed.',
    syntax: 'key [key ...]',
    arity: -2,
    keys: ALL_KEYS,
    reply: 'integer',
    isBlind: () => true,
    fansOut: true,
    run: deleteKeys,
  },
  {
    ...write,
    name: 'unlink',
    summary: 'Deletes keys, exactly as DEL does.',
    syntax: 'key [key ...]',
    arity: -2,
    keys: ALL_KEYS,
    reply: 'integer',
    isBlind: () => true,
    fansOut: true,
    run: deleteKeys,
  },
  {
    ...read,
    name: 'exists',
    summary: 'Returns how many of the keys exist.',
    syntax: 'key [key ...]',
    arity: -2,
    keys: ALL_KEYS,
    reply: 'integer',
    fansOut: true,
    run: ({ keyspace }, args) =>
      args.slice(1).filter((key) => keyspace.type(key) !== undefined).length,
  },
  {
    ...read,
    name: 'touch',
    summary: 'Marks keys as recently used and returns how many exist.',
    syntax: 'key [key ...]',
    arity: -2,
    keys: ALL_KEYS,
    reply: 'integer',
    fansOut: true,
    run: ({ keyspace }, args) => args.slice(1).filter((key) => keyspace.touch(key)).length,
  },
  {
    ...read,
    name: 'type',
    summary: "Returns the type of a key's value.",
    syntax: 'key',
    arity: 2,
    reply: 'status',
    run: ({ keyspace }, args) => statusReply(keyspace.type(args[1]!) ?? 'none'),
  },
  {
    ...write,
    name: 'rename',
    summary: 'Renames a key, replacing the destination.',
    syntax: 'key newkey',
    arity: 3,
    keys: TWO_KEYS,
    reply: 'status',
    run(context, args) {
      rename(context, args[1]!, args[2]!, true);
      return OK_REPLY;
    },
  },
  {
    ...write,
    name: 'renamenx',
    summary: 'Renames a key if the destination does not exist.',
    syntax: 'key newkey',
    arity: 3,
    keys: TWO_KEYS,
    reply: 'integer',
    run: (context, args) => (rename(context, args[1]!, args[2]!, false) ? 1 : 0),
  },
  {
    ...write,
    name: 'copy',
    summary: 'Copies a key with its expiry.',
    syntax: 'source destination [DB database] [REPLACE]',
    arity: -3,
    keys: TWO_KEYS,
    reply: 'integer',
    run(context, args) {
      const { keyspace } = context;
      const [key, to] = [args[1]!, args[2]!];
      let target = keyspace;
      let replaces = false;
      for (let at = 3; at < args.length; at++) {
        const option = args[at]!.toLowerCase();
        if (option === 'replace') replaces = true;
        else if (option === 'db' && at + 1 < args.length) {
          target = context.database(databaseIndexOf(args[++at]!));
        } else throw new CommandError(SYNTAX_ERROR);
      }
      if (target.index === keyspace.index && key === to) throw new CommandError(SAME_OBJECT);
      if (!keyspace.touch(key) || (!replaces && target.touch(to))) return 0;
      keyspace.copy(key, to, target.index);
      context.notify('n', 'new', to, target.index);
      context.notify('g', 'copy_to', to, target.index);
      return 1;
    },
  },
  {
    ...write,
    name: 'move',
    summary: 'Moves a key to another database, unless it exists there.',
    syntax: 'key database',
    arity: 3,
    reply: 'integer',
    run(context, args) {
      const { keyspace } = context;
      const key = args[1]!;
      const target = context.database(databaseIndexOf(args[2]!));
      if (target.index === keyspace.index) throw new CommandError(SAME_OBJECT);
      if (!keyspace.touch(key) || target.touch(key)) return 0;
      keyspace.copy(key, key, target.index);
      keyspace.delete(key);
      context.notify('n', 'new', key, target.index);
      context.notify('g', 'move_from', key);
      context.notify('g', 'move_to', key, target.index);
      return 1;
    },
  },
];

function deleteKeys(context: CommandContext, args: CommandArgs): number {
  let deleted = 0;
  for (let at = 1; at < args.length; at++) {
    if (!context.keyspace.delete(args[at]!)) continue;
    context.notify('g', 'del', args[at]!);
    deleted++;
  }
  return deleted;
}

function rename(context: CommandContext, key: Bytes, to: Bytes, replaces: boolean): boolean {
  const { keyspace } = context;
  if (!keyspace.touch(key)) throw new CommandError('ERR no such key');
  if (key === to || (!replaces && keyspace.touch(to))) return false;
  keyspace.copy(key, to, keyspace.index);
  keyspace.delete(key);
  context.notify('n', 'new', to);
  context.notify('g', 'rename_from', key);
  context.notify('g', 'rename_to', to);
  return true;
}
