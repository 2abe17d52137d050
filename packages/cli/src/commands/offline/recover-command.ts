/** recover: a cluster that has lost its majority for good goes on from one node (R47). */
import type { Source } from '@cashe/server/config';
import type { Recovery } from '@cashe/server/process';
import { type Command, Option } from 'commander';
import { integerWord } from '../../connection/call-options.js';
import type { Io } from '../../io/io.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { addConfigFlags, flagSource } from '../../program/flags.js';
import { afterText, consequencesText, surveyText } from './recover-text.js';

export interface RecoverOptions {
  readonly config?: string;
  /** undefined: all. */
  readonly group?: readonly number[];
  readonly from?: readonly string[];
  readonly lostGroups?: 'empty';
  readonly dryRun: boolean;
  readonly yes: boolean;
  readonly json: boolean;
}

export interface RecoverActions {
  recover(flags: Source, options: RecoverOptions): Promise<number>;
}

/** More groups than a cluster can have. */
const groupMax = 1024;

export function addRecoverCommand(
  program: Command,
  actions: RecoverActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  const recover = program
    .command('recover')
    .description(
      'make a stopped node the only voter, when the majority of its cluster is lost for good; ' +
        'shows what may be lost and asks first. Takes the flags, environment and file of the node',
    )
    .option('--config <FILE>', "the node's file (default: what CASHE_CONFIG names)")
    .option(
      '--group <NUMBER>',
      'only this group; may be repeated (default: all)',
      (word: string, before: readonly number[] = []) => [...before, integerWord(word, 0, groupMax)],
    )
    .option(
      '--from <DIR>',
      'data directory of another stopped node, or a copy: for groups that this node does not ' +
        'have, or has less of; may be repeated',
      (word: string, before: readonly string[] = []) => [...before, word],
    )
    .addOption(
      new Option(
        '--lost-groups <HOW>',
        'groups that no directory has begin anew, without the keys they had',
      ).choices(['empty']),
    )
    .option('--dry-run', 'only show what this node has', false)
    .option('--yes', 'do not ask', false)
    .option('--json', 'print JSON; needs --yes or --dry-run', false);
  addConfigFlags(recover);
  recover.action((options: RecoverOptions) =>
    finish(actions.recover(flagSource(recover), options)),
  );
}

/** `open` rejects for a directory that nothing can be recovered from. */
export function recoverActions(
  open: (flags: Source, options: RecoverOptions) => Promise<Recovery>,
  io: Io,
): RecoverActions {
  return {
    recover: async (flags, options) => {
      const { dryRun, yes, json } = options;
      if (json && !dryRun && !yes) {
        throw new CommandError(exitCodes.usage, '--json asks nothing: add --yes or --dry-run');
      }
      const recovery = await told(exitCodes.usage, open(flags, options));
      const { report } = recovery;
      if (!json) await io.write(surveyText(report));
      const isDone = await decide(recovery, options, io);
      if (json) await io.write(`${JSON.stringify({ ...report, isDone }, undefined, 2)}\n`);
      return exitCodes.ok;
    },
  };
}

/** True once the node is the only voter; rejects when it was refused. */
async function decide(recovery: Recovery, options: RecoverOptions, io: Io): Promise<boolean> {
  const { report } = recovery;
  const { dryRun, yes, json } = options;
  if (report.isAlone) {
    if (!json) await io.write(`\n${report.nodeId} is the only voter already: nothing to do\n`);
    return true;
  }
  if (!json) await io.write(`\n${consequencesText(report)}`);
  if (dryRun) {
    if (!json && report.refusal !== undefined) {
      await io.write(`\nAs things are this is refused: ${report.refusal}\n`);
    }
    return false;
  }
  if (report.refusal !== undefined) throw new CommandError(exitCodes.refused, report.refusal);
  if (!yes) {
    const answer = await io.ask(`\nType ${report.nodeId} to go on: `);
    if (answer.trim() !== report.nodeId) {
      throw new CommandError(exitCodes.negative, 'not confirmed: nothing was changed');
    }
  }
  await told(exitCodes.unavailable, recovery.run());
  if (!json) await io.write(`\n${afterText(report)}`);
  return true;
}

/** One line for what an operator can do something about. */
async function told<T>(
  exitCode: typeof exitCodes.usage | typeof exitCodes.unavailable,
  doing: Promise<T>,
): Promise<T> {
  try {
    return await doing;
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    if (error.name === 'RecoveryRefusal') {
      throw new CommandError(exitCodes.refused, error.message, { cause: error });
    }
    if (error.name !== 'StorageError') throw error;
    throw new CommandError(exitCode, error.message, { cause: error });
  }
}
