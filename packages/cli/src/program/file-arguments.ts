/** By convention `-` is a standard stream, so no command may take it for the name of a file. */
import type { Command } from 'commander';
import { CommandError, exitCodes } from './exit-codes.js';

/** The file arguments and flags that do support a stream. */
const STREAMS: ReadonlySet<string> = new Set(['set <file>', '--log-file', '--audit-file']);

export function rejectUnsupportedStreams(command: Command): void {
  const positional = command.registeredArguments
    .filter((argument, at) => argument.name() === 'file' && command.args[at] === '-')
    .map(() => `${command.name()} <file>`);
  const flags = command.options
    .filter((one) => one.flags.endsWith('<FILE>') && command.opts()[one.attributeName()] === '-')
    .map((one) => `--${one.name()}`);
  const name = [...positional, ...flags].find((one) => !STREAMS.has(one));
  if (name === undefined) return;
  const message = `${name} needs a path, not - for a standard stream; a file of that name is ./-`;
  throw new CommandError(exitCodes.usage, message);
}
