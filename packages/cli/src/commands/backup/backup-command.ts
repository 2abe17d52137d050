/** Flags and help of `cashe backup` and `cashe restore`. */
import type { Command } from 'commander';
import { type CallOptions, callOptions, withCallOptions } from '../../connection/call-options.js';

export interface BackupActions {
  backup(file: string, options: CallOptions): Promise<number>;
  restore(file: string, options: CallOptions & RestoreFlags): Promise<number>;
}

interface RestoreFlags {
  /** Restores each TTL as it was at backup time, instead of subtracting the age of the backup. */
  readonly keepTtl: boolean;
}

/** The default of `--timeout`. It limits the wait for each response, not the whole command. */
const silenceMs = 60_000;
export function addBackupCommands(
  program: Command,
  actions: BackupActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  withCallOptions(program.command('backup'), silenceMs)
    .description('save all entries to a file, as a point-in-time snapshot of each shard')
    .argument('<file>', 'created when the backup is complete; replaces an existing file')
    .action((file: string, options: CallOptions) =>
      finish(actions.backup(file, callOptions(options))),
    );
  withCallOptions(program.command('restore'), silenceMs)
    .description('write the entries of a backup to the cluster; other keys are not changed')
    .argument('<file>')
    .option('--keep-ttl', 'do not subtract the age of the backup from TTLs', false)
    .action((file: string, options: CallOptions & RestoreFlags) =>
      finish(actions.restore(file, callOptions(options))),
    );
}
