/** The commands without keys that can appear in a transaction or a script. */
import { OK_REPLY, statusReply } from '@cashe/codec';
import { databaseIndexOf } from '../arguments.js';
import { type Command, NO_KEYS } from '../command.js';
import { CommandError, wrongArity } from '../errors.js';

export const serverCommands: readonly Command[] = [
  {
    name: 'ping',
    group: 'connection',
    summary: 'Returns PONG, or the message.',
    syntax: '[message]',
    arity: -1,
    access: 'read',
    keys: NO_KEYS,
    reply: 'status',
    run(_context, args) {
      if (args.length > 2) throw new CommandError(wrongArity('ping'));
      return args[1] ?? statusReply('PONG');
    },
  },
  {
    name: 'echo',
    group: 'connection',
    summary: 'Returns the message.',
    syntax: 'message',
    arity: 2,
    access: 'read',
    keys: NO_KEYS,
    reply: 'string',
    run: (_context, args) => args[1]!,
  },
  {
    name: 'select',
    group: 'connection',
    summary: 'Selects one of the 16 databases.',
    syntax: 'index',
    arity: 2,
    access: 'read',
    keys: NO_KEYS,
    reply: 'status',
    run(context, args) {
      context.select(databaseIndexOf(args[1]!));
      return OK_REPLY;
    },
  },
  {
    name: 'time',
    group: 'server',
    summary: "Returns the leader's Unix time, as seconds and microseconds.",
    syntax: '',
    arity: 1,
    access: 'read',
    keys: NO_KEYS,
    reply: 'strings',
    run: ({ nowMs }) => [`${Math.floor(nowMs / 1000)}`, `${Math.floor((nowMs % 1000) * 1000)}`],
  },
  {
    name: 'unwatch',
    group: 'transactions',
    summary: 'Forgets all watched keys.',
    syntax: '',
    arity: 1,
    access: 'read',
    keys: NO_KEYS,
    reply: 'status',
    isNoScript: true,
    // Nothing to do here: the connection keeps the watched keys, and a transaction has checked them
    // before its UNWATCH runs.
    run: () => OK_REPLY,
  },
  {
    name: 'publish',
    group: 'pubsub',
    summary: 'Sends a message to a channel and returns the number of receivers.',
    syntax: 'channel message',
    arity: 3,
    access: 'write',
    keys: NO_KEYS,
    reply: 'integer',
    run: (context, args) => context.publish(args[1]!, args[2]!, false),
  },
  {
    name: 'spublish',
    group: 'pubsub',
    summary: 'Sends a message to a shard channel and returns the number of receivers.',
    syntax: 'channel message',
    arity: 3,
    access: 'write',
    keys: NO_KEYS,
    reply: 'integer',
    run: (context, args) => context.publish(args[1]!, args[2]!, true),
  },
];
