/**
 * An attempt of a blocking command that takes elements, with the name of its waiter. See
 * docs/internals/commands.md#blocking-commands.
 */
import { type Bytes, type CommandArgs, type CommandUnit, WOKEN_COMMAND } from '@cashe/codec';
import { SYNTAX_ERROR } from './arguments.js';
import { type Command, keysOf, NO_KEYS } from './command.js';
import { CommandError } from './errors.js';

export function waiterIdOf({ commands }: CommandUnit): Bytes | undefined {
  return commands[0]?.[0] === WOKEN_COMMAND ? commands[0][1] : undefined;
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
    name: WOKEN_COMMAND,
    group: 'generic',
    summary: 'Runs a blocking command once, for the given waiter.',
    syntax: 'waiter command [arg ...]',
    arity: -3,
    access: 'write',
    keys: { ...NO_KEYS, find },
    reply: 'any',
    isNoScript: true,
    run(context, args) {
      const command = resolve(args.slice(2));
      if (typeof command === 'string') throw new CommandError(command);
      if (command.blocking === undefined) throw new CommandError(SYNTAX_ERROR);
      return command.run(context, args.slice(2));
    },
  };
}
