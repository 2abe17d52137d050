/** Flags and help of `cashe backup`, `cashe restore` and `cashe export`. */
import type { RdbTarget } from '@cashe/commands';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { type CallOptions, callOptions, withCallOptions } from '../../connection/call-options.js';

export interface BackupActions {
  backup(file: string, options: CallOptions & AccessFlag): Promise<number>;
  exportRdb(file: string, options: CallOptions & ExportFlags): Promise<number>;
  restore(file: string, options: CallOptions & RestoreFlags): Promise<number>;
}

interface ExportFlags {
  /** The oldest release of Redis that must load the file. */
  readonly redisVersion: RdbTarget;
  readonly valkey?: boolean;
}

export interface AccessFlag {
  readonly withAccess?: boolean;
}

export interface RestoreFlags extends AccessFlag {
  /** Restores each TTL as it was at backup time, instead of subtracting the age of the backup. */
  readonly keepTtl: boolean;
  readonly replace?: boolean;
  readonly evict?: boolean;
  readonly prefix?: readonly string[];
  readonly exclude?: readonly string[];
  readonly mixQueues?: boolean;
  readonly dryRun?: boolean;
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
    .option('--with-access', 'also save the access policy, with the hashes of its tokens')
    .action((file: string, options: CallOptions & AccessFlag) =>
      finish(actions.backup(file, callOptions(options))),
    );
  withCallOptions(program.command('restore'), silenceMs)
    .description('write the entries of a backup to the cluster, keeping the keys that exist')
    .argument('<file>')
    .option('--keep-ttl', 'do not subtract the age of the backup from TTLs', false)
    .option('--replace', 'overwrite keys and function libraries that exist')
    .addOption(new Option('--if-absent', 'keep them, which is the default').conflicts('replace'))
    .option('--evict', 'go on if the cluster has to evict its keys to make room')
    .option('--mix-queues', 'also restore into job queues that are in use; jobs may run twice')
    .option('--prefix <PREFIX>', 'restore only keys with this prefix; may be repeated', addPrefix)
    .option('--exclude <PREFIX>', 'leave out keys with this prefix; may be repeated', addPrefix)
    .option('--dry-run', 'count what would be restored, replaced or kept, and change nothing')
    .option('--with-access', "afterwards, replace the access policy with the backup's")
    .action((file: string, options: CallOptions & RestoreFlags) =>
      finish(actions.restore(file, callOptions(options))),
    );
  withCallOptions(program.command('export'), silenceMs)
    .description(
      'save all keys to an RDB file for Redis or Valkey; exit code 1 if something was left out',
    )
    .argument('<file>', 'created when the export is complete; replaces an existing file')
    .addOption(
      new Option('--redis-version <VERSION>', 'the oldest Redis that must load it, from 5')
        .argParser(targetOf)
        .default('redis-7.4', '7.4'),
    )
    .addOption(
      new Option(
        '--valkey',
        'write the TTLs of hash fields for Valkey 9 instead of Redis',
      ).conflicts('redisVersion'),
    )
    .action((file: string, options: CallOptions & ExportFlags) =>
      finish(actions.exportRdb(file, callOptions(options))),
    );
}

function addPrefix(prefix: string, before: readonly string[] = []): readonly string[] {
  return [...before, prefix];
}

function targetOf(version: string): RdbTarget {
  const [major = 0, minor = 0] = /^\d+(\.\d+)*$/.test(version)
    ? version.split('.').map(Number)
    : [];
  if (major > 7 || (major === 7 && minor >= 4)) return 'redis-7.4';
  if (major >= 5) return major === 7 ? 'redis-7' : 'redis-5';
  throw new InvalidArgumentError('expected a version of Redis from 5 on, such as 6.2');
}
