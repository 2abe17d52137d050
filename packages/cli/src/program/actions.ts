/** The interface between argument parsing and the implementations of the commands. */
import type { Source } from '@cashe/server/config';
import type { AccessActions } from '../commands/access/access-command.js';
import type { BackupActions } from '../commands/backup/backup-command.js';
import type { StatusFlags } from '../commands/cluster/status-command.js';
import type { ConfigActions } from '../commands/config/config-command.js';
import type { ConfigSetActions } from '../commands/config/config-set-command.js';
import type { ExecActions } from '../commands/exec/exec-command.js';
import type { ImportActions } from '../commands/import/import-command.js';
import type { IncrementActions } from '../commands/keys/increment-command.js';
import type { KeyActions } from '../commands/keys/kv-commands.js';
import type { ManyActions } from '../commands/keys/many-commands.js';
import type { RangeActions } from '../commands/keys/range-commands.js';
import type { TransactionActions } from '../commands/keys/transaction-command.js';
import type { TtlActions } from '../commands/keys/ttl-commands.js';
import type { WatchActions } from '../commands/keys/watch-command.js';
import type { RecoverActions } from '../commands/offline/recover-command.js';
import type { SetupActions } from '../commands/setup/setup-command.js';
import type { SubscribeActions } from '../commands/subscribe/subscribe-command.js';
import type { TopActions } from '../commands/top/top-command.js';
import type { CallOptions } from '../connection/call-options.js';
import type { DevActions } from '../dev-cluster/dev-command.js';

/** Each method resolves to the command's exit code. */
export interface Actions
  extends KeyActions,
    ManyActions,
    RangeActions,
    TtlActions,
    WatchActions,
    IncrementActions,
    TransactionActions,
    ExecActions,
    SubscribeActions,
    BackupActions,
    ImportActions,
    ConfigActions,
    DevActions,
    TopActions,
    RecoverActions,
    SetupActions,
    ConfigSetActions,
    AccessActions {
  serve(flags: Source, configFile: string | undefined): Promise<number>;
  status(options: CallOptions & StatusFlags): Promise<number>;
  groups(options: CallOptions & { readonly json: boolean }): Promise<number>;
  members(options: CallOptions & { readonly json: boolean }): Promise<number>;
  leave(
    id: string,
    /** `isPatient` keeps waiting after the timeout, as long as replicas are being copied. */
    options: CallOptions & { readonly replace: boolean; readonly isPatient?: boolean },
  ): Promise<number>;
  readmit(id: string, options: CallOptions): Promise<number>;
  cordon(id: string, options: CallOptions): Promise<number>;
  uncordon(id: string, options: CallOptions): Promise<number>;
  /** Without an id, transfers leadership to the most up-to-date voter. */
  transfer(
    id: string | undefined,
    options: CallOptions & { readonly group: number },
  ): Promise<number>;
  move(group: number, from: string, to: string, options: CallOptions): Promise<number>;
  /** If `into` is 0, the server chooses the number of shards. */
  split(group: number, into: number, options: CallOptions & SplitOptions): Promise<number>;
  /** 0 leaves a shard to the cluster. With `shards`, merges until that many are left. */
  merge(
    request: { group: number; into: number; shards: number },
    options: CallOptions,
  ): Promise<number>;
  /** Undoes the split or merge in progress. */
  cancel(options: CallOptions): Promise<number>;
  /** Checks a data directory that no node is using. */
  verify(directory: string): Promise<number>;
}

export interface SplitOptions {
  readonly dryRun?: boolean | undefined;
  readonly json?: boolean | undefined;
  readonly ignoreLearned?: boolean | undefined;
}
