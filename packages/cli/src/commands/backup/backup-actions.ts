/** `cashe backup` and `export`: stream the entries of every shard into a file, with retries. */

import { constants } from 'node:os';
import { setTimeout } from 'node:timers/promises';
import { quantity } from '@cashe/codec';
import { placeOf } from '@cashe/migration/writing';
import type { AccessPolicy, ListMembersResponse } from '@cashe/proto';
import { BackupResponse } from '@cashe/proto';
import { PartialFile } from '@cashe/server/files';
import type { CallOptions } from '../../connection/call-options.js';
import type { ClusterApi, OpenCluster } from '../../connection/cluster-client.js';
import { withCluster } from '../../connection/with-cluster.js';
import type { Io } from '../../io/io.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { membersBetweenSplits } from '../cluster/split-wait.js';
import type { OpenKv } from '../keys/kv-commands.js';
import type { AccessFlag, BackupActions } from './backup-command.js';
import { type BackupFormat, BackupWriter } from './backup-file.js';
import { Progress } from './backup-progress.js';
import { type BackupSummary, summarizeBackupMessage } from './backup-summary.js';
import { restore } from './restore.js';
import { policyWithHashes } from './saved-access.js';

/** Limits the retries of one shard after a failover, and of the whole backup after a split. */
const attemptsMax = 10;
/** With this linear backoff, the attempts together outlast a leader election. */
const retryStepMs = 100;
/** A shard is silent while it writes its snapshot. The timeout grows to allow for 20 MB/s. */
const snapshotBytesPerMs = 20_000;

export function backupActions(openCluster: OpenCluster, openKv: OpenKv, io: Io): BackupActions {
  const save = async <Format extends BackupFormat>(
    path: string,
    options: CallOptions & AccessFlag,
    what: string,
    formatOf: (file: PartialFile) => Format,
  ): Promise<Format> => {
    const file = await PartialFile.create(path).catch(cannotWrite);
    const writer = formatOf(file);
    const progress = new Progress(io, what);
    const stopListening = unlinkOnSignal(file);
    try {
      await writer.start().catch(cannotWrite);
      const status = await withCluster(openCluster, options, (api) => api.status());
      const { clusterId, groups } = status;
      const nodeBytes = groups.reduce((sum, group) => sum + group.bytes, 0);
      const silenceMs = options.timeoutMs + Math.floor(nodeBytes / snapshotBytesPerMs);
      const access = options.withAccess
        ? await withCluster(openCluster, options, policyWithHashes)
        : undefined;
      const saving = { access, writer, progress, clusterId, silenceMs };
      const rewind = writer.mark();
      for (let attempt = 1; !(await saveAll(openCluster, options, io, saving)); attempt += 1) {
        if (attempt === attemptsMax) throw splitAgain();
        await rewind();
        progress.entries = 0;
      }
      await writer.finish().catch(cannotWrite);
      await file.commit().catch(cannotWrite);
    } catch (error) {
      await file.abandon();
      throw error;
    } finally {
      stopListening();
    }
    await io.write(
      `${quantity(progress.entries, 'entry', 'entries')} ${what}, ${file.bytes} bytes\n`,
    );
    return writer;
  };
  return {
    backup: async (path, options) => {
      await save(path, options, 'saved', (file) => new BackupWriter(file));
      return exitCodes.ok;
    },
    exportRdb: async (path, options) => {
      const { RdbExport } = await import('@cashe/port/rdb-export');
      const target = options.valkey ? 'valkey-9' : options.redisVersion;
      const rdb = await save(
        path,
        options,
        'exported',
        (file) => new RdbExport(file, target, placeOf),
      );
      if (rdb.hasFieldTtls && !options.valkey) {
        await io.write(
          'The file has TTLs of hash fields, so it needs Redis 7.4. For Valkey, use --valkey.\n',
        );
      }
      const losses = rdb.losses();
      if (losses.length === 0) return exitCodes.ok;
      await io.write(`${losses.join('\n')}\n`);
      return exitCodes.negative;
    },
    restore: (file, options) => restore(openKv, io, file, options, openCluster),
  };
}

/** The process still ends by the signal. Returns a function that removes the handlers. */
function unlinkOnSignal(file: PartialFile): () => void {
  const stopListening = (): void => void process.off('SIGINT', end).off('SIGTERM', end);
  const end = (signal: 'SIGINT' | 'SIGTERM'): void => {
    stopListening();
    file.unlink();
    process.kill(process.pid, signal);
    // The first process of a container ignores signals for which it has no handler.
    process.exit(128 + constants.signals[signal]);
  };
  process.on('SIGINT', end).on('SIGTERM', end);
  return stopListening;
}

/**
 * Returns false if a shard was split or merged during the backup, because the keys that moved may
 * then be missing or duplicated, or if a shard could only be saved with half of a transaction.
 */
async function saveAll(
  open: OpenCluster,
  options: CallOptions,
  io: Io,
  saving: Saving,
): Promise<boolean> {
  const before = await membersBetweenSplits(open, options, io);
  const groups = groupsOf(before);
  let cut: string | undefined = 'new';
  for (const group of groups) {
    const saved: SavedAt | false = await saveGroup(open, options, { group, cut }, saving).catch(
      unlessCutIsLost,
    );
    if (saved === false) return false;
    cut = saved.cut;
  }
  const after = await withCluster(open, options, (api) => api.listMembers());
  const isSame =
    after.slotsRevision === before.slotsRevision && groupsOf(after).length === groups.length;
  return isSame && after.splitting === undefined;
}

/** The groups that hold keys: all except the meta group, unless it is the only group. */
function groupsOf({ replicas }: ListMembersResponse): readonly number[] {
  const groups = [...new Set(replicas.map(({ group }) => group))];
  return groups.filter((group) => group > 0 || groups.length === 1);
}

function splitAgain(): CommandError {
  const message = `splits, merges or failovers interrupted ${attemptsMax} backups; try again later`;
  return new CommandError(exitCodes.unavailable, message);
}

interface Saving {
  readonly access: AccessPolicy | undefined;
  readonly writer: BackupFormat;
  readonly progress: Progress;
  /**
   * The id of the cluster being backed up. Each shard's response must match it, because behind a
   * port mapping a leader's advertised address may lead to another cluster.
   */
  readonly clusterId: string;
  readonly silenceMs: number;
}

/** See `BackupRequest.cut`. */
interface SavedAt {
  readonly cut: string | undefined;
}

function unlessCutIsLost(error: unknown): false {
  if (error instanceof CommandError && error.code === 'ABORTED') return false;
  throw error;
}

/** Saves one shard, retrying on failover. Returns false if slots are migrating. */
async function saveGroup(
  open: OpenCluster,
  options: CallOptions,
  { group, cut }: SavedAt & { readonly group: number },
  { access, writer, progress, clusterId, silenceMs }: Saving,
): Promise<SavedAt | false> {
  const savedAt = { cut };
  const [rewind, entries] = [writer.mark(), progress.entries];
  const save = async (api: ClusterApi): Promise<void> => {
    await rewind().catch(cannotWrite);
    progress.entries = entries;
    let isComplete = false;
    for await (const message of api.backup(group, silenceMs, cut)) {
      const part = summaryOf(message);
      if (part?.$case === 'start' && part.value.clusterId !== clusterId) {
        throw new CommandError(exitCodes.unavailable, 'a node of another cluster responded');
      }
      let saved = message;
      if (part?.$case === 'start') {
        part.value.access = access;
        savedAt.cut = part.value.cut;
        saved = BackupResponse.encode({ part }).finish();
        progress.expected = progress.entries + part.value.held;
      } else if (part?.$case === 'entries') progress.add(part.keyCount);
      await writer.add(saved, part?.$case === 'entries' && part.hasParts).catch(cannotWrite);
      isComplete = part?.$case === 'end';
    }
    if (isComplete) return;
    throw new CommandError(exitCodes.unavailable, `the backup of shard ${group} ended early`);
  };
  for (let attempt = 1; ; attempt += 1) {
    // The node that has served this linearizable read also gets the backup call.
    const failure = await withCluster(open, options, async (api) =>
      (await api.listMembers()).splitting === undefined
        ? save(api).catch(unlessUnavailable)
        : false,
    );
    if (failure === false) return false;
    if (failure === undefined) return savedAt;
    if (attempt === attemptsMax) throw failure;
    await setTimeout(attempt * retryStepMs);
  }
}

function summaryOf(message: Uint8Array): BackupSummary {
  try {
    return summarizeBackupMessage(message);
  } catch (error) {
    throw new CommandError(exitCodes.unavailable, `a node sent a malformed backup: ${error}`);
  }
}

function unlessUnavailable(error: unknown): CommandError {
  const isUnavailable = error instanceof CommandError && error.exitCode === exitCodes.unavailable;
  if (isUnavailable && error.code !== 'ABORTED') return error;
  throw error;
}

function cannotWrite(error: unknown): never {
  if (error instanceof CommandError) throw error;
  const reason = error instanceof Error ? error.message : String(error);
  throw new CommandError(exitCodes.usage, `the file cannot be written: ${reason}`);
}
