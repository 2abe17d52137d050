/** Builds the command tree, runs a command line, and reports any error as one line. */

import { didYouMean } from '@cashe/codec';
import { systemErrorText } from '@cashe/codec/failures';
import { ConfigError, redisFlagHint } from '@cashe/server/calls';
import { Command, CommanderError } from 'commander';
import type { Io } from '../io/io.js';
import type { Actions } from './actions.js';
import { addClientCommands } from './client-commands.js';
import {
  DASH_HINT,
  fullName,
  readCommandLine,
  rejectEmptyArguments,
  VERSION_FLAGS,
} from './command-line.js';
import { CommandError, exitCodes } from './exit-codes.js';
import { rejectUnsupportedStreams } from './file-arguments.js';

/** Runs one command line (without `node cashe.mjs`); resolves to the exit code. */
export async function runProgram(
  argv: readonly string[],
  actions: Actions,
  io: Io,
  version: string,
): Promise<number> {
  let out = '';
  let errorOutput = '';
  let exitCode: number = exitCodes.ok;
  const finish = async (run: Promise<number>): Promise<void> => {
    exitCode = await run;
  };
  const empty = (): Command =>
    new Command('cashe')
      .exitOverride()
      .enablePositionalOptions()
      .hook('preAction', (_, command) => rejectEmptyArguments(command))
      .hook('preAction', (_, command) => rejectUnsupportedStreams(command))
      .configureOutput({
        writeOut: (text) => {
          out += text;
        },
        writeErr: (text) => {
          errorOutput += text;
        },
      })
      .configureHelp({ helpWidth: 100 })
      .showSuggestionAfterError(false)
      .version(version, '-V, --version');
  const program = await programFor(argv, empty, actions, finish);
  let called = program;
  try {
    const { command, words } = readCommandLine(program, argv);
    called = command;
    acceptChoicesInAnyCase(command);
    await program.parseAsync(words, { from: 'user' });
  } catch (error) {
    if (isMissingSubcommand(error)) {
      for (const line of errorOutput.trimEnd().split('\n')) io.printError(line);
      return exitCodes.usage;
    }
    exitCode = reportError(error, called, io);
  }
  if (out === '') return exitCode;
  return io.write(out).then(
    () => exitCode,
    (error: unknown) => reportError(error, called, io),
  );
}

/**
 * Builds only the client commands if the first word is one of them or asks for the version, because
 * loading the server's option table takes longer than a typical call.
 */
async function programFor(
  argv: readonly string[],
  empty: () => Command,
  actions: Actions,
  finish: (run: Promise<number>) => Promise<void>,
): Promise<Command> {
  const client = empty();
  addClientCommands(client, actions, finish);
  if (client.commands.some((command) => command.name() === argv[0])) return client;
  if (argv.length === 1 && VERSION_FLAGS.has(argv[0]!)) return client;
  return addAllCommands(empty(), actions, finish);
}

/** Every command with its flags and help, for generating documentation. */
export function describeCommands(actions: Actions): Promise<Command> {
  return addAllCommands(new Command('cashe'), actions, async (run) => void (await run));
}

async function addAllCommands(
  all: Command,
  actions: Actions,
  finish: (run: Promise<number>) => Promise<void>,
): Promise<Command> {
  const { addConfig, addServe } = await import('./node-commands.js');
  const { addHelp } = await import('./help.js');
  const { addRecoverCommand } = await import('../commands/offline/recover-command.js');
  const { addDevCommand } = await import('../dev-cluster/dev-command.js');
  const { addCompletionCommand } = await import('./completion.js');
  addHelp(all);
  addServe(all, actions, finish);
  addDevCommand(all, actions, finish);
  addClientCommands(all, actions, finish);
  addConfig(all, actions, finish);
  addRecoverCommand(all, actions, finish);
  addCompletionCommand(all);
  return all;
}

/** If a subcommand is missing, Commander writes the command's help instead of an error message. */
function isMissingSubcommand(error: unknown): boolean {
  return error instanceof CommanderError && error.code === 'commander.help' && error.exitCode !== 0;
}

function reportError(error: unknown, called: Command, io: Io): number {
  if (error instanceof CommanderError) {
    if (error.exitCode === 0) return exitCodes.ok;
    const text = error.message
      .replace(/^error: /, '')
      .replace(/^(unknown option '[^'=]+)=[^']*'/, "$1'")
      // Omit the text after an unknown short option. It may be a password, as in `-pSECRET`.
      .replace(/^(unknown option '-[^-']).*'/s, "$1'")
      .replaceAll('\n', ' ');
    io.printError(`cashe: ${text}${flagHint(text, called)} (see ${fullName(called)} --help)`);
    return exitCodes.usage;
  }
  if (error instanceof ConfigError) {
    io.printError(`cashe: ${error.message}`);
    return exitCodes.usage;
  }
  if (error instanceof CommandError) {
    io.printError(`cashe: ${error.message}`);
    return error.exitCode;
  }
  const environmental = systemErrorText(error);
  if (environmental !== undefined) {
    io.printError(`cashe: ${environmental}`);
    return exitCodes.usage;
  }
  io.printError(`cashe: internal error: ${error instanceof Error ? error.stack : String(error)}`);
  return exitCodes.internal;
}

/** Suggests the closest flag. Commander's own suggestion fails on `--flag=value`. */
function flagHint(text: string, command: Command): string {
  const flag = /^unknown option '([^'=]+)/.exec(text)?.[1];
  if (flag === undefined) return '';
  const called = command.commands.find((one) => one.name() === 'serve') ?? command;
  if (called.name() === 'serve' && redisFlagHint(flag) !== '') return redisFlagHint(flag);
  const known = called.options.filter((option) => !option.hidden).map(({ long }) => long ?? '');
  return didYouMean(flag, known) || (called.registeredArguments.length > 0 ? `; ${DASH_HINT}` : '');
}

function acceptChoicesInAnyCase(command: Command): void {
  for (const input of [...command.options, ...command.registeredArguments]) {
    const { argChoices, parseArg } = input;
    if (argChoices === undefined || parseArg === undefined) continue;
    input.parseArg = (word, previous) => parseArg(word.toLowerCase(), previous);
  }
}
