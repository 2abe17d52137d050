/** `backup` and `restore`: their flags and help. */
import type { Command } from 'commander';
import { type CallOptions, callOptions, withCallOptions } from '../../connection/call-options.js';

export interface BackupActions {
  backup(file: string, options: CallOptions): Promise<number>;
  restore(file: string, options: CallOptions & RestoreFlags): Promise<number>;
}

interface RestoreFlags {
  /** Entries live as long as they had left, however old the file is. */
  readonly keepTtl: boolean;
}

/** Between two signs of life, not for the whole. */
const silenceMs = 60_000;
export function addBackupCommands(
  program: Command,
  actions: BackupActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  withCallOptions(program.command('backup'), silenceMs)
    .description('save all entries to a file, of each group as they are at one moment')
    .argument('<file>', 'appears when it is complete; one of that name is replaced')
    .action((file: string, options: CallOptions) =>
      finish(actions.backup(file, callOptions(options))),
    );
  withCallOptions(program.command('restore'), silenceMs)
    .description('write the entries of a backup; keys that are not in it stay as they are')
    .argument('<file>')
    .option('--keep-ttl', 'count the time since the backup as if it had not passed', false)
    .action((file: string, options: CallOptions & RestoreFlags) =>
      finish(actions.restore(file, callOptions(options))),
    );
}
