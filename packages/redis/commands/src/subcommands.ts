/** What the commands with subcommands, such as XGROUP, have in common. */
import { type Bytes, type CommandArgs, type Reply, statusReply } from '@cashe/codec';
import type { Command, KeySpec } from './command.js';
import { CommandError, wrongArity } from './errors.js';

export const KEY_AFTER_SUBCOMMAND: KeySpec = { first: 2, last: 2, step: 1 };

const QUOTED_BYTES_MAX = 128;

/** A negative arity is a minimum. */
export function fitsArity(arity: number, { length }: CommandArgs): boolean {
  return arity < 0 ? length >= -arity : length === arity;
}

/** Returns the text of an error reply if the subcommand's name or arity is wrong. */
export function subcommandError(
  { name, subcommands }: Pick<Command, 'name' | 'subcommands'>,
  args: CommandArgs,
): Bytes | undefined {
  if (subcommands === undefined) return undefined;
  const quoted = args[1]!.slice(0, QUOTED_BYTES_MAX);
  const subcommand = quoted.toLowerCase();
  if (!Object.hasOwn(subcommands, subcommand)) {
    return `ERR unknown subcommand '${quoted}'. Try ${name.toUpperCase()} HELP.`;
  }
  return fitsArity(subcommands[subcommand]!, args)
    ? undefined
    : wrongArity(`${name}|${subcommand}`);
}

/** The error for options that a subcommand does not take. */
export function subcommandSyntaxError(args: CommandArgs): CommandError {
  return new CommandError(
    `ERR unknown subcommand or wrong number of arguments for '${args[1]}'. ` +
      `Try ${args[0]!.toUpperCase()} HELP.`,
  );
}

export function helpReply(lines: readonly Bytes[]): Reply {
  return lines.map(statusReply);
}
