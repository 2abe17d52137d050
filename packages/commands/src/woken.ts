/**
 * The attempt of a blocked client that the leader has woken. See
 * docs/internals.md#blocking-commands.
 */
import type { Bytes, CommandArgs, CommandUnit } from '@cashe/codec';
import { SYNTAX_ERROR } from './arguments.js';
import { type Command, keysOf, NO_KEYS } from './command.js';
import { CommandError } from './errors.js';

const NAME = 'cashe.woken';

/** Wraps a blocking command, so that the leader knows for which waiter it runs. */
export function asWoken(waiterId: Bytes, args: CommandArgs): CommandArgs {
  return [NAME, waiterId, ...args];
}

export function waiterIdOf({ commands }: CommandUnit): Bytes | undefined {
  return commands[0]?.[0] === NAME ? commands[0][1] : undefined;
}

/** Internal, and not listed. `resolve` looks up the wrapped command. */
export function wokenCommand(resolve: (args: CommandArgs) => Command | Bytes): Command {
  const wrapped = (args: CommandArgs): Command | undefined => {
    const command = resolve(args);
    return typeof command === 'string' || command.blocking === undefined ? undefined : command;
  };
  const find = (args: CommandArgs): readonly Bytes[] => {
    const command = wrapped(args.slice(2));
    return command === undefined ? [] : keysOf(command, args.slice(2));
  };
  return {
    name: NAME,
    group: 'generic',
    summary: 'Runs a blocking command once, for a waiter that was woken.',
    syntax: 'waiter command [arg ...]',
    arity: -3,
    access: 'write',
    keys: { ...NO_KEYS, find },
    reply: 'any',
    isNoScript: true,
    run(context, args) {
      const command = wrapped(args.slice(2));
      if (command === undefined) throw new CommandError(SYNTAX_ERROR);
      return command.run(context, args.slice(2));
    },
  };
}
