/** The commands that need the server's option table: `serve` and `config`. */

import { didYouMean } from '@cashe/codec';
import type { Command } from 'commander';
import { addConfigCommands } from '../commands/config/config-command.js';
import { addConfigSetCommands } from '../commands/config/config-set-command.js';
import type { Actions } from './actions.js';
import { CommandError, exitCodes } from './exit-codes.js';
import { addConfigFlags, flagSource } from './flags.js';

type Finish = (run: Promise<number>) => Promise<void>;

export function addConfig(program: Command, actions: Actions, finish: Finish): void {
  addConfigSetCommands(addConfigCommands(program, actions, finish), actions, finish);
}

export function addServe(program: Command, actions: Actions, finish: Finish): void {
  const serve = program
    .command('serve', { isDefault: true })
    .description('run a node (the default command)')
    .option('--config <FILE>', 'YAML or JSON file with these options and the initial members')
    .allowExcessArguments();
  addConfigFlags(serve);
  serve.action(async (options: { config?: string }) => {
    await rejectUnknownCommand(program, serve);
    await finish(actions.serve(flagSource(serve), options.config));
  });
}

/**
 * `serve` is the default command, so a typo such as `cashe sett k v` arrives as its arguments. This
 * reports it as an unknown command.
 */
async function rejectUnknownCommand(program: Command, serve: Command): Promise<void> {
  const [word] = serve.args;
  if (word === undefined) return;
  if (/\.(conf|ya?ml|json)$/.test(word)) {
    const advice = 'pass a YAML or JSON configuration file with --config';
    throw new CommandError(exitCodes.usage, `unknown command ${JSON.stringify(word)}; ${advice}`);
  }
  const { commandNamed } = await import('@cashe/commands');
  const names = program.commands.map((command) => command.name());
  const hint =
    commandNamed(word) === undefined
      ? didYouMean(word, names) || `; commands: ${names.join(', ')}`
      : `; to run this Redis command, use cashe exec ${word.toUpperCase()}`;
  throw new CommandError(exitCodes.usage, `unknown command ${JSON.stringify(word)}${hint}`);
}
